"""Take several pods of one workload down together: a policy's ``take``, or a budget drill.

All of them are chosen and checked before the first goes. Each is then a step of its own, and is
checked again. A budget drill is the case in which the budget says how many.

No more pods are taken after a halt, a pause, a failing probe or a witness's objection. The same
goes if the budget refuses one, the owner withdraws consent, ``take`` is lowered, or the workload is
scaled or changed. A ``take`` also stops if another pod goes down, unless it takes all. Only the
pods that went count in the result and in the limits.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from itertools import islice

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import BudgetMode
from chaosd.config.take import Take
from chaosd.k8s.budgets import Budget
from chaosd.k8s.owner_keys import WITNESS_FOR, read_key
from chaosd.k8s.pods import Pod
from chaosd.ledger.action_state import Group
from chaosd.ledger.ledger import Intent, Step, StepAction
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import several
from chaosd.victims.budgets import budget_reasons, budgets_after_eviction, budgets_of
from chaosd.victims.majority import CONSENT, has_consent
from chaosd.victims.pod.drawn import CAUSED_BY_KILL, DrawnWorkload, read_pod_reasons
from chaosd.victims.pod.eviction import removal_action
from chaosd.victims.recovery import spec_change
from chaosd.victims.serving import OutageCheck, list_serving
from chaosd.victims.take_limits import never_fits
from chaosd.victims.target import Next, Scope, pod_victim
from chaosd.victims.unseen import read_budgets
from chaosd.victims.workloads import WorkloadPods

_MAX_PODS_WITHOUT_ROOM = 5
"""Each costs a list of nodes, and a tenant chooses how many there are."""
_MAX_GAP = timedelta(seconds=30)
"""If pods go further apart, that doesn't show what happens when all of them are gone."""


def choose_drill(
    reads: ClusterClient, drawn: DrawnWorkload, pod: Pod, budgets: Iterable[Budget]
) -> Sequence[Pod] | Reason:
    """The pods that a budget drill evicts, ``pod`` first, or why there can be no drill.

    They are as many as the budget allows at once. :func:`budget_reasons` has already shown that it
    allows at least one.
    """
    budget = next(iter(budgets_of(pod, budgets)), None)
    if budget is None:
        detail = "no PodDisruptionBudget covers it, so there is nothing to exercise"
        return Reason(Code.DISRUPTION_BUDGET, detail)
    covered = budget.status.expected_pods
    allowed = budget.status.disruptions_allowed
    if covered != drawn.desired:
        mismatch = f"covers {covered} pods, and the workload wants {drawn.desired}"
        detail = f"budget {budget.name} {mismatch}: give it its own budget"
        return Reason(Code.DISRUPTION_BUDGET, detail)
    if allowed >= covered:
        detail = f"budget {budget.name} lets all {covered} pods go at once"
        return Reason(Code.DISRUPTION_BUDGET, detail)
    pods = _choose_pods(reads, drawn, pod, allowed)
    if len(pods) < allowed:
        detail = f"its budget lets {allowed} pods go at once, and only {len(pods)} may be killed"
        return _find_pinned_reason(drawn) or Reason(Code.DISRUPTION_BUDGET, detail)
    return _read_shortage(drawn, pods) or pods


def choose_group(
    reads: ClusterClient, drawn: DrawnWorkload, pod: Pod, take: Take
) -> tuple[Sequence[Pod], Group] | Reason:
    """The pods that ``take`` asks for, ``pod`` first, or why they can't all go."""
    count = take.of(drawn.desired)
    if count > drawn.desired:
        detail = f"the policy takes {count} pods, and the workload has {drawn.desired}"
        return Reason(Code.TOO_FEW_REPLICAS, detail)
    if too_many := never_fits(drawn.rules.scope, count):
        return too_many
    pods = _choose_pods(reads, drawn, pod, count)
    if len(pods) < count:
        detail = f"the policy takes {count} pods, and only {len(pods)} may be killed"
        return _find_pinned_reason(drawn) or Reason(Code.TOO_FEW_REPLICAS, detail)
    bypasses = drawn.rules.policy.pdb is BudgetMode.BYPASS
    is_all = count == drawn.desired
    refusal = _first_refusal(pods, read_budgets(reads, drawn.rules.scope, pod.namespace))
    if refusal and not bypasses:
        return refusal
    is_outage = is_all or (count > 1 and refusal is not None)
    may_go_down = bypasses and has_consent(drawn.workload)
    if is_outage and not may_go_down:
        what = "all of its pods" if is_all else f"{count} pods, more than its budget allows"
        return _no_consent(f"the policy would take {what}", bypasses=bypasses)
    if not may_go_down and (shortage := _read_shortage(drawn, pods)):
        return shortage
    return pods, Group(count, is_all, is_outage)


