"""What will block the next node upgrade, and which workloads will be down for how long.

It is derived from budgets, pods and nodes. Nothing is evicted, not even as a dry run.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from msgspec import Struct, structs

from chaosd.k8s.meta import WorkloadKey
from chaosd.risks.blockers.drain import Survey, WorkloadPods
from chaosd.risks.blockers.obstacles import (
    BudgetAnswers,
    Case,
    Explanation,
    blocked_nodes,
    explain,
    explain_protected_node,
)
from chaosd.risks.blockers.record import Blocker, Cause, Drainer
from chaosd.risks.cluster import KARPENTER
from chaosd.text import several
from chaosd.victims.budgets import is_outage

_LONG_GRACE_SECONDS = 600
_MAX_START_SECONDS = 900
"""A pod that became Ready later than this after its creation has flapped since it started."""
_MAX_NODE_NAMES = 20
_BATCH_KINDS = ("Job", "CronJob")


class Manager(NamedTuple):
    """What a node manager does when a budget blocks an eviction."""

    does: str
    how: str


MANAGERS: Mapping[str, Manager] = {
    # https://cloud.google.com/kubernetes-engine/docs/concepts/node-pool-upgrade-strategies
    "GKE": Manager("breaks the budget", "after an hour it deletes the pods that are left"),
    # https://docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior.html
    "EKS": Manager(
        "fails", "after 15 minutes the update ends with PodEvictionFailure, unless it is forced"
    ),
    # https://learn.microsoft.com/azure/aks/upgrade-aks-cluster (drainTimeoutInMinutes)
    "AKS": Manager(
        "fails", "after 30 minutes for a node, unless the node pool has another drain timeout"
    ),
    # https://cluster-api.sigs.k8s.io/tasks/automated-machine-management/machine_deletions
    "Cluster API": Manager(
        "waits", "forever, unless the machines have a node drain timeout, which breaks the budget"
    ),
    # https://karpenter.sh/docs/concepts/disruption/#terminationgraceperiod
    "Karpenter": Manager(
        "waits",
        "forever, unless the NodePool has a terminationGracePeriod, which breaks the budget",
    ),
    # https://kubernetes.io/docs/reference/kubectl/generated/kubectl_drain/
    "": Manager("waits", "kubectl drain retries forever, unless it has a --timeout"),
}
"""By the name that :func:`chaosd.risks.cluster.manager_of` gives them; as documented in 2026."""


class Down(Struct, frozen=True, rename="camel", kw_only=True):
    """A workload that is down while its node is drained.

    ``seconds`` is how long its last start took, or None if unknown.
    """

    owner: str
    owner_from: str
    workload: str
    node: str
    seconds: int | None
    why: str


class Slow(Struct, frozen=True, rename="camel", kw_only=True):
    """A workload whose pods may take ``seconds`` to terminate."""

    owner: str
    owner_from: str
    workload: str
    seconds: int


class Outlook(Struct, frozen=True, rename="camel", kw_only=True):
    """What an upgrade of all nodes will run into.

    ``managers`` counts the nodes of each manager. ``notices`` would be blockers if their nodes were
    drained in another way, or if their cause weren't ignored.
    """

    managers: Mapping[str, int]
    blockers: tuple[Blocker, ...]
    down: tuple[Down, ...]
    slow: tuple[Slow, ...]
    notices: tuple[Blocker, ...] = ()


class Checked(Struct, frozen=True, rename="camel", kw_only=True):
    """How many objects were judged."""

    pods: int
    workloads: int
    budgets: int
    nodes: int


def forecast_upgrade(survey: Survey, ignored: Collection[Cause] = ()) -> Outlook:
    """Forecast the next node upgrade. Blockers and downtimes are sorted by owner."""
    blockers: list[Blocker] = []
    notices: list[Blocker] = []
    for blocker, is_blocking in _list_obstacles(survey):
        (blockers if is_blocking and blocker.cause not in ignored else notices).append(blocker)
    blocked = {blocker.workload for blocker in blockers if blocker.cause == Cause.BUDGET}
    down = []
    slow = []
    for key, pods in survey.workloads.items():
        owner, source = _find_owner(survey, key)
        identity = {"owner": owner, "owner_from": source, "workload": str(key)}
        if str(key) not in blocked and (why := _downtime_reason(key, pods, ignored)):
            node, seconds = (pods.ready_nodes or pods.nodes)[0], _downtime_seconds(key, pods)
            down.append(Down(**identity, node=node, seconds=seconds, why=why))
        if pods.grace_seconds > _LONG_GRACE_SECONDS:
            slow.append(Slow(**identity, seconds=pods.grace_seconds))
    managers = Counter(map(survey.manager, survey.cluster.nodes))
    return Outlook(
        managers=dict(managers.most_common()),
        blockers=tuple(
            sorted(blockers, key=lambda entry: (not entry.always, entry.owner, entry.workload))
        ),
        down=tuple(sorted(down, key=lambda entry: (entry.owner, entry.workload))),
        slow=tuple(sorted(slow, key=lambda entry: (-entry.seconds, entry.workload))),
        notices=tuple(sorted(notices, key=lambda entry: (entry.owner, entry.workload))),
    )


def permanent_blockers(survey: Survey, ignored: Collection[Cause]) -> list[Blocker]:
    """The first blocker of each workload that won't clear by itself."""
    by_workload: dict[str, Blocker] = {}
    for blocker, is_blocking in _list_obstacles(survey):
        if is_blocking and blocker.always and blocker.cause not in ignored:
            by_workload.setdefault(blocker.workload, blocker)
    return list(by_workload.values())


