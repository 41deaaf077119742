"""A running daemon on a sandbox whose pods are real etcd members."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.members import Members
from tests.real.daemon import Daemon, command
from tests.support.waiting import until

NAMESPACE = "chaosd"
PODS = ("etcd-0", "etcd-1", "etcd-2")
FILE = """
dryRun: false
pauseAfterOutage: 0s
timezone: UTC
windows: {allow: always}
limits: {perHour: 100, perDay: 1000, concurrent: 1}
etcd:
  - name: main
    pods: {namespace: etcd, labels: "app.kubernetes.io/name=etcd", port: 2379, scheme: http}
policies:
  # Asked for by hand: their schedule is the 29th of February.
  - {name: leader, target: etcd, action: kill, member: leader, clusters: [main], cooldown: 1s,
     schedule: {cron: "0 0 29 2 *"}, deadline: 5m}
  - {name: move, target: etcd, action: moveLeader, clusters: [main], cooldown: 0s,
     schedule: {cron: "0 0 29 2 *"}, deadline: 5m}
"""


@dataclass
class Running:
    """The sandbox with its members, and a daemon."""

    cluster: Cluster
    members: Members
    daemon: Daemon
    kubeconfig: Path

    def pids(self) -> dict[str, int | None]:
        """The processes by their pods."""
        running = {item.address: item.process for item in self.members.running.values()}
        result = {name: running.get(self.members.addresses[name]) for name in PODS}
        return {
            name: item.pid if item and item.poll() is None else None
            for name, item in result.items()
        }

    def leader(self) -> str:
        """The pod of the member that leads; "" when nobody says who does."""
        for name, url in zip(PODS, self.members.endpoints, strict=True):
            try:
                answer = httpx.post(f"{url}/v3/maintenance/status", json={}, trust_env=False).json()
            except httpx.HTTPError:
                continue
            if answer.get("leader") == answer["header"]["member_id"]:
                return name
        return ""

    def attempt(self, policy: str) -> Mapping[str, Any]:
        """Ask the daemon for an attempt; its answer."""
        code, answer = command("attempt", policy, kubeconfig=self.kubeconfig, namespace=NAMESPACE)
        assert code == 0, answer
        return answer

    def verdict(self, policy: str) -> dict[str, Any]:
        """The log line of the policy's verdict."""

        def told() -> list[dict[str, Any]]:
            lines = self.daemon.said("verdict reported")
            return [line for line in lines if line["policy"] == policy]

        return until(told, lambda: repr(self.daemon))[0]

    def events(self, reason: str, kind: str) -> list[str]:
        """What Events of this reason on this kind say."""
        result = [item for item in self.cluster.all("events") if item["reason"] == reason]
        return [item["message"] for item in result if item["involvedObject"]["kind"] == kind]
