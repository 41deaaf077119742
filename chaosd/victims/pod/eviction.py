"""Evict or delete one pod, and fence it so that a late request fails.

The action ``evict`` is in :mod:`chaosd.victims.pod.evict`. Nodes and etcd use these requests too,
and their steps that need a helper pod are passed on to :mod:`chaosd.victims.helper`.
"""

from collections.abc import Callable
from datetime import datetime

from msgspec.structs import replace

from chaosd.actions import facts_of_step
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import (
    Answered,
    CallFailed,
    Conflict,
    Invalid,
    NotFound,
    ServerFault,
    TooManyRequests,
)
from chaosd.config.model import BudgetMode, TargetKind
from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.ledger.ledger import AHEAD, NOT_SENT, Intent, Step, StepAction, StepState, Victim
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims import helper
from chaosd.victims.consent import foresee_harms
from chaosd.victims.eligibility import etcd_signs, unhealthy_reasons
from chaosd.victims.etcd.placement import declared_pods
from chaosd.victims.hit import Hit
from chaosd.victims.opt_in import (
    UNMARKED,
    label_state,
    opt_in_reasons,
    opt_in_state,
    pod_opt_outs,
    unaccepted_reasons,
    vetoes,
)
from chaosd.victims.pod.workers import HasRoute, has_no_route, read_harms
from chaosd.victims.target import Scope, Struck
from chaosd.victims.timing import not_after
from chaosd.victims.witness.claims import recheck_claims
from chaosd.victims.workloads import (
    WorkloadPods,
    read_namespace_state,
    read_workload_key,
    read_workload_object,
)

POD_GONE = Reason(Code.GONE, "the pod is gone")
# The API server gives these cases no code of their own: only its messages tell them apart.
_WEBHOOK_MESSAGES = ("admission webhook ", "failed calling webhook ")
_SEVERAL_BUDGETS_MESSAGE = "more than one PodDisruptionBudget"


def removal_action(budget_mode: BudgetMode) -> StepAction:
    """How a pod is removed: by the Eviction API, unless its budget is bypassed."""
    return StepAction.DELETE if budget_mode is BudgetMode.BYPASS else StepAction.EVICT


def asks_budgets(step: Step) -> bool:
    """Whether the API server itself checks and charges the disruption budgets for a step."""
    return step.action is StepAction.EVICT


def is_last_resort(intent: Intent, step: Step) -> bool:
    """Whether the step removes a pod that could not be thawed."""
    return intent.owes_thaw and step.number > 1


def recheck_pod(
    reads: ClusterClient,
    scope: Scope,
    intent: Intent,
    step: Step,
    current: WorkloadPods | None = None,
    *,
    is_member: bool = False,
    has_route: HasRoute = has_no_route,
) -> Reasons:
    """Check the pod, its workload and its namespace for vetoes right before the step.

    This is for pods that no draw of workloads has chosen, and for a fault that lasts, which also
    needs the opt-in to still be there. ``is_member`` says that the pod was just found to be a
    member of a declared etcd cluster. ``current`` is its workload, if that was just read.
    """
    victim = step.victim
    configuration = scope.configuration
    listed = next((pod for pod in current.pods if pod.uid == victim.uid), None) if current else None
    pod = listed or reads.pod(victim.namespace, victim.name)
    if pod is None or pod.uid != victim.uid:
        return (POD_GONE,)
    if changed := changed_reasons(step, pod):
        return changed
    if (signs := etcd_signs(pod)) and not (is_member or declared_pods(configuration, [pod])):
        return (Reason(Code.LOOKS_LIKE_ETCD, ", ".join(signs)),)  # by the newest configuration
    if not listed:
        owner = read_workload_object(reads, read_workload_key(reads, pod), pod)
        current = WorkloadPods(owner, (pod,)) if owner else None
    workload = current.workload if current else None
    objections = _read_vetoes(reads, scope, pod, workload)
    if is_last_resort(intent, step):  # whoever accepted the freeze has accepted this
        objections = tuple(it for it in objections if it.code is not Code.ACTION_NOT_ACCEPTED)
    else:
        objections += read_hit_reasons(reads, has_route, scope, intent, step, current, pod)
    asks_node = facts_of_step(step.action).keeps_pod and configuration.namespaces is None
    return (
        *objections,
        *pod_opt_outs(pod, scope.now),
        *(read_node_vetoes(reads, scope, pod.node) if asks_node else ()),
        # A rollout that has just begun is about to take down a member that is still healthy.
        # Static pods and custom kinds have no status to tell that from.
        *(unhealthy_reasons(workload) if is_member and workload and workload.reports else ()),
    )


