"""A year of partial drains, in which people change things between the taint and the evictions."""

from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any

from tests.support import scenarios
from tests.years.checks import SLACK, Rules, Schedule, wished
from tests.years.victims import HELPERS
from tests.years.world import serves, tainted
from tests.years.year import FILE, START, Year

POLICIES = """policies:
  - {{name: nodes, target: node, action: drain, node: {{partial: true}}, hold: 10s,
     spareFailed: false,
     schedule: {{cron: "15 9-16 * * *"}}, deadline: 3m, cooldown: 0s, select: {{minAge: 0s}}}}
"""
ACTIONS = "chaosd.io/actions"
REPLICAS = {"web": 4, "cart": 2, "mail": 2, "single": 1, "shy": 3}


class YearOfPartialDrains(Year):
    """No workload has a budget, so only chaosd's own checks protect its pods."""

    template = FILE.partition("etcd:")[0] + POLICIES

    def __init__(self, seed: int, folder: Path) -> None:
        self._moved: dict[str, set[str]] = {}  # by node, since its taint
        self._barred: dict[str, tuple[datetime, str]] = {}  # by workload: since when, and by what
        self._first_act = seed  # a short run has only two or three drains
        super().__init__(seed, folder)
        self._schedules = {"nodes": Schedule("", 15, tuple(range(9, 17)))}

    def fill(self) -> None:
        """Three nodes. The workload shy has not opted in."""
        cluster = self.cluster
        for name in ("default", "kube-system", "chaosd", HELPERS, "shop"):
            scenarios.namespace(cluster, name)
        for number in range(3):
            self._opted[f"node-{number}"] = [(START, "true")]
            scenarios.node(cluster, f"node-{number}", zone="a", opt_in=True)
        for name, replicas in REPLICAS.items():
            self._opted[f"shop/{name}"] = [(START, "" if name == "shy" else "true")]
            scenarios.deployment(cluster, "shop", name, replicas, opt_in=name != "shy" or None)
        scenarios.settle(cluster)

    def _see_node(self, name: str, old: Any, new: Any) -> None:
        super()._see_node(name, old, new)
        if tainted(new) and not tainted(old):
            self._moved[name] = set()
            self.after(0, lambda: self._interfere(name))

    def _see_removal(self, name: str, old: Any) -> None:
        assert self.sending
        app, node = old["metadata"]["labels"]["app"], old["spec"]["nodeName"]
        sent = self.sending.sent
        if app in self._moved.get(node, {app}):
            self.fail(f"{name} is the second pod of its workload, or {node} was never tainted")
        if "true" not in wished(self._opted[f"shop/{app}"], sent):
            self.fail(f"{name} went, and had not opted in")
        if app in self._barred and self._barred[app][0] <= sent:
            self.fail(f"{name} went, although {self._barred[app][1]}")
        is_on_time = self.now() - sent < SLACK  # a late request can't be recalled
        if is_on_time and not any(map(serves, self._pods_of(app))):
            self.fail(f"{name} was the last pod that served")
        self._moved[node].add(app)
        self.counts["pods moved"] += 1
        super()._see_removal(name, old)

    def _pods_of(self, app: str) -> list[Any]:
        pods = self.cluster.all("pods", "shop")
        return [pod for pod in pods if pod["metadata"]["labels"]["app"] == app]

    def _interfere(self, node: str) -> None:
        """Take back, for some minutes, what allowed a workload's pod on ``node`` to move."""
        here = [
            app
            for app in ("web", "cart", "mail")
            if any(pod["spec"].get("nodeName") == node for pod in self._pods_of(app))
        ]
        if not here:
            return
        app = self.random.choice(here)
        acts = {
            "the opt-in was removed": self._opt_out,
            "the owner's list changed": self._limit_actions,
            "the other pods failed": lambda app: self._fail_others(app, node),
            "the policy became a full drain": lambda _: self._ask_for_full_drains(),
        }
        what = [*acts][(self._first_act + self.counts["interferences"]) % len(acts)]
        self.counts.update(("interferences", what))
        self.tell(f"{app}: {what}")
        acts[what](app)
        self._barred[app] = self.now(), what
        self._after_drain(lambda: self._barred.pop(app, None))

    def _after_drain(self, restore: Callable[[], object]) -> None:
        self.after(200, restore)

    def _opt_out(self, app: str) -> None:
        self._change(f"shop/{app}", "", REPLICAS[app])
        self._after_drain(lambda: self._change(f"shop/{app}", "true", REPLICAS[app]))

    def _change(self, what: str, value: str, replicas: int) -> None:
        self._barred.pop(what.rpartition("/")[2], None)  # this may lift what barred it
        super()._change(what, value, replicas)

    def _limit_actions(self, app: str, actions: str = "crash") -> None:
        with self.cluster.edit("deployments.apps", "shop", app) as item:
            item["metadata"].setdefault("annotations", {})[ACTIONS] = actions
        if actions != "evict":
            self._after_drain(lambda: self._limit_actions(app, "evict"))

    def _fail_others(self, app: str, node: str) -> None:
        pods = sorted(
            filter(serves, self._pods_of(app)),
            key=lambda pod: (pod["spec"]["nodeName"] != node, pod["metadata"]["name"]),
        )

        def set_ready(is_ready: bool) -> None:
            for name in (pod["metadata"]["name"] for pod in pods[1:]):
                if self.cluster.get("pods", "shop", name):
                    scenarios.set_pod_ready(self.cluster, "shop", name, is_ready)

        set_ready(False)
        self._after_drain(lambda: set_ready(True))

    def _ask_for_full_drains(self) -> None:
        """The new policy selects the same nodes, but its next drain is hours away."""
        usual = YearOfPartialDrains.template

        def rewrite(template: str) -> None:
            self.template = template
            self.write(Rules())

        hour = 10 if self.now().hour > 12 else 15
        rewrite(usual.replace("partial: true", "partial: false").replace("15 9-16", f"45 {hour}"))
        self._after_drain(lambda: rewrite(usual))

    def calm_down(self) -> None:
        """Let every node be drained again."""
        for what in self._opted:
            self._change(what, "true", 3)