def _find_pinned_reason(drawn: DrawnWorkload) -> Reason | None:
    """Why a Service needs one of the pods. Unlike a mere count, that names a way out."""
    return next(iter(drawn.outage_check.find_pinned(drawn).values()), None)


def _read_shortage(drawn: DrawnWorkload, victims: Sequence[Pod]) -> Reason | None:
    """Why the pods that would remain are too few."""
    uids, check = {pod.uid for pod in victims}, drawn.outage_check
    return next(
        iter(check.majority_reasons(drawn, uids) or check.last_pod_reasons(drawn, uids)), None
    )


def _choose_pods(
    reads: ClusterClient, drawn: DrawnWorkload, first: Pod, count: int
) -> Sequence[Pod]:
    """``first`` and other eligible pods, up to ``count`` in all."""
    others = (pod for pod in drawn.pods if pod.uid != first.uid)
    return (first, *islice(_eligible_pods(reads, drawn, others), count - 1))


def _eligible_pods(
    reads: ClusterClient, drawn: DrawnWorkload, pods: Iterable[Pod], ignored: Collection[Code] = ()
) -> Iterator[Pod]:
    """Those of ``pods`` that have no reason of their own against them."""
    without_room = 0
    pinned = drawn.outage_check.find_pinned(drawn)
    # A pod's word that it is a witness is enough here: checking each would list pods many times.
    free = (pod for pod in pods if not (pod.uid in pinned or read_key(pod, WITNESS_FOR)))
    for pod in sorted(free, key=str):
        codes = {reason.code for reason in read_pod_reasons(reads, drawn, pod)}
        if codes.issubset(ignored):
            yield pod
        without_room += Code.NO_CAPACITY in codes
        if without_room == _MAX_PODS_WITHOUT_ROOM:
            return


def _first_refusal(pods: Sequence[Pod], budgets: Sequence[Budget]) -> Reason | None:
    """Why the Eviction API would refuse one of ``pods``, if they were evicted in this order."""
    for number, pod in enumerate(pods):
        if refusals := budget_reasons(pod, budgets):
            if number == 0 or refusals[0].code is not Code.DISRUPTION_BUDGET:
                return refusals[0]
            allowed = f"its budget lets only {several(number, 'pod')} go at once"
            return Reason(Code.DISRUPTION_BUDGET, f"the policy takes {len(pods)}, and {allowed}")
        budgets = budgets_after_eviction(pod, budgets)
    return None


def _no_consent(what: str, *, bypasses: bool = True) -> Reason:
    needs = CONSENT if bypasses else f"pdb: bypass, and {CONSENT}"
    return Reason(Code.OUTAGE_NOT_ALLOWED, f"{what}, which needs {needs}")


def next_pod(reads: ClusterClient, scope: Scope, intent: Intent, drawn: DrawnWorkload) -> Next:
    """The next pod to take, or why no more are taken. Pods created since are replacements."""
    if why := _stop_reason(scope, intent, drawn):
        return Next(why=why)
    group = intent.group
    remaining = _remaining_pods(intent, drawn)
    is_all = group is not None and group.is_all
    if group and not is_all and sum(pod.ready for pod in remaining) < _untouched(intent):
        return Next(why="another of its pods has gone down")
    # Pods that depend on each other fail when the first ones go. "All" still means them too.
    ignored = (Code.NOT_READY,) if is_all else ()
    pod = next(_eligible_pods(reads, drawn, remaining, ignored), None)
    if pod is None:
        return Next(why="none of its other pods may be killed")
    if intent.pdb is not BudgetMode.BYPASS:
        budgets = budgets_of(pod, read_budgets(reads, scope, pod.namespace))
        if intent.drill and not budgets:
            return Next(why="no PodDisruptionBudget covers it any more")
        if refusals := budget_reasons(pod, budgets):
            return Next(why=refusals[0].text)
    began = _began(intent)
    is_apart = any(other.ready and other.created >= began for other in drawn.pods)
    return Next(
        pod_victim(pod),
        action=removal_action(intent.pdb),
        workload=intent.workload,
        is_apart=is_apart,
    )


