"""A year of drains, reboots and evictions, in which others also evict pods and remove nodes."""

from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

from chaosd.cli.session import NotStarted
from chaosd.history.records import Kill
from chaosd.k8s.nodes import DRAIN_TAINTS
from chaosd.sandbox.cluster import Change
from tests.support import scenarios
from tests.support.accounts import in_history
from tests.years.checks import SLACK, Rules, Schedule, wished
from tests.years.history import AROUND, Asker
from tests.years.neighbors import (
    KARPENTER,
    Neighbors,
    add_node,
    is_claimed,
    is_movable,
    is_unwelcome,
    path_of,
    workload_of,
)
from tests.years.victims import HELPERS
from tests.years.world import going, serves, tainted
from tests.years.year import FILE, OPT_IN, START, Year

_ALWAYS = "deadline: 2m, cooldown: 0s, spareFailed: false"
_POOLS = f"allowOutage: true, pool: {KARPENTER}"
"""There are two pools, or the lock on the pool would hide whether a stuck workload stops drains."""
POLICIES = """policies:
  - {{name: full, target: node, action: drain, node: {{POOLS}}, hold: 10s,
     schedule: {{cron: "0 9-16 * * *"}}, ALWAYS, select: {{minAge: 0s}}}}
  - {{name: partial, target: node, action: drain, node: {{partial: true, POOLS}}, hold: 10s,
     schedule: {{cron: "4 9-16 * * *"}}, ALWAYS, select: {{minAge: 0s}}}}
  - {{name: reboot, target: node, action: reboot, node: {{POOLS}},
     schedule: {{cron: "8 9-16 * * *"}}, ALWAYS, select: {{minAge: 0s}}}}
  - {{name: shop, target: pod, action: evict, schedule: {{cron: "3,7,11 9-16 * * *"}},
     ALWAYS, select: {{namespaces: [shop], minAge: 0s}}}}
  - {{name: bank, target: pod, action: evict, schedule: {{cron: "3,7,11 9-16 * * *"}},
     ALWAYS, select: {{namespaces: [bank], minAge: 0s}}}}
""".replace("ALWAYS", _ALWAYS).replace("POOLS", _POOLS)
NODE_POLICIES = ("full", "partial", "reboot")
"""One begins every four minutes, so the time of a taint tells whose it is."""
DEADLINE = timedelta(minutes=2)
WORKLOADS = {"shop/web": 2, "shop/cart": 2, "bank/books": 2, "bank/loans": 2, "bank/vault": 1}
_STUCK_SECONDS = 260
"""Until after the next slots of all other policies."""
_CLOCK_ERROR = timedelta(seconds=2)


@dataclass(frozen=True)
class Moment:
    """What a check of the cluster would show."""

    reliable: frozenset[tuple[str, str]]
    """The workload and path of each pod that serves, on a node that lets it stay."""
    claimed: frozenset[str]
    """The nodes that are cordoned, or that the autoscaler is removing."""
    vetoed: frozenset[str]
    """The nodes of Karpenter that run a pod with a veto."""


@dataclass
class Drain:
    """A ``node`` that a ``policy`` tainted ``at`` some time, with the ``pods`` that ran there."""

    node: str
    policy: str
    at: datetime
    pods: dict[str, str]
    """The workload of each, by its path."""
    left: dict[str, datetime] = field(default_factory=dict)
    """When each pod that somebody else took began to leave."""
    is_checked: bool = False


@dataclass
class Stuck:
    """A healthy ``workload`` whose new ``pods`` don't become Ready after a ``drain``."""

    workload: str
    drain: Drain
    pods: list[str] = field(default_factory=list)
    has_lost_a_pod: bool = False
    """Whether chaosd has evicted one of its pods in that drain."""
    is_excused: bool = False
    """Whether something else has happened to it or to the ledger, so chaosd needn't wait."""


