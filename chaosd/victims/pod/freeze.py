"""The action ``freeze``: a helper pod stops the processes of one container for a while.

Creating the helper pod is the step's single request. The step counts as a kill once the processes
are seen to have been stopped. Ending the freeze is its undo: see :mod:`chaosd.victims.pod.thaw`.
"""

from datetime import datetime
from typing import override

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import BudgetMode
from chaosd.ledger.action_state import Freeze
from chaosd.ledger.ledger import Intent, Step, StepAction
from chaosd.reasons import Code
from chaosd.victims import helper
from chaosd.victims.budgets import budget_reasons
from chaosd.victims.eligibility import job_reasons
from chaosd.victims.pod.base import Chosen, LastingAction, plan_kill
from chaosd.victims.pod.drawn import CAUSED_BY_KILL, DrawnWorkload, read_pod_reasons
from chaosd.victims.pod.eviction import removal_action
from chaosd.victims.pod.fault_fence import fence_fault
from chaosd.victims.pod.freeze_helpers import holding_manifest
from chaosd.victims.pod.thaw import thaw
from chaosd.victims.target import Examined, Next, Struck, Undone, pod_victim

_CAUSED_BY_FREEZE = (*CAUSED_BY_KILL, Code.NOT_READY, Code.LEADER_UNKNOWN, Code.MEMBER_NOT_SELECTED)


class FreezeContainer(LastingAction):
    """Stops all processes of one container for the policy's ``hold``."""

    @override
    def plan(self, chosen: Chosen) -> Examined:
        return plan_kill(chosen, StepAction.FREEZE)

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        return helper.strike(self._reads, intent, step, timeout, holding_manifest)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        effect = f"container {step.victim.container} was frozen"
        return fence_fault(self._reads, intent, step, now, effect)

    @override
    def end(self, intent: Intent, fault: Freeze, now: datetime, *, early: bool) -> Undone:
        return thaw(self._reads, intent, fault, now, early=early)

    @override
    def last_resort(self, intent: Intent, drawn: DrawnWorkload) -> Next:
        return _evict_instead(self._reads, intent, drawn)


def _evict_instead(reads: ClusterClient, intent: Intent, drawn: DrawnWorkload) -> Next:
    """The eviction of a pod that no helper could thaw, or why the policy may not do that either."""
    pod = next((pod for pod in drawn.pods if pod.uid == intent.victim.uid), None)
    if pod is None:
        return Next(why="its workload no longer has that pod")
    if pod.owner is None:
        return Next(why="nothing would recreate the pod")
    reasons = [
        reason
        for reason in (*drawn.shared(), *read_pod_reasons(reads, drawn, pod))
        # An eviction needs no helper, and was accepted with the freeze.
        if reason.code not in (*_CAUSED_BY_FREEZE, Code.NO_HELPER, Code.ACTION_NOT_ACCEPTED)
    ]
    reasons += job_reasons(drawn.workload, evicted=True)
    if intent.pdb is not BudgetMode.BYPASS:
        reasons += budget_reasons(pod, reads.budgets(pod.namespace))
    if reasons:
        return Next(why=reasons[0].text)
    return Next(pod_victim(pod), action=removal_action(intent.pdb))
