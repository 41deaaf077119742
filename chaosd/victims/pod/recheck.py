"""Check a pod again: before its step is sent, while its helper is pending, and during a fault."""

from chaosd.actions import action_of_step, facts_of_step
from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent, Step, StepState
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.family import read_family
from chaosd.victims.pod.actions import pod_action
from chaosd.victims.pod.eviction import is_last_resort, recheck_pod
from chaosd.victims.pod.hold import recheck_hold
from chaosd.victims.pod.roles import Roles, read_roles, recheck_role
from chaosd.victims.pod.rollout import recheck_spec
from chaosd.victims.pod.siblings import read_standbys
from chaosd.victims.pod.take import recheck_consent
from chaosd.victims.pod.workers import HasRoute
from chaosd.victims.serving import OutageCheck
from chaosd.victims.target import Scope
from chaosd.victims.unseen import recheck_budgets
from chaosd.victims.workloads import WorkloadPods, read_workload


def recheck_step(
    reads: ClusterClient, has_route: HasRoute, scope: Scope, intent: Intent, step: Step
) -> Reasons:
    """Why a step must not begin, or its fault must end. All checks share one read of the pods."""
    if is_last_resort(intent, step):  # that pod is down already
        return recheck_pod(reads, scope, intent, step)
    current = read_workload(reads, WorkloadKey.parse(intent.workload))
    action = pod_action(reads, action_of_step(step.action))
    if action and (own_reasons := action.recheck(intent, current)):
        return own_reasons
    if facts_of_step(step.action).lasts and step.state is not StepState.RESERVED:
        return recheck_hold(reads, scope, intent, step, current)
    return (
        recheck_pod(reads, scope, intent, step, current, has_route=has_route)
        or recheck_budgets(reads, scope, intent, step)
        or _recheck_workload(reads, scope, intent, step, current)
    )


def _recheck_workload(
    reads: ClusterClient, scope: Scope, intent: Intent, step: Step, current: WorkloadPods | None
) -> Reasons:
    if current is None:
        return (Reason(Code.GONE, "the workload is gone"),)
    roles = Roles()
    if step.number == 1:
        roles = read_roles(reads, scope, current)
        if reasons := recheck_role(scope.policy, intent, step, current, roles):
            return reasons
        family = read_family(reads, current.workload)
        if family and (reasons := family.reasons()):
            return reasons
    changed = recheck_spec(reads, intent, current.workload)
    if intent.group or intent.drill > 1:
        return recheck_consent(reads, scope, intent, step, current) or changed
    siblings = roles.siblings if scope.policy.has_role else read_standbys(reads, current)
    check = OutageCheck(reads, scope)
    return changed or check.one_pod_reasons(current, siblings, step.victim.uid, intent.desired)