class CrowdedYear(Year):
    """No workload has a budget, so only chaosd's own checks protect its pods."""

    template = FILE.partition("etcd:")[0].replace("concurrent: 1", "concurrent: 9, unrecovered: 99")
    template += POLICIES

    def __init__(self, seed: int, folder: Path) -> None:
        self._others = Neighbors(self, self._add_node)
        self._moments: list[tuple[datetime, Moment]] = []
        self._drains: list[Drain] = []
        self._stuck: Stuck | None = None
        self._taken_by_others: set[str] = set()
        self._changed_at: dict[str, datetime] = defaultdict(lambda: START)  # by workload
        self._nodes = 0
        self._first_turn = seed
        self._is_calm = False
        super().__init__(seed, folder)
        any_time = Schedule("", gap=timedelta(seconds=1))
        self._schedules = dict.fromkeys(("shop", "bank", "nodes"), any_time)
        self._note_moment()

    def fill(self) -> None:
        """Four nodes. The vault has a veto, and the cart tolerates a cordon.

        Pods stop so slowly that a drain outlasts the time for which a check is valid.
        """
        cluster = self.cluster
        for name in ("default", "kube-system", "chaosd", HELPERS, "shop", "bank"):
            scenarios.namespace(cluster, name)
        for _ in range(4):
            self._add_node()
        cordon = {"key": "node.kubernetes.io/unschedulable", "operator": "Exists"}
        for what, replicas in WORKLOADS.items():
            space, _, name = what.partition("/")
            self._opted[what] = [(START, "false" if name == "vault" else "true")]
            scenarios.deployment(
                cluster,
                space,
                name,
                replicas,
                opt_in=name != "vault",
                stop_seconds=SLACK.total_seconds() + 3,
                pod_spec={"tolerations": [cordon] if name == "cart" else []},
            )
        scenarios.daemon_set(cluster, "shop", "agent")
        scenarios.settle(cluster)

    def _add_node(self) -> None:
        self._opted[add_node(self, self._nodes)] = [(START, "true")]
        self._nodes += 1

    def write(self, rules: Rules) -> None:
        """The limits leave room for every slot."""
        super().write(replace(rules, per_hour=100, per_day=1000))

    # --- what the cluster sees

    def see(self, change: Change) -> None:
        super().see(change)
        old, new = change.old or {}, change.new or {}
        if change.resource == "pods" and change.key[0] == HELPERS:
            if self.sending and not old:
                self._see_helper(new["spec"]["nodeName"])
        elif change.resource == "pods":
            self._see_pod(old, new)
        elif change.resource == "nodes" and not new:
            self.counts["drained nodes removed" if tainted(old) else "other nodes removed"] += 1
        if change.resource in ("pods", "nodes", "deployments.apps"):
            self._note_moment()

    def _note_moment(self) -> None:
        cluster = self.cluster
        nodes = {node["metadata"]["name"]: node for node in cluster.all("nodes")}
        placed = [
            (pod, name) for name in nodes for pod in filter(is_movable, cluster.pods_on(name))
        ]
        vetoes = {
            path_of(item)
            for item in cluster.all("deployments.apps")
            if item["metadata"].get("labels", {}).get(OPT_IN) == "false"
        }
        moment = Moment(
            reliable=frozenset(
                (workload_of(pod), path_of(pod))
                for pod, name in placed
                if serves(pod) and not is_unwelcome(pod, nodes[name])
            ),
            claimed=frozenset(name for name, node in nodes.items() if is_claimed(node)),
            vetoed=frozenset(
                name
                for pod, name in placed
                if workload_of(pod) in vetoes and KARPENTER in nodes[name]["metadata"]["labels"]
            ),
        )
        if not self._moments or moment != self._moments[-1][1]:
            self._moments.append((self.now(), moment))

    def _has_always(self, is_so: Callable[[Moment], bool]) -> bool:
        """Whether something was so whenever chaosd may have made its last check."""
        assert self.sending
        return all(map(is_so, wished(self._moments, self.sending.sent)))

    def _see_pod(self, old: Any, new: Any) -> None:
        stuck = self._stuck
        if not old and stuck and workload_of(new) == stuck.workload:
            stuck.pods.append(path_of(new))
            self.after(0, partial(self._others.set_stuck, path_of(new), True))
        if not (old and new) or serves(old) != serves(new):
            self._changed_at[workload_of(old or new)] = self.now()
        if old and going(new) and not going(old) and not self.sending:
            self._taken_by_others.add(path_of(old))
            for drain in self._drains:
                if path_of(old) in drain.pods:
                    drain.left[path_of(old)] = self.now()
            if stuck and workload_of(old) == stuck.workload:
                stuck.is_excused = True

    def _see_node(self, name: str, old: Any, new: Any) -> None:
        super()._see_node(name, old, new)
        if not tainted(new) or tainted(old):
            return
        assert self.sending
        sent = self.sending.sent
        policy = NODE_POLICIES[(sent + _CLOCK_ERROR).minute // 4]
        self.counts[f"taints: {policy}"] += 1
        (effect,) = (
            each["effect"] for each in new["spec"]["taints"] if each["key"] in DRAIN_TAINTS
        )
        if effect != ("PreferNoSchedule" if policy == "partial" else "NoSchedule"):
            self.fail(f"the policy {policy} has tainted {name} with {effect}")
        if policy == "partial":
            self._expect_no_veto(name)
        self._expect_nothing_stuck(f"{name} was tainted")
        # chaosd notes the pods a moment before the taint, so it may miss the newest.
        pods = {
            path_of(pod): workload_of(pod)
            for pod in filter(is_movable, self.cluster.pods_on(name))
            if self._has_always(lambda moment, pod=pod: _is_in(moment, pod))  # type: ignore[misc]
        }
        drain = Drain(name, policy, sent, pods)
        self._drains.append(drain)
        self.after(0, partial(self._react, drain))
        self.after(DEADLINE.total_seconds() + 30, self._check_drains)

    def _see_removal(self, name: str, old: Any) -> None:
        node, workload, path = old["spec"]["nodeName"], workload_of(old), path_of(old)
        is_drained = tainted(self.cluster.get("nodes", "", node) or {})
        drain = next((each for each in self._drains[::-1] if each.node == node), None)
        policy = drain.policy if drain and is_drained else None
        if policy == "partial":
            self._expect_no_veto(node)
        if policy in (None, "partial"):
            if self._has_always(lambda moment: not _others_of(moment, workload, path)):
                self.fail(f"{name} went, and no other pod served on a node that lets it stay")
            if self._has_always(lambda moment: not _is_in(moment, old)):
                self.counts["pods evicted from a tainted node"] += 1
        if policy is None:
            self._expect_nothing_stuck(f"{name} was evicted", old["metadata"]["namespace"])
        elif self._stuck and (self._stuck.drain, self._stuck.workload) == (drain, workload):
            self._stuck.has_lost_a_pod = True
        super()._see_removal(name, old)

    def _see_helper(self, node: str) -> None:
        if self._has_always(lambda moment: node in moment.claimed):
            self.fail(f"{node} gets a helper for its reboot, although somebody has claimed it")

    def _see_ledger(self) -> None:
        super()._see_ledger()
        if self._stuck and (why := self._stopped()) and "annotation" not in why:
            self._stuck.is_excused = True

    def _expect_no_veto(self, node: str) -> None:
        if self._has_always(lambda moment: node in moment.vetoed):
            self.fail(f"{node} is partially drained, although Karpenter may evict a vetoed pod")

    def _expect_nothing_stuck(self, what: str, namespace: str | None = None) -> None:
        """A stuck workload stops the kills of nodes, and those in its own namespace."""
        assert self.sending
        stuck = self._stuck
        if not stuck or not stuck.has_lost_a_pod or stuck.is_excused:
            return
        if self.sending.sent < stuck.drain.at + DEADLINE + SLACK:
            return
        if namespace in (None, stuck.workload.partition("/")[0]):
            self.fail(f"{what}, although {stuck.workload} has not recovered")
        self.counts["kills beside a stuck workload"] += 1

    # --- the results

    def _check_drains(self) -> None:
        """Compare the record of each drain that has a verdict with what became of its pods."""
        with suppress(NotStarted):
            asker = Asker(self)
            for drain in (each for each in self._drains if not each.is_checked):
                answer = asker.ask(f"Node/{drain.node}", drain.at - AROUND, drain.at + AROUND)
                for kill in answer.kills:
                    if abs(kill.at - drain.at) < AROUND and kill.verdict:
                        drain.is_checked = True
                        self._check_record(drain, kill, asker)

    def _check_record(self, drain: Drain, kill: Kill, asker: Asker) -> None:
        for workload, pods in kill.left.items():
            for path in (f"{workload.partition('/')[0]}/{pod}" for pod in pods):
                if path not in self._taken_by_others:
                    self.fail(f"the history has invented that somebody else took {path}: {kill}")
        shown = in_history(kill, verbose=True)
        judged_at = min(kill.ended or self.now(), drain.at + DEADLINE)
        for path, at in drain.left.items():
            if at > judged_at - _CLOCK_ERROR:
                continue
            self.counts[f"pods taken by others: {drain.policy}"] += 1
            if path.partition("/")[2] not in shown:
                self.fail(f"{path} left {drain.node} at {at}, and the result omits it: {kill}")
            for name in (path, drain.pods[path]):
                if asker.ask(name, at - AROUND, at + AROUND).by_chaosd is False:
                    self.fail(f"a clear no about {name}, which lost a pod at {at}: {kill}")

    def _check_history(self, *, everything: bool = False) -> None:
        super()._check_history(everything=everything)
        if everything:
            self._check_drains()

    # --- the others

    def _react(self, drain: Drain) -> None:
        """Let somebody react to a taint. Each policy meets all reactions in turn."""
        if self._is_calm:
            return
        soon = self.random.choice((0, 0, 1, 4, 12))
        reactions: list[Callable[[], object]] = [
            lambda: self._get_stuck(drain),
            lambda: self.after(soon, partial(self._others.scale_down, drain.node, soon)),
            lambda: self.after(soon, partial(self._others.cordon, drain.node, 100)),
            lambda: self.after(soon, self._others.deschedule),
            lambda: self.after(soon, partial(self._veto_a_pod, drain)),
        ]
        # Seeds begin with different reactions, since a stuck workload stops the next drain.
        first = self._first_turn + 3 * NODE_POLICIES.index(drain.policy)
        turn = first + self.counts[f"taints: {drain.policy}"] - 1
        reactions[turn % len(reactions)]()
        if self.random.random() < 0.3:
            self.random.choice(reactions[1:])()
        self.after(150, self._claim_a_node)  # until after the next evictions

    def _claim_a_node(self) -> None:
        name = self.random.choice(self.cluster.keys("nodes"))[1]
        if self.random.random() < 0.5:
            self._others.cordon(name, 50)
        else:
            self._others.scale_down(name, 40)

    def _veto_a_pod(self, drain: Drain) -> None:
        if drain.pods:
            what = self.random.choice(sorted(drain.pods.values()))
            before = str(self._opted[what][-1][1])
            self._change(what, "false", WORKLOADS[what])
            self.after(100, partial(self._change, what, before, WORKLOADS[what]))

    def _get_stuck(self, drain: Drain) -> None:
        """Break a workload of the node that has long been healthy, for some minutes."""
        unhealthy = {workload_of(pod) for pod in self.cluster.all("pods") if not serves(pod)}
        healthy = sorted(
            what
            for what in set(drain.pods.values()) - unhealthy
            if self._changed_at[what] < drain.at - SLACK
        )
        if healthy and not self._stuck:
            self._stuck = Stuck(self.random.choice(healthy), drain)
            self.tell(f"new pods of {self._stuck.workload} get stuck")
            self.after(_STUCK_SECONDS, self._cure)

    def _cure(self) -> None:
        assert self._stuck
        stuck, self._stuck = self._stuck, None
        self.tell(f"{stuck.workload} is fixed")
        for path in stuck.pods:
            self.after(0, partial(self._others.set_stuck, path, False))

    @property
    def acts(self) -> list[Callable[[], object]]:
        """Nothing that stops chaosd for hours: the other years do that."""
        return [self.halt, self._relabel, self._scale, self._terminate, self._lose_history]

    def acknowledged(self) -> None:
        """Halts are short here."""
        super().acknowledged()
        self.after(self.random.uniform(10, 100), self._resume)

    def _something(self) -> str:
        return self.random.choice(list(WORKLOADS))

    def _change(self, what: str, value: str, replicas: int) -> None:
        if self._stuck and self._stuck.workload == what:
            self._stuck.is_excused = True
        super()._change(what, value, replicas)

    def calm_down(self) -> None:
        """The others leave chaosd alone."""
        self._is_calm = True
        super().calm_down()


def _is_in(moment: Moment, pod: Any) -> bool:
    return (workload_of(pod), path_of(pod)) in moment.reliable


def _others_of(moment: Moment, workload: str, path: str) -> list[str]:
    return [other for what, other in moment.reliable if what == workload and other != path]
