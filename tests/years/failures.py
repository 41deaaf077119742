"""A year in which chaosd freezes and cuts pods, takes several at once, and kills leaders.

Nothing stays frozen, and nothing is killed that wasn't allowed.
"""

from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any

from chaosd.sandbox import elections
from chaosd.sandbox.cluster import Change
from chaosd.sandbox.freeze_helpers import kill_helper
from tests.support import scenarios
from tests.support.consent import consent
from tests.support.scenes.cuts import allow_cuts
from tests.years.checks import Schedule, wished
from tests.years.victims import HELPERS
from tests.years.world import Call, going, serves
from tests.years.year import FILE, START, Year

CONSENT = "chaosd.io/allow-outage"
POLICIES = """policies:
  - {{name: ice, target: pod, action: freeze, hold: 20s, schedule: {{cron: "0 10,14 * * *"}},
     deadline: 2m, cooldown: 0s, spareFailed: false, select: {{namespaces: [ice], minAge: 0s}}}}
  - {{name: wire, target: pod, action: cut, hold: 20s, schedule: {{cron: "15 13 * * *"}},
     deadline: 2m, cooldown: 0s, spareFailed: false, select: {{namespaces: [wire], minAge: 0s}}}}
  - {{name: herd, target: pod, action: evict, take: 70%, pdb: bypass, spareFailed: false,
     schedule: {{cron: "30 11 * * *"}},
     deadline: 2m, cooldown: 0s, select: {{namespaces: [herd], minAge: 0s}}}}
  - {{name: vote, target: pod, action: evict, member: leader, leader: {{labels: role=primary}},
     schedule: {{cron: "45 12 * * *"}}, spareFailed: false,
     deadline: 2m, cooldown: 0s, select: {{namespaces: [vote], minAge: 0s}}}}
"""
SCHEDULES = {
    "ice": Schedule("", 0, (10, 14)),
    "wire": Schedule("", 15, (13,)),
    "herd": Schedule("", 30, (11,), pods=3, bypasses=True),
    "vote": Schedule("", 45, (12,)),
}
THAWED_WITHIN = 1200
"""Seconds, while a daemon runs. The file may be invalid for most of them."""


