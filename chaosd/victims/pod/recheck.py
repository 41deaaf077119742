"""Check a pod again: before its step is sent, while its helper is pending, and during a fault.

Until a step has begun, its pod must pass the same rules as in the draw
(:mod:`chaosd.victims.pod.drawn`). A fault that lasts only ends for vetoes and harms.
"""

from collections.abc import Callable

from chaosd.actions import action_of_step, facts_of_step
from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.ledger.ledger import Intent, Step, StepState
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.pod.actions import pod_action
from chaosd.victims.pod.drawn import CAUSED_BY_KILL, DrawnWorkload, read_pod_reasons
from chaosd.victims.pod.eviction import (
    POD_GONE,
    changed_reasons,
    is_last_resort,
    read_hit_reasons,
    recheck_pod,
)
from chaosd.victims.pod.hold import recheck_hold
from chaosd.victims.pod.roles import new_leader_reasons
from chaosd.victims.pod.rollout import recheck_spec
from chaosd.victims.pod.siblings import read_standbys
from chaosd.victims.pod.take import recheck_consent
from chaosd.victims.pod.workers import HasRoute
from chaosd.victims.serving import OutageCheck
from chaosd.victims.target import Scope
from chaosd.victims.unseen import recheck_budgets
from chaosd.victims.witness.identity import read_witness_pod_reasons
from chaosd.victims.workloads import WorkloadPods, read_workload

_SYMPTOMS = (*CAUSED_BY_KILL, Code.NOT_READY, Code.STATUS_STALE, Code.FINISHED, Code.JOB_WOULD_FAIL)
"""What the draw has against a workload whose pod was just hit, by chaosd or by anything else."""


def recheck_step(
    reads: ClusterClient,
    has_route: HasRoute,
    draw: Callable[[Scope, WorkloadKey], DrawnWorkload | Reason],
    scope: Scope,
    intent: Intent,
    step: Step,
) -> Reasons:
    """Why a step must not begin, or its fault must end. All checks share one read of the pods.

    ``draw`` reads a workload as the draw does.
    """
    if is_last_resort(intent, step):  # that pod is down already
        return recheck_pod(reads, scope, intent, step)
    key = WorkloadKey.parse(intent.workload)
    if facts_of_step(step.action).lasts and step.state is not StepState.RESERVED:
        current = read_workload(reads, key)
        own_reasons = _action_reasons(reads, intent, step, current)
        return own_reasons or recheck_hold(reads, scope, intent, step, current)
    drawn = draw(scope, key)
    if isinstance(drawn, Reason):
        return (drawn,)
    pod = next((pod for pod in drawn.pods if pod.uid == step.victim.uid), None)
    if pod is None:
        return (POD_GONE,)
    if reasons := changed_reasons(step, pod) or new_leader_reasons(intent, step, drawn.roles):
        return reasons
    ineligible = dict.fromkeys(
        (
            *drawn.shared(),
            *read_pod_reasons(reads, drawn, pod),
            *read_witness_pod_reasons(reads, pod),
        )
    )
    lasting = tuple(reason for reason in ineligible if reason.code not in _SYMPTOMS)
    return (
        lasting
        or _action_reasons(reads, intent, step, drawn)
        or read_hit_reasons(reads, has_route, scope, intent, step, drawn, pod)
        or recheck_budgets(reads, scope, intent, step)
        or _recheck_workload(reads, scope, intent, step, drawn)
        # Symptoms come last, because the checks above name their cause.
        or (() if _may_have_hit(step, pod) else tuple(ineligible))
    )


def _action_reasons(
    reads: ClusterClient, intent: Intent, step: Step, current: WorkloadPods | None
) -> Reasons:
    action = pod_action(reads, action_of_step(step.action))
    return action.recheck(intent, current) if action else ()


def _may_have_hit(step: Step, pod: Pod) -> bool:
    """Whether an earlier step, or a helper that hasn't reported yet, may have hit the workload."""
    container = step.victim.container
    is_same_process = not container or pod.running_id(container) == step.victim.identity
    return step.number > 1 or not (pod.ready and is_same_process)


def _recheck_workload(
    reads: ClusterClient, scope: Scope, intent: Intent, step: Step, drawn: DrawnWorkload
) -> Reasons:
    changed = recheck_spec(reads, intent, drawn.workload)
    if intent.group or intent.drill > 1:
        return recheck_consent(reads, scope, intent, step, drawn) or changed
    siblings = drawn.roles.siblings if scope.policy.has_role else read_standbys(reads, drawn)
    check = OutageCheck(reads, scope)
    return changed or check.one_pod_reasons(drawn, siblings, step.victim.uid, intent.desired)