def count_checked(survey: Survey) -> Checked:
    """Count what the forecast rests on."""
    return Checked(
        pods=survey.pod_count,
        workloads=len(survey.workloads),
        budgets=survey.budget_count,
        nodes=len(survey.cluster.nodes),
    )


def _list_obstacles(survey: Survey) -> Iterator[tuple[Blocker, bool]]:
    """Yield each obstacle, and whether it stops whoever upgrades its nodes."""
    for node, (owner, source) in survey.protected_nodes.items():
        key = WorkloadKey("", "Node", node)
        explanation = explain_protected_node()
        blocker = _build_blocker(key, (owner, source), Cause.DO_NOT_DISRUPT, explanation, [node])
        yield structs.replace(blocker, pods=0), True
    answers = BudgetAnswers(survey)
    for key, pods in survey.workloads.items():
        for obstacle, held in pods.held.items():
            case = Case(survey, key, obstacle, held, answers)
            if not (nodes := blocked_nodes(case)):
                continue
            explanation = explain(case)
            stopped = [node for node in nodes if _drainer(survey, node) in explanation.holds_for]
            owner_and_source = _find_owner(survey, key)
            blocker = _build_blocker(
                key, owner_and_source, obstacle.cause, explanation, stopped or nodes
            )
            yield blocker, bool(stopped)


def _build_blocker(
    key: WorkloadKey,
    owner: tuple[str, str],
    cause: Cause,
    explanation: Explanation,
    pod_nodes: list[str],
) -> Blocker:
    nodes = sorted(set(pod_nodes))
    return Blocker(
        owner=owner[0],
        owner_from=owner[1],
        workload=str(key),
        always=explanation.always,
        pods=len(pod_nodes),
        nodes=len(nodes),
        why=explanation.why,
        cause=cause,
        holds_for=explanation.holds_for,
        override=explanation.override,
        check=explanation.check,
        node_names=tuple(nodes[:_MAX_NODE_NAMES]),
    )


def _drainer(survey: Survey, node: str) -> Drainer:
    manager = survey.manager(node)
    if manager == KARPENTER:
        return Drainer.KARPENTER
    return Drainer.MANAGED if manager else Drainer.KUBECTL


def _find_owner(survey: Survey, key: WorkloadKey) -> tuple[str, str]:
    return survey.workloads[key].owner or survey.cluster.namespace_owner(key.namespace)


def _downtime_reason(
    key: WorkloadKey, pods: WorkloadPods, ignored: Collection[Cause]
) -> str | None:
    """Why a workload is entirely down while its node is drained, or None if it isn't."""
    if key.kind in _BATCH_KINDS or len(set(pods.ready_nodes or pods.nodes)) != 1:
        return None
    if key.kind == "Pod":
        return "no controller recreates the pod, so it is gone for good"
    if pods.has_local_volume:
        return "its volume is on that node: it waits until the node is back"
    count = len(pods.ready_nodes)
    # Who ignores budgets drains past them.
    covering = {} if Cause.BUDGET in ignored else pods.covering
    if not (count and is_outage(count, count, ((it.budget, n) for it, n in covering.items()))):
        return None
    noun = "pod" if count == len(pods.nodes) else "Ready pod"
    return f"its only {noun}" if count == 1 else f"all of its {several(count, noun)}"


def _downtime_seconds(key: WorkloadKey, pods: WorkloadPods) -> int | None:
    """As long as its last start took, if it can start again at once."""
    can_restart = key.kind != "Pod" and not pods.has_local_volume
    is_known = 0 < pods.start_seconds <= _MAX_START_SECONDS
    return round(pods.start_seconds) if can_restart and is_known else None