def _stop_reason(scope: Scope, intent: Intent, drawn: DrawnWorkload) -> str | None:
    """What has changed about the workload, so that no more of its pods may go."""
    last_step = intent.steps[-1]
    if scope.now > (last_step.settled_at or last_step.reserved_at) + _MAX_GAP:
        return "it was interrupted for too long"
    if reasons := [reason for reason in drawn.shared() if reason.code not in CAUSED_BY_KILL]:
        return reasons[0].text
    if changed := spec_change(intent, drawn.workload):
        return changed
    desired = drawn.workload.desired or intent.desired
    must_stay = 0 if intent.group and intent.group.is_all else 1
    min_pods = max(scope.policy.select.min_replicas, intent.pods_planned + must_stay)
    if desired < min_pods:
        return f"it wants fewer than {min_pods} pods now"
    take = scope.policy.take
    if intent.group and take and len(intent.steps) >= take.of(desired):
        return f"the policy takes only {several(take.of(desired), 'pod')} of it now"
    return None


def _began(intent: Intent) -> datetime:
    return intent.reserved_at.replace(microsecond=0)  # as the API server writes times


def _untouched(intent: Intent) -> int:
    """How many of the workload's pods no step has taken yet."""
    return intent.desired - len(intent.steps)


def _remaining_pods(intent: Intent, workload: WorkloadPods) -> list[Pod]:
    """The pods from before the first step that are still running."""
    began = _began(intent)
    return [
        pod for pod in workload.pods if pod.created < began and not (pod.deleting or pod.finished)
    ]


def recheck_consent(
    reads: ClusterClient, scope: Scope, intent: Intent, step: Step, workload: WorkloadPods
) -> Reasons:
    """Check right before a step of a ``take`` or a drill that its owner allows what the step does.

    Whether it is an outage is worked out again, because the workload and its budget may have
    changed, and because others can write to the ledger.
    """
    pod = next((pod for pod in workload.pods if pod.uid == step.victim.uid), None)
    if pod is None:
        return (Reason(Code.GONE, "the pod is gone"),)
    bypasses = step.action is StepAction.DELETE
    if bypasses and has_consent(workload.workload):
        return ()
    if intent.group and intent.group.is_outage:
        return (_no_consent("the policy would cause an outage"),)
    check = OutageCheck(reads, scope)
    if_last = (_no_consent("the policy would take its last Ready pod", bypasses=bypasses),)
    later = max(0, intent.pods_planned - len(intent.steps))
    reasons = check.last_pod_reasons(workload, [pod.uid], if_last)
    if reasons := reasons or check.majority_reasons(workload, [pod.uid], later):
        return reasons
    serving = list_serving(scope, workload, without=[pod.uid])
    down = (workload.workload.desired or intent.desired) - len(serving)
    if bypasses and intent.pods_planned > 1 and _is_beyond_budget(reads, scope, pod, down):
        return (_no_consent("the policy would take more pods than its budget allows now"),)
    return ()


def _is_beyond_budget(reads: ClusterClient, scope: Scope, pod: Pod, down: int) -> bool:
    """Whether deleting ``pod`` breaks a budget. Its workload is then ``down`` pods short.

    A deletion doesn't ask the budget, so its status may not show the earlier ones yet.
    """
    budgets = budgets_of(pod, read_budgets(reads, scope, pod.namespace))
    return bool(budget_reasons(pod, budgets)) or any(
        budget.status.expected_pods - down < budget.status.desired_healthy for budget in budgets
    )
