"""Explains each obstacle to a drain: whom it stops, for how long, and what to do about it."""

from datetime import timedelta
from functools import cache, partial
from typing import NamedTuple

from msgspec import Struct

from chaosd.k8s.karpenter import DO_NOT_DISRUPT
from chaosd.k8s.meta import WorkloadKey
from chaosd.risks.advice import format_span
from chaosd.risks.blockers.drain import CoveredPods, HeldPods, Obstacle, Survey
from chaosd.risks.blockers.record import Cause, Drainer
from chaosd.risks.cluster import KARPENTER
from chaosd.risks.objects import Budget
from chaosd.risks.operators import Operator, operator_of
from chaosd.text import clipped, listed, several

_PERMANENT_AFTER = timedelta(days=1)
"""What hasn't cleared for this long won't clear during the upgrade either."""
_NO_SCALE = "does not implement the scale subresource"
_SCALABLE_KINDS = ("Deployment", "StatefulSet", "ReplicaSet", "Rollout", "DeploymentConfig")
_MAX_JOINED_NAMES = 5
_BYPASS_BUDGETS = "kubectl drain --disable-eviction, which ignores all budgets"
_KARPENTER_DEADLINE = "a terminationGracePeriod in the NodePool"


class Explanation(Struct, frozen=True):
    """What an obstacle means. ``check`` is for a person, where no patch is known to be safe."""

    why: str
    always: bool = False
    holds_for: tuple[Drainer, ...] = tuple(Drainer)
    override: str | None = _BYPASS_BUDGETS
    check: str | None = None


class BudgetAnswers:
    """What all workloads under a budget ask about it, worked out once."""

    def __init__(self, survey: Survey) -> None:
        self.freed_node = cache(partial(_freed_node, survey))
        self.can_ever_allow = cache(partial(_can_ever_allow, survey))


class Case(NamedTuple):
    """The pods of one workload at one obstacle."""

    survey: Survey
    key: WorkloadKey
    obstacle: Obstacle
    held: HeldPods
    answers: BudgetAnswers


def explain(case: Case) -> Explanation:
    """Explain why these pods stop a drain."""
    return _EXPLAINERS[case.obstacle.cause](case)


def explain_protected_node() -> Explanation:
    """Explain Karpenter's annotation on a node."""
    return Explanation(
        f"its annotation {DO_NOT_DISRUPT} keeps Karpenter from replacing it",
        always=True,
        holds_for=(Drainer.KARPENTER,),
        override="deleting the node, or its expiry",
        check="Find out why the annotation was set, and remove it if it is stale.",
    )


def blocked_nodes(case: Case) -> list[str]:
    """The node of each pod that is really held.

    Pods without a replacement only stop a drain if they use up all disruptions while another pod of
    the budget is still on their node. kubectl evicts a node's pods all at once, in any order.
    """
    if case.obstacle.cause == Cause.BUDGET:
        freed = case.answers.freed_node(case.obstacle.budgets[0])
        return [node for node in case.held.nodes if node != freed]
    if case.obstacle.cause != Cause.NO_REPLACEMENT:
        return case.held.nodes
    (covered,) = case.obstacle.budgets
    allowed = covered.budget.status.disruptions_allowed
    return [
        node
        for node in case.held.nodes
        if covered.tied[node] >= allowed and covered.charged[node] > allowed
    ]


def _freed_node(survey: Survey, covered: CoveredPods) -> str | None:
    """The node whose drain repairs a budget, by removing the finished pods that break it."""
    budget = covered.budget
    if not budget.sync_failed or len(covered.finished_jobs) != 1:
        return None
    (node,) = covered.finished_jobs
    can_be_computed = all(key.kind in _SCALABLE_KINDS for key in covered.pods)
    will_allow = can_be_computed and budget.allowed_evictions(covered.pods.total()) > 0
    return node if will_allow and survey.manager(node) != KARPENTER else None