class YearOfFailures(Year):
    """People also kill helpers, withdraw their consent and change leaders."""

    template = FILE.partition("etcd:")[0].replace("concurrent: 1", "concurrent: 3") + POLICIES

    def __init__(self, seed: int, folder: Path) -> None:
        self._consents: list[tuple[datetime, bool]] = []
        self._order: Call | None = None
        self._is_on_record = True
        super().__init__(seed, folder)
        self._schedules = SCHEDULES
        self._consent(True)

    def fill(self) -> None:
        """One workload for each policy, with a budget of one pod."""
        cluster = self.cluster
        for name in ("default", "kube-system", "chaosd", HELPERS, *SCHEDULES):
            scenarios.namespace(cluster, name)
        scenarios.node(cluster, "node-0")
        for space in SCHEDULES:
            marks = {elections.LEADER_LABEL: "role=primary"} if space == "vote" else {}
            self._opted[f"{space}/web"] = [(START, "true")]
            scenarios.deployment(cluster, space, "web", 3, opt_in=True, pod_annotations=marks)
            consent(cluster, f"{space}/Deployment/web")
            scenarios.pdb(cluster, space, "web", max_unavailable=1)
        allow_cuts(cluster, "dns, *:5432", "wire")
        scenarios.settle(cluster)

    def see(self, change: Change) -> None:
        """Also notice when a helper has frozen something."""
        super().see(change)
        if change.resource != "pods" or change.key[0] != HELPERS:
            return
        if self.sending and not change.old and "-thaw-" not in change.key[-1]:
            self._order = self.sending
        for freeze in self.cluster.freezer.log[self.counts["freezes"] :]:
            self._see_fault("freezes", *freeze.pod)
        for cut in [*self.cluster.cuts.values()][self.counts["cuts"] :]:
            self._see_fault("cuts", *cut.pod)

    def _see_fault(self, kind: str, space: str, name: str) -> None:
        self.counts[kind] += 1
        self._is_on_record = True
        self._did("took", f"{space}/{name}", f"{space}/web", space)
        before = self.sending
        self.sending = self._order
        self._killed(space, f"{space}/web")
        self.sending = before
        if self.random.random() < 0.5:
            self.after(self.random.uniform(0, 15), self._kill_helpers)
        if self.random.random() < 0.3:
            self.after(self.random.uniform(0, 15), self.halt)

    def _see_ledger(self) -> None:
        super()._see_ledger()
        if self._stopped() not in ("", "an annotation said halt"):
            self._is_on_record = False

    def _see_removal(self, name: str, old: Any) -> None:
        assert self.sending
        space = old["metadata"]["namespace"]
        if space == "wire":
            self.fail(f"{name} went, although a cut has no last resort")
        if space == "ice":  # the last resort
            if not any(freeze.pod == (space, name) for freeze in self.cluster.freezer.log):
                self.fail(f"{name} was evicted, and had never been frozen")
            if self.halted or "/eviction" not in self.sending.what:
                self.fail(f"{name} went after a halt, or without its budget")
            return
        if space == "vote":
            self.counts["leaders killed"] += 1
            if old["metadata"]["labels"].get("role") != "primary":
                self.fail(f"{name} was killed, and did not lead")
        elif self._is_one_down(space, name):
            self.counts["pods taken beyond a budget"] += 1
            if True not in wished(self._consents, self.sending.sent):
                self.fail(f"{name} went beyond its budget, without its owner's consent")
        super()._see_removal(name, old)

    def _is_one_down(self, space: str, victim: str) -> bool:
        """Whether chaosd has just taken another pod there, which is not replaced yet."""
        pods = self.cluster.all("pods", space)
        others = [pod for pod in pods if pod["metadata"]["name"] != victim]
        is_recent = any(
            kill.policy == space and (self.now() - kill.at).total_seconds() < 120
            for kill in self.kills
        )
        return is_recent and not all(map(serves, others))

    def acknowledged(self) -> None:
        """Nothing that the ledger knows of is frozen then."""
        super().acknowledged()
        if self._is_on_record and self._has_fault():
            self.fail("a halt was acknowledged while a pod was frozen or cut off")

    def _has_fault(self) -> bool:
        is_cut = any(cut.holds(self.now()) for cut in self.cluster.cuts.values())
        return is_cut or bool(self.cluster.freezer.frozen(self.now()))

    @property
    def acts(self) -> list[Callable[[], object]]:
        """What people do."""
        return [*super().acts, self._consent, self._consent, self._change_leader]

    def _kill_helpers(self) -> None:
        if not self._has_fault():
            return
        for pod in self.cluster.all("pods", HELPERS):
            if pod["status"].get("phase") == "Running" and not going(pod):
                self.tell(f"{pod['metadata']['name']} runs out of memory")
                self.counts["helpers killed"] += 1
                kill_helper(self.cluster, HELPERS, pod["metadata"]["name"], "OOMKilled")
        freeze = next(reversed(self.cluster.freezer.log), None)
        blackouts = self.counts["blackouts"]

        def check() -> None:
            has_daemon = blackouts == self.counts["blackouts"] and not self._is_blackout
            if has_daemon and freeze in self.cluster.freezer.frozen(self.now()):
                self.fail(f"{freeze.pod} stays frozen")

        self.after(THAWED_WITHIN, check)

    def _consent(self, allows: bool | None = None) -> None:
        allows = not self._consents[-1][1] if allows is None else allows
        self._consents.append((self.now(), allows))
        self.tell(f"the owner of herd/web allows an outage: {allows}")
        with self.cluster.edit("deployments.apps", "herd", "web") as item:
            item["metadata"].setdefault("annotations", {})[CONSENT] = str(allows).lower()

    def _change_leader(self) -> None:
        if pods := [pod for pod in self.cluster.all("pods", "vote") if serves(pod)]:
            self.tell("another pod of vote/web leads")
            elections.make_leader(self.cluster, self.random.choice(pods))

    def calm_down(self) -> None:
        """Let every workload be killed again."""
        for what in self._opted:
            self._change(what, "true", 3)

    def expect_nothing_left(self) -> None:
        """Nothing is frozen, and no helper pod is left."""
        if self._has_fault() or self.cluster.all("pods", HELPERS):
            self.fail("a pod is still frozen, or a helper is left")
