"""One run of the truth table: chaosd kills each workload once, while the client calls it."""

import os
import time
from collections import defaultdict
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

from tests.e2e.cluster import PATIENCE, Cluster, is_ready, restarts
from tests.e2e.manifests import SLEEP, Json, bare_pod, first_pod_on, on_nodes
from tests.e2e.release import Release
from tests.e2e.truth.callers import CONTROL, Client, Met, judge, scripts_for
from tests.e2e.truth.cases import Case
from tests.e2e.truth.outcomes import Outcome
from tests.support.waiting import until

_KILLS_AT_ONCE = 6
_WARM_UP_SECONDS = 12
"""How long the client goes on after the pods are Ready: longer than any server takes to start."""
_CHECK_SECONDS = 75
"""chaosd writes what a kill showed up to a minute after its verdict."""


class Table:
    def __init__(
        self, cluster: Cluster, chaosd: Release, cases: Sequence[Case], image: str
    ) -> None:
        self._cluster = cluster
        self._chaosd = chaosd
        self._shop = chaosd.shop
        self._cases = cases
        self._image = image
        has_drain = any(case.action == "drain" for case in cases)
        self._affinity = cluster.steady_affinity if has_drain else on_nodes(*cluster.workers)
        self._met: dict[str, Met] = {}
        self._intents: dict[str, str] = {}
        self._kills: dict[str, Json] = {}
        self._load: dict[str, float] = {}

    def run(self) -> list[Outcome]:
        """Deploy chaosd and the workloads, and kill each once."""
        self.deploy()
        outcomes = self.kill_all()
        reports = self._chaosd.ask("report", self._shop)["workloads"]
        by_workload = {report["workload"]: report for report in reports}
        return [replace(row, report=by_workload[row.workload]) for row in outcomes]

    def kill_all(self) -> list[Outcome]:
        self._kills.clear()
        # One drain takes all its workloads at once, and may not overlap with other kills there.
        drained = [case for case in self._cases if case.action == "drain"]
        others = [[case] for case in self._cases if case.action != "drain"]
        with ThreadPoolExecutor(_KILLS_AT_ONCE) as pool:
            list(pool.map(self._kill, filter(None, [drained, *others])))
        with suppress(AssertionError):  # what is missing then was not measured
            until(self._read_kills, seconds=_CHECK_SECONDS)
        keys = {case.workload.name: case.workload.key(self._shop) for case in self._cases}
        return [
            Outcome(name, key, self._met[name], self._kills[key], None, self._load[name])
            for name, key in keys.items()
        ]

    def fix_and_kill(self, outcomes: Sequence[Outcome]) -> list[Outcome]:
        """Apply what chaosd suggested, and kill those workloads again. The others are removed."""
        flawed = [row for row in outcomes if row.case.has and {*row.case.has} <= row.weaknesses]
        sound = [row.workload.partition("/")[2] for row in outcomes if row not in flawed]
        if sound:
            self._kubectl("delete", "--wait=false", *sound)
        self._cases = [self._fix(row) for row in flawed]
        for case in self._cases:
            self._kubectl("rollout", "status", f"deployment/{case.workload.name}")
        self._wait_until_warm()
        return [replace(row, is_fixed=True) for row in self.kill_all()]

    def _fix(self, outcome: Outcome) -> Case:
        case = outcome.case.fixed()
        name = case.workload.name
        if case.by_hand:
            manifests = case.workload.manifests(self._image, self._affinity)
            self._cluster.apply(self._shop, manifests)
        for fix in outcome.fixes.values():
            if fix.startswith("spec:"):
                self._kubectl("patch", "deployment", name, "--patch", fix)
        deployment = self._cluster.get(f"/apis/apps/v1/namespaces/{self._shop}/deployments/{name}")
        replicas = deployment["spec"]["replicas"]
        return replace(case, workload=replace(case.workload, replicas=replicas))

    def _kubectl(self, *arguments: str) -> None:
        self._cluster.kubectl("--namespace", self._shop, *arguments)

    def deploy(self) -> None:
        cluster = self._cluster
        image = self._image
        manifests = [bare_pod("client", image, SLEEP, cluster.steady_nodes[0], cpu="300m")]
        manifests += CONTROL.manifests(image, cluster.steady_affinity, opt_in=False)
        for case in self._cases:
            affinity = self._affinity
            if case.action == "drain":
                affinity = first_pod_on(cluster.spare_node, case.workload)
            manifests += case.workload.manifests(image, affinity)
        cluster.apply(self._shop, manifests)
        policy = self._chaosd.policy
        policies = (
            policy("evict"),
            policy("crash"),
            policy("drain", hold="20s"),
            policy("freeze", hold="25s", tolerance="10s"),
            policy("evict", name="take", take=3),
        )
        self._chaosd.install(self._chaosd.live(*policies))
        cluster.ready_pods(self._shop, "app=client", 1)
        self._wait_until_warm()

    def _wait_until_warm(self) -> None:
        for workload in (CONTROL, *(case.workload for case in self._cases)):
            self._cluster.pod_uids(self._shop, workload)
        time.sleep(_WARM_UP_SECONDS)  # no event says that kube-proxy and DNS know all pods
        for workload in (case.workload for case in self._cases):
            if "http_server.py" in workload.command and workload.probe != "http":
                self._cluster.wait_until_serving(self._shop, workload)

    def _kill(self, cases: Sequence[Case]) -> None:
        """Ask for one kill, and call the workloads that it hits until they have recovered."""
        before = [self._processes(case) for case in cases]
        clients = []
        try:
            for case in cases:
                for script in scripts_for(case.workload, case.slow_callers):
                    client = Client(self._cluster, self._shop, *script)
                    clients.append((case, client))
            action = cases[0].action
            target = cases[0].workload.key(self._shop)
            if action == "drain":
                target = f"Node/{self._cluster.spare_node}"
            intent, asked_at = until(
                lambda: self._attempt(action, target), f"the turn of {target}", PATIENCE
            )
            for case, processes in zip(cases, before, strict=True):
                self._intents[case.workload.key(self._shop)] = intent
                if action == "freeze":
                    self._chaosd.wait_for_log("verdict reported", intent=intent)
                else:
                    self._wait_for_replacement(case, processes)
            if action != "freeze":
                time.sleep(_WARM_UP_SECONDS)
        finally:
            requests = defaultdict(dict)
            for case, client in reversed(clients):
                requests[case] |= client.stop()
        for case in cases:
            sent = requests.get(case)
            met = judge(action, **sent, asked_at=asked_at) if sent else Met("noService")
            self._met[case.workload.name] = met
            self._load[case.workload.name] = os.getloadavg()[0]

    def _attempt(self, policy: str, target: str) -> tuple[str, float] | None:
        """Ask for a kill. Return its ID and when it was asked for, or None if it has to wait."""
        asked_at = time.time()
        answer = self._chaosd.ask("attempt", policy, "--target", target, check=False)
        if "unsettledIntent" in [reason["code"] for reason in answer["reasons"]]:
            return None
        assert answer["result"] in ("killed", "begun"), answer
        return answer["intent"], asked_at

    def _processes(self, case: Case) -> set[tuple[str, int]] | None:
        """Identify the running containers of a workload; None unless it is healthy."""
        pods = self._cluster.pods(self._shop, f"app={case.workload.name}")
        if len(pods) != case.workload.replicas or not all(map(is_ready, pods)):
            return None
        return {(pod["metadata"]["uid"], restarts(pod)) for pod in pods}

    def _wait_for_replacement(self, case: Case, before: set[tuple[str, int]] | None) -> None:
        what = f"the kill of {case.workload.name}, and its recovery"
        until(lambda: self._processes(case) not in (None, before), what, PATIENCE)

    def _read_kills(self) -> bool:
        """Read the kills that are incomplete so far, and return whether none is left."""
        newest = self._chaosd.kills()
        for case in self._cases:
            key = case.workload.key(self._shop)
            if not self._is_complete(key):
                kills = [kill for kill in newest if kill["id"] == self._intents[key]]
                self._kills[key] = (kills or self._chaosd.ask("history", key)["kills"])[0]
        return all(map(self._is_complete, self._kills))

    def _is_complete(self, key: str) -> bool:
        kill = self._kills.get(key, {})
        return "verdict" in kill and key in kill.get("shown", {}).get("checks", {})