def _explain_budget(case: Case) -> Explanation:
    (covered,) = case.obstacle.budgets
    budget = covered.budget
    since = budget.closed_since
    ago = f", for {format_span(case.survey.now - since)}" if since else ""
    is_old = since is not None and case.survey.now - since > _PERMANENT_AFTER
    if budget.sync_failed:
        return Explanation(
            f"budget {budget.name} can't be computed and allows no eviction"
            f" ({clipped(budget.sync_failed, 200)})",
            always=is_old or _NO_SCALE in budget.sync_failed,
            check="Narrow its selector to one workload, or give it a number as minAvailable.",
        )
    if budget.stale:
        return Explanation(f"Kubernetes has not processed the last change of budget {budget.name}")
    if not case.answers.can_ever_allow(covered):
        return _explain_operator(case, budget) or Explanation(
            f"budget {budget.name} never allows an eviction{ago}",
            always=True,
            check=f"{owner.kind} {owner.name} manages the budget, so change it there."
            " First find out whether its operator lifts the budget by itself."
            if (owner := budget.owner)
            else "Add a replica if it can run one more, or loosen the budget if the workload may be"
            " down for a drain.",
        )
    status = budget.status
    return Explanation(
        f"budget {budget.name} needs {several(status.desired_healthy, 'healthy pod')} and has"
        f" {status.current_healthy}{ago}",
        always=is_old,
        check="Find out why the other pods are missing or not Ready.",
    )


def _can_ever_allow(survey: Survey, covered: CoveredPods) -> bool:
    """Whether the budget would allow an eviction if all its workloads were healthy."""
    status = covered.budget.status
    if not isinstance(covered.budget.spec.min_available, int):
        return status.expected_pods > status.desired_healthy
    # For a number, Kubernetes expects the pods that exist, even finished ones.
    wanted = 0
    for key, count in covered.pods.items():
        workload = survey.workloads[key]
        selects_all = count == workload.count
        wanted += workload.replicas if selects_all and workload.replicas is not None else count
    return wanted > status.desired_healthy


def _explain_operator(case: Case, budget: Budget) -> Explanation | None:
    """Explain a budget that an operator keeps closed on purpose. It would revert a patch."""
    operator = operator_of(budget)
    if operator is None:
        return None
    if operator is Operator.CLOUDNATIVE_PG:
        return _explain_cloudnative_pg(case, budget)
    if operator is Operator.ROOK:
        return Explanation(
            f"budget {budget.name} allows no eviction until Ceph is healthy and Rook removes it",
            check="If no other node is being drained, find out why Ceph doesn't recover.",
        )
    is_alone = operator is Operator.ZALANDO and case.survey.workloads[case.key].count == 1
    return Explanation(
        f"budget {budget.name} allows no eviction until {operator} has moved the pod",
        always=is_alone,
        check="Add a standby for it to switch over to."
        if is_alone
        else f"Check that {operator} runs, and is set up to react to a drain.",
    )


def _explain_cloudnative_pg(case: Case, budget: Budget) -> Explanation:
    """https://cloudnative-pg.io/documentation/current/kubernetes_upgrade/"""
    instances = case.survey.workloads[case.key]
    if instances.count == 1:
        return Explanation(
            f"budget {budget.name} protects the only instance, and CloudNativePG has no standby to"
            " switch over to",
            always=True,
            check="Set instances: 2 in the Cluster, or enablePDB: false if it may be down.",
        )
    if set(instances.ready_nodes) <= set(case.held.nodes):
        return Explanation(
            f"budget {budget.name} protects the primary, and no standby is Ready on another node",
            check="Find out why. CloudNativePG switches over as soon as there is one.",
        )
    # Karpenter doesn't choose a node with a closed budget, so the operator never sees a cordon.
    is_karpenter = KARPENTER in map(case.survey.manager, case.held.nodes)
    return Explanation(
        f"budget {budget.name} protects the primary, which keeps Karpenter from choosing its node"
        if is_karpenter
        else "a drain waits until CloudNativePG has switched over to a standby",
        always=is_karpenter,
        holds_for=(Drainer.KARPENTER,),
        override=_KARPENTER_DEADLINE,
        check="Cordon the node, and CloudNativePG switches over." if is_karpenter else None,
    )


def _explain_several_budgets(case: Case) -> Explanation:
    names = [covered.budget.name for covered in case.obstacle.budgets]
    budgets = " and ".join(names) if len(names) <= _MAX_JOINED_NAMES else listed(names)
    return Explanation(
        f"budgets {budgets} cover the same pods, and Kubernetes evicts no such pod",
        always=True,
        check="Narrow their selectors until each pod has one budget.",
    )


