"""Real members of etcd outside of pods, killed by the real helper program.

The helper's /proc shows only these members, so it can't kill anything else. The tests play systemd.
"""

import time
from collections.abc import Iterator
from contextlib import closing, redirect_stderr
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from io import StringIO
from pathlib import Path

import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Helper, TargetKind
from chaosd.daemon.wiring import parallel_map
from chaosd.helper.__main__ import EARLY, World, main
from chaosd.ledger.ledger import StepAction
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.objects import Json
from chaosd.sandbox.pods import Kubelet, Timings
from chaosd.victims.etcd.clusters import EtcdClusters, EtcdGuard
from chaosd.victims.etcd.gateway import HttpGateway
from chaosd.victims.etcd.target import EtcdTarget
from tests.helper.real_processes import never
from tests.real.etcd_scene import declared, member_policy, pids
from tests.support import scenarios
from tests.support.context import swap
from tests.support.etcd_members import EtcdCluster
from tests.support.scenes.cluster_side import connection
from tests.support.scenes.scene import Scene, configured, only
from tests.support.waiting import until

HELPER = Helper("chaosd-helper", "registry.example.com/chaosd:1.0")
NODES = ("node-0", "node-1", "node-2")


class Hosts:
    """Runs the helper program on the members' processes, and remembers its last order."""

    def __init__(self, etcd: EtcdCluster, proc: Path) -> None:
        self._etcd = etcd
        self._proc = proc
        self.order: list[str] = []
        (proc / "sys/kernel/random").mkdir(parents=True)
        (proc / "uptime").symlink_to("/proc/uptime")
        (proc / "1/ns").mkdir(parents=True)
        (proc / "1/ns/net").symlink_to(Path("/proc/self/ns/net").readlink())

    def run(self, order: list[str], now: datetime) -> tuple[int, str]:
        self.order = order
        boot_id = order[order.index("--boot-id") + 1]
        (self._proc / "sys/kernel/random/boot_id").write_text(boot_id)
        for pid in pids(self._etcd).values():
            (self._proc / str(pid)).unlink(missing_ok=True)
            (self._proc / str(pid)).symlink_to(f"/proc/{pid}")
        with redirect_stderr(StringIO()) as output:
            code = main(order, World(now=lambda: now, restart=never, proc=self._proc))
        return code, output.getvalue()


class HostKubelet(Kubelet):
    def __init__(self, hosts: Hosts, cluster: Cluster, timings: Timings) -> None:
        super().__init__(cluster, timings)
        self._hosts = hosts

    def _help(self, pod: Json, node: Json, now: datetime) -> None:
        code, message = self._hosts.run(pod["spec"]["containers"][0]["args"], now)
        state = {"terminated": {"exitCode": code, "message": message}}
        with self._cluster.edit("pods", HELPER.namespace, pod["metadata"]["name"]) as item:
            item["status"]["phase"] = "Failed" if code else "Succeeded"
            item["status"]["containerStatuses"] = [{"name": "helper", "state": state}]


@pytest.fixture
def etcd() -> Iterator[EtcdCluster]:
    """Members that are old enough for the helper."""
    with EtcdCluster(count=3, proxied=False) as cluster:
        time.sleep(EARLY.total_seconds() + 1)
        yield cluster


def test_the_leader_is_killed_once_and_recovers(etcd: EtcdCluster, tmp_path: Path) -> None:
    cluster = replace(declared(etcd), pods=None, endpoints=tuple(etcd.endpoints), nodes=NODES)
    configuration = configured(
        member_policy("kill", member="leader"), etcd=(cluster,), helper=HELPER
    )
    scene = Scene(configuration)
    scenarios.namespace(scene.cluster, HELPER.namespace)
    hosts = Hosts(etcd, tmp_path)
    scene.sandbox.controllers.close()
    kubelet = partial(HostKubelet, hosts)
    scene.sandbox.controllers = Controllers(scene.cluster, Timings.instant(), kubelet=kubelet)
    reads = ClusterClient(connection(scene.sandbox, scene.clock).api)
    with closing(HttpGateway()) as gateway, closing(scene.sandbox.controllers):
        clusters = EtcdClusters(reads, gateway, parallel_map)
        process = scene.process(guard=EtcdGuard(reads, clusters), without=["plan"])
        target = EtcdTarget(reads, clusters)
        swap(process.context, targets={**process.context.targets, TargetKind.ETCD: target})
        process.start()
        until(lambda: not clusters.read_health(cluster, scene.now()).against)
        leader = etcd.leader()
        others = {name: pid for name, pid in pids(etcd).items() if name != leader.name}

        begun = time.monotonic()
        process.attempt(policy="kill")
        scene.run(2)
        until(lambda: not leader.running, lambda: only(scene))
        assert pids(etcd) == others
        [step] = only(scene).steps
        assert (step.action, step.state) == (StepAction.KILL_PROCESS, "killed")
        assert step.victim.name == NODES[etcd.members.index(leader)]
        assert process.tape.verdicts == []

        leader.start()
        etcd.wait_healthy()
        later = step.reserved_at + timedelta(seconds=time.monotonic() - begun)
        code, message = hosts.run(hosts.order, later)  # as if the kubelet ran the helper again
        assert (code, "after the order" in message, leader.running) == (4, True, True)
        scene.run(30)
        assert process.tape.verdicts == [(only(scene).id, "recovered")]
        assert scene.cluster.all("pods", HELPER.namespace) == []
