"""The checks that go on while a fault lasts inside a pod, whichever action caused it."""

import dataclasses
from datetime import timedelta

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import BudgetMode
from chaosd.ledger.ledger import Intent, Step, Victim
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.budgets import budget_reasons, budgets_of
from chaosd.victims.pod.drawn import CAUSED_BY_KILL
from chaosd.victims.pod.eviction import recheck_pod
from chaosd.victims.pod.siblings import read_standbys
from chaosd.victims.serving import OutageCheck
from chaosd.victims.target import Scope
from chaosd.victims.workloads import WorkloadPods


def recheck_hold(
    reads: ClusterClient, scope: Scope, intent: Intent, step: Step, current: WorkloadPods | None
) -> Reasons:
    """The reasons to end a fault that has begun, without what the fault itself causes."""
    # A team's window only has to stay open for what is left of the deadline.
    left = max(intent.recover_by - scope.now, timedelta(0))
    scope = replace(scope, policy=dataclasses.replace(scope.policy, deadline=left))
    reasons = recheck_pod(reads, scope, intent, step, current)
    reasons = tuple(reason for reason in reasons if reason.code not in (Code.GONE, *CAUSED_BY_KILL))
    if not reasons and intent.pdb is not BudgetMode.BYPASS:
        reasons = _read_broken_budgets(reads, step.victim)
    if reasons or current is None:
        return reasons
    siblings = read_standbys(reads, current)
    check = OutageCheck(reads, scope)
    return check.one_pod_reasons(current, siblings, step.victim.uid, intent.desired)


def _read_broken_budgets(reads: ClusterClient, victim: Victim) -> Reasons:
    """A reason for each budget that the other pods don't satisfy without the victim."""
    # The pod is read last: a budget that no longer counts it must not meet a pod that is Ready.
    budgets = reads.budgets(victim.namespace)
    pod = reads.pod(victim.namespace, victim.name) if budgets else None
    if pod is None or pod.uid != victim.uid:
        return ()
    if pod.ready:
        return budget_reasons(pod, budgets)
    reasons = []
    for budget in budgets_of(pod, budgets):
        status = budget.status
        if status.current_healthy < status.desired_healthy:
            counts = f"{status.desired_healthy} healthy pods and has {status.current_healthy}"
            detail = f"the disruption budget {budget.name} needs {counts} currently"
            reasons.append(Reason(Code.DISRUPTION_BUDGET, detail))
    return tuple(reasons)