def _explain_no_replacement(case: Case) -> Explanation:
    (covered,) = case.obstacle.budgets
    allowed = several(covered.budget.status.disruptions_allowed, "eviction")
    return Explanation(
        f"budget {covered.budget.name} allows {allowed} and has more pods on one node; evicted pods"
        f" don't come back during the drain, because {case.obstacle.detail}",
        always=case.obstacle.is_permanent or not case.survey.has_cordoned_node,
        check="Spread the pods over more nodes, or let the budget allow all that share a node.",
    )


def _explain_terminating(case: Case) -> Explanation:
    overdue = case.survey.now - (case.held.at or case.survey.now)
    finalizers = case.obstacle.detail
    why = f"still Terminating {format_span(overdue)} after the end of its grace period"
    return Explanation(
        f"{why}, held by finalizer {finalizers}" if finalizers else why,
        always=overdue > _PERMANENT_AFTER,
        holds_for=(Drainer.KUBECTL, Drainer.MANAGED),
        override="kubectl drain --skip-wait-for-delete-timeout=60",
        check="Check the finalizer's controller. Removing a finalizer by hand skips its cleanup."
        if finalizers
        else "Check the node's kubelet. Deleting a pod by force may leave it running.",
    )


def _explain_finalizer(case: Case) -> Explanation:
    why = f"a drain waits until a controller removes finalizer {case.obstacle.detail}"
    return Explanation(why, holds_for=(), override=None)


def _explain_no_controller(_: Case) -> Explanation:
    return Explanation(
        "kubectl drain refuses a pod without a controller",
        always=True,
        holds_for=(Drainer.KUBECTL,),
        override="kubectl drain --force, which deletes the pod for good",
        check="Run it from a Deployment or a Job, or delete it if it isn't needed.",
    )


def _explain_empty_dir(case: Case) -> Explanation:
    return Explanation(
        f"kubectl drain refuses to delete the data in emptyDir {case.obstacle.detail}",
        always=True,
        holds_for=(Drainer.KUBECTL,),
        override="kubectl drain --delete-emptydir-data",
        check="If the data may be lost, drain with that flag and pass --ignore empty-dir here.",
    )


def _explain_do_not_disrupt(case: Case) -> Explanation:
    why = f"annotation {DO_NOT_DISRUPT} keeps Karpenter from replacing the node"
    check = None
    if case.obstacle.is_permanent:
        check = "Remove the annotation from the pod template, or give it a duration such as 4h."
    elif case.held.at is not None:
        why += f" for another {format_span(case.held.at - case.survey.now)}"
    else:
        why += " until the pod has finished"
    return Explanation(
        why,
        always=case.obstacle.is_permanent,
        holds_for=(Drainer.KARPENTER,),
        override=_KARPENTER_DEADLINE,
        check=check,
    )


def _explain_tolerated_cordon(case: Case) -> Explanation:
    """https://docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior.html"""
    why = "it tolerates the cordon, so its replacement may start on the drained node again"
    check = "Replace that toleration with one for each taint that it needs."
    if not case.obstacle.is_permanent:
        return Explanation(why, holds_for=(), override=None, check=check)
    return Explanation(
        f"{why}, and EKS then fails with PodEvictionFailure",
        always=True,
        holds_for=(Drainer.MANAGED,),
        override="a forced update of the node group",
        check=check,
    )


_EXPLAINERS = {
    Cause.BUDGET: _explain_budget,
    Cause.SEVERAL_BUDGETS: _explain_several_budgets,
    Cause.NO_REPLACEMENT: _explain_no_replacement,
    Cause.TERMINATING: _explain_terminating,
    Cause.FINALIZER: _explain_finalizer,
    Cause.NO_CONTROLLER: _explain_no_controller,
    Cause.EMPTY_DIR: _explain_empty_dir,
    Cause.DO_NOT_DISRUPT: _explain_do_not_disrupt,
    Cause.TOLERATES_CORDON: _explain_tolerated_cordon,
}