def changed_reasons(step: Step, pod: Pod) -> Reasons:
    """A reason if the pod to remove has changed.

    The API server would refuse the request too, but that would use up its disruption budget.
    """
    if facts_of_step(step.action).keeps_pod or pod.resource_version == step.victim.resource_version:
        return ()
    return (Reason(Code.CHANGED, "the pod has changed since it was chosen"),)


def read_hit_reasons(
    reads: ClusterClient,
    has_route: HasRoute,
    scope: Scope,
    intent: Intent,
    step: Step,
    current: WorkloadPods | None,
    pod: Pod,
) -> Reasons:
    """Check that the step's harms still have consent, and its witnesses are still the same."""
    facts = facts_of_step(step.action)
    hits = []
    if current:
        hit = Hit.of(facts, scope.policy, current.workload, [pod])
        container = step.victim.container or None
        hits = [replace(hit, pods=current.pods, is_evicted=facts.is_graceful, container=container)]
    harms: Reasons = ()
    if facts.lasts and step.state is not StepState.RESERVED:
        # Ending a fault early would save no job, and this is asked every two seconds.
        harms = foresee_harms(scope, hits, intent.witnesses, {})
    elif scope.policy.target is not TargetKind.ETCD:  # a declared etcd needs no consent
        harms = read_harms(reads, has_route, scope, hits, intent.witnesses)
    return (*harms, *recheck_claims(intent, hits))


def read_node_vetoes(reads: ClusterClient, scope: Scope, name: str) -> Reasons:
    """Read the vetoes of a node; none if it doesn't exist. Raises CallFailed."""
    node = reads.node(name) if name else None
    if node is None:
        return ()
    return vetoes(scope.configuration.opt_in, f"node {node.name}", label_state(node.labels, scope))


def read_consent_reasons(reads: ClusterClient, scope: Scope, pod: Pod) -> Reasons:
    """Read the opt-in and the vetoes of a pod, its workload and its namespace."""
    workload = read_workload_object(reads, read_workload_key(reads, pod), pod)
    return _read_vetoes(reads, scope, pod, workload)


def _read_vetoes(
    reads: ClusterClient, scope: Scope, pod: Pod, workload: Workload | None
) -> Reasons:
    namespace = read_namespace_state(reads, scope, pod.namespace)
    if isinstance(namespace, Reason):
        return (namespace,)
    workload_state = opt_in_state(workload, scope) if workload else UNMARKED
    pod_state = opt_in_state(pod, scope)
    reasons = opt_in_reasons(scope.configuration.opt_in, workload_state, pod_state, namespace)
    if scope.policy.target is TargetKind.POD:
        reasons += unaccepted_reasons(scope, workload_state, namespace, pod)
        return reasons + (workload.against if workload else ())
    if workload and not pod.mirror:  # a static pod's owner is its node, which is read elsewhere
        reasons += workload.against
    # A drain takes pods that never opted in.
    return tuple(reason for reason in reasons if reason.code is not Code.NOT_OPTED_IN)


def send_step(reads: ClusterClient, intent: Intent, step: Step, timeout: float) -> Struck:
    """Evict or delete the step's victim, or start the helper pod that the step needs.

    The victim's UID and resourceVersion are preconditions of the request. Other steps are refused.
    """
    if step.action in helper.CAPABILITIES:
        return helper.strike(reads, intent, step, timeout)
    if step.action not in (StepAction.EVICT, StepAction.DELETE):
        return refuse_unknown(step)
    send = reads.delete_pod if step.action is StepAction.DELETE else reads.evict
    try:
        send(step.victim, intent.grace_period_seconds, timeout)
    except Answered as error:
        return _result_of_error(reads, intent, step, error)
    return Struck(StepState.KILLED)


