"""Whether the Eviction API would refuse a pod because of a PodDisruptionBudget.

chaosd works that out first, because even a refused eviction can use up the budget.
"""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from chaosd.k8s.budgets import Budget
from chaosd.k8s.pods import Phase, Pod
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import listed


class _ChargedBudget(Budget, frozen=True):
    """A budget that allows fewer disruptions than its stored status says."""

    unseen: tuple[str, ...] = ()
    """The names of the pods that were killed without an eviction."""
    broken: tuple[str, ...] = ()
    """The names of the pods that are Ready, but don't serve."""
    kept_for_broken: int = 0
    """The disruptions that only those pods may use."""


def charge_unseen(budget: Budget, killed: Sequence[str], broken: Sequence[str] = ()) -> Budget:
    """Use up one disruption for each of these pods, which its status may count as healthy."""
    if not (killed or broken):
        return budget
    allowed = max(0, budget.status.disruptions_allowed - len(killed))
    kept = min(allowed, len(broken))
    status = replace(budget.status, disruptions_allowed=allowed - kept)
    return _ChargedBudget(
        budget.metadata, budget.spec, status, tuple(sorted(killed)), tuple(sorted(broken)), kept
    )


def budgets_of(pod: Pod, budgets: Iterable[Budget]) -> tuple[Budget, ...]:
    """The budgets that cover ``pod``: of its namespace, with a selector that matches its labels."""
    return tuple(
        budget
        for budget in budgets
        if budget.namespace == pod.namespace
        and budget.selector is not None
        and budget.selector.matches(pod.labels)
    )


def budget_reasons(pod: Pod, budgets: Iterable[Budget]) -> Reasons:
    """Every reason why the Eviction API would refuse ``pod`` now."""
    if _disrupts_nothing(pod):
        return ()
    covering = budgets_of(pod, budgets)
    reasons = []
    if len(covering) > 1:
        names = ", ".join(sorted(budget.name for budget in covering))
        detail = f"budgets {names} all cover it, and the Eviction API takes one at most"
        reasons.append(Reason(Code.SEVERAL_BUDGETS, detail))
    for budget in covering:
        if is_charged(pod, budget):
            reasons += _refusals(pod, budget)
    return tuple(reasons)


def own_budget(pod: Pod, budgets: Iterable[Budget]) -> Budget | None:
    """A budget that covers only ``pod`` and needs it, as Postgres operators give their primary."""
    for budget in budgets_of(pod, budgets):
        status = budget.status
        is_known = not (budget.stale or budget.sync_failed)
        if is_known and status.desired_healthy >= status.expected_pods == 1:
            return budget
    return None


def is_charged(pod: Pod, budget: Budget) -> bool:
    """Whether evicting ``pod`` uses up one of the disruptions that its ``budget`` allows.

    A pod that is not Ready is exempt while enough others are healthy, or under AlwaysAllow.
    https://kubernetes.io/docs/tasks/run-application/configure-pdb/#unhealthy-pod-eviction-policy
    """
    if _disrupts_nothing(pod):
        return False
    status = budget.status
    enough = status.current_healthy >= status.desired_healthy > 0
    free = enough or budget.spec.unhealthy_pod_eviction_policy == "AlwaysAllow"
    return pod.ready or not free


def budgets_after_eviction(pod: Pod, budgets: Iterable[Budget]) -> list[Budget]:
    """The same budgets as they will be once ``pod`` is evicted."""
    updated = []
    for budget in budgets:
        status = budget.status
        if budgets_of(pod, [budget]) and is_charged(pod, budget):
            status = replace(status, disruptions_allowed=status.disruptions_allowed - 1)
        updated.append(replace(budget, status=status))
    return updated


def _disrupts_nothing(pod: Pod) -> bool:
    """Whether the Eviction API ignores budgets for this pod."""
    return pod.finished or pod.deleting or pod.phase == Phase.PENDING


def _refusals(pod: Pod, budget: Budget) -> Iterator[Reason]:
    name = budget.name
    status = budget.status
    observed = budget.status.observed_generation
    if budget.sync_failed:
        detail = f"the disruption budget {name} can't be computed: {budget.sync_failed}"
        yield Reason(Code.DISRUPTION_BUDGET, detail)
        return
    if budget.stale:
        detail = f"the status of budget {name} is at generation {observed}, its spec at"
        yield Reason(Code.BUDGET_STALE, f"{detail} {budget.generation}")
    disrupted = status.disrupted_pods or {}
    if pod.name in disrupted:
        detail = f"budget {name} has already granted this pod's eviction"
        yield Reason(Code.DISRUPTION_BUDGET, detail)
    charged = budget if isinstance(budget, _ChargedBudget) else None
    allowed = status.disruptions_allowed
    if charged and pod.name in charged.broken:
        allowed += charged.kept_for_broken
    if allowed < 1:
        counts = f"{status.desired_healthy} healthy pods and has {status.current_healthy} currently"
        names = listed(sorted(disrupted))
        pending = f", waiting for {names} to terminate" if disrupted else ""
        if charged and charged.unseen:
            pending += f", but may not show the kill of {listed(charged.unseen)} yet"
        if charged and charged.broken:
            pending += f", including {listed(charged.broken)}, which stayed broken after a cut"
        yield Reason(
            Code.DISRUPTION_BUDGET, f"the disruption budget {name} needs {counts}{pending}"
        )


def is_outage(lost: int, ready: int, budgets: Iterable[tuple[Budget, int]]) -> bool:
    """Whether a drain that evicts ``lost`` of a workload's ``ready`` pods leaves it none.

    ``budgets`` has those that the drain respects, each with how many of the lost pods it covers.
    """
    return ready <= lost and all(
        covered <= budget.status.disruptions_allowed for budget, covered in budgets
    )