def _result_of_error(reads: ClusterClient, intent: Intent, step: Step, error: Answered) -> Struck:
    """Work out what an error response means for the step.

    An admission webhook may deny an eviction and have its operator move the pod anyway, as those of
    Strimzi and KubeVirt do. A 404 or 409 needs a check: a proxy may have sent the request twice,
    and this may be the response to the second one.
    """
    if any(text in error.message for text in _WEBHOOK_MESSAGES):
        return Struck(StepState.UNCLEAR, error.message)
    match error:
        case NotFound() | Conflict():
            return _check_after_conflict(reads, intent, step, error)
        case TooManyRequests():
            return Struck(StepState.REFUSED, "; ".join(error.causes) or str(error))
        case ServerFault() if _SEVERAL_BUDGETS_MESSAGE in error.message:
            return Struck(StepState.REFUSED, error.message)
        case ServerFault():
            raise error
    return Struck(StepState.FAILED, str(error))


def _check_after_conflict(
    reads: ClusterClient, intent: Intent, step: Step, error: Answered
) -> Struck:
    """The step failed if the pod is untouched. Any other state may be this step's doing."""
    answer = "the pod has changed" if isinstance(error, Conflict) else "there was no such pod"
    try:
        fenced = fence_step(reads, intent, step, step.reserved_at)
    except CallFailed as fence_error:
        return Struck(StepState.UNCLEAR, f"{answer}, and it can't be seen: {fence_error}")
    if fenced.state is StepState.FAILED:
        return Struck(StepState.FAILED, f"{answer}: {error.message}")
    return Struck(StepState.UNCLEAR, f"{answer}; {fenced.detail}")


def fence_step(reads: ClusterClient, intent: Intent, step: Step, now: datetime) -> Struck:
    """Make a late request for the step fail, and find out what happened to the pod.

    This raises the pod's resourceVersion, which the request must match. The response contains the
    pod, so an earlier request shows and a later one fails. Raises CallFailed if the pod could not
    be updated; then nothing is known.
    """
    if step.action in helper.CAPABILITIES:
        return helper.fence(reads, intent, step, now)
    if step.action not in (StepAction.EVICT, StepAction.DELETE):
        return fence_unknown(intent, step, now)
    victim = step.victim
    pod = fence_victim(
        reads.fence_pod, lambda: reads.pod(victim.namespace, victim.name), intent, step
    )
    if pod is None:
        return Struck(StepState.UNCLEAR, "the pod is gone, by this kill or by others")
    # Only an eviction leaves a mark. AHEAD allows for rounding to seconds, and for clock skew.
    if step.action is StepAction.EVICT and pod.was_evicted(step.reserved_at - AHEAD):
        return Struck(StepState.KILLED, "the pod was evicted, and is terminating")
    if pod.deleting:
        return Struck(StepState.UNCLEAR, "the pod is terminating, by this kill or by others")
    return Struck(StepState.FAILED, "the pod is still there, and no late request can kill it now")


def refuse_unknown(step: Step) -> Struck:
    """Settle a step of a kind that this release doesn't send."""
    return Struck(StepState.REFUSED, f"{NOT_SENT}this release can't {step.action} a pod")


def fence_unknown(intent: Intent, step: Step, now: datetime) -> Struck:
    """Another release may have sent a helper pod for such a step. Only time stops that."""
    if now <= not_after(intent, step) + helper.MARGIN:
        return Struck(None)
    return Struck(StepState.UNCLEAR, f"this release can't tell what its {step.action} did")


def result_after_conflict(error: Answered, fenced: Struck) -> Struck:
    """The result of a patch that got a 404 or 409, given what its fence found.

    A proxy may have sent the patch twice, and the error may be the response to the second one.
    """
    if fenced.state is not StepState.FAILED:
        return fenced
    return Struck(StepState.FAILED, f"{error.message}; {fenced.detail}", again=True)


def fence_victim[T: Object](
    fence: Callable[[Victim, str], T], read: Callable[[], T | None], intent: Intent, step: Step
) -> T | None:
    """Mark the step's victim, so that a late request finds it changed, and return it.

    Returns None if it is gone, even if another object has its name. Raises CallFailed if it could
    not be marked.
    """
    victim = step.victim
    try:
        return fence(victim, f"intent {intent.id}, step {step.number}")
    except NotFound:
        return None
    except Conflict, Invalid:
        current = read()
        if current is not None and current.uid == victim.uid:
            raise
        return None
