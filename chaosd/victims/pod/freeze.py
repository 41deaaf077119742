"""The action ``freeze``: a helper pod stops the processes of one container for a while.

Creating the helper pod is the step's single request. The step counts as a kill once the processes
are seen to have been stopped. Ending the freeze is its undo: see :mod:`chaosd.victims.pod.thaw`.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime

from chaosd.calls import Forbidden
from chaosd.config.model import BudgetMode
from chaosd.k8s.pods import Phase, Pod
from chaosd.kube.cluster import ClusterClient
from chaosd.ledger.action_state import Freeze
from chaosd.ledger.ledger import Intent, Step, StepAction, StepState
from chaosd.reasons import Code
from chaosd.text import clipped
from chaosd.victims import helper
from chaosd.victims.budgets import budget_reasons
from chaosd.victims.eligibility import job_reasons
from chaosd.victims.pod.base import Chosen, LastingAction, plan_kill
from chaosd.victims.pod.drawn import CAUSED_BY_KILL, DrawnWorkload, read_pod_reasons
from chaosd.victims.pod.eviction import removal_action
from chaosd.victims.pod.freeze_helpers import (
    Exit,
    exit_code,
    freeze_manifest,
    is_second_refusal,
    report_of,
)
from chaosd.victims.pod.thaw import thaw
from chaosd.victims.target import Examined, Next, Struck, Undone, pod_victim
from chaosd.victims.timing import not_after

_STATE_BY_EXIT_CODE: dict[int, StepState] = {
    Exit.BAD_ARGUMENTS: StepState.FAILED,
    Exit.REFUSED: StepState.REFUSED,
    Exit.NO_CONTAINER: StepState.REFUSED,
    Exit.GAVE_UP: StepState.UNCLEAR,
}
_CAUSED_BY_FREEZE = (*CAUSED_BY_KILL, Code.NOT_READY, Code.LEADER_UNKNOWN, Code.MEMBER_NOT_SELECTED)
_MAX_MESSAGE_LENGTH = 300


class FreezeContainer(LastingAction):
    """Stops all processes of one container for the policy's ``hold``."""

    def plan(self, chosen: Chosen) -> Examined:
        return plan_kill(chosen, StepAction.FREEZE)

    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        return helper.strike(self._reads, intent, step, timeout, freeze_manifest)

    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        return _fence(self._reads, intent, step, now)

    def end(self, intent: Intent, fault: Freeze, now: datetime, *, early: bool) -> Undone:
        return thaw(self._reads, intent, fault, now, early=early)

    def last_resort(self, intent: Intent, drawn: DrawnWorkload) -> Next:
        return _evict_instead(self._reads, intent, drawn)


def _fence(reads: ClusterClient, intent: Intent, step: Step, now: datetime) -> Struck:
    """Find out whether the step's helper has stopped the processes. Raises CallFailed.

    ``failed`` and ``refused`` mean that nothing is frozen and that nothing will be. After any other
    result the thaw has yet to be proven.
    """
    if intent.helper is None:
        return Struck(StepState.FAILED, "no helper pod was created: none is configured")
    pod = reads.pod(intent.helper.namespace, helper.helper_name(intent.id))
    if pod is not None and pod.labels.get(helper.INTENT_LABEL) != intent.id:
        pod = None  # it is not ours to judge or to remove
    fenced = (pod and _judge_helper(pod, step)) or _judge_silence(reads, intent, step, pod, now)
    if pod is not None and fenced.state in (StepState.FAILED, StepState.REFUSED):
        with suppress(Forbidden):
            reads.remove_pod(pod.namespace, pod.name, pod.uid)
    return fenced


def _judge_helper(pod: Pod, step: Step) -> Struck | None:
    """Judge the step by its helper pod; None if that says nothing yet."""
    if rejection := helper.rejection(pod):
        return Struck(StepState.FAILED, rejection)
    frozen = f"container {step.victim.container} was frozen"
    code = exit_code(pod)
    if code is None:
        return Struck(StepState.KILLED, frozen, at=pod.ready_since) if pod.ready else None
    if is_second_refusal(pod):
        return Struck(StepState.UNCLEAR, "the helper ran twice, and its first report is lost")
    report = report_of(pod)
    if code in _STATE_BY_EXIT_CODE:
        return Struck(_STATE_BY_EXIT_CODE[code], clipped(report.message, _MAX_MESSAGE_LENGTH))
    if code == Exit.THAWED or report.stopped_at:
        return Struck(StepState.KILLED, frozen, at=report.stopped_at)
    return Struck(StepState.UNCLEAR, f"the helper ended with exit code {code}, and no report")


def _judge_silence(
    reads: ClusterClient, intent: Intent, step: Step, pod: Pod | None, now: datetime
) -> Struck:
    """Judge a step whose helper has reported nothing, once no freeze can begin any more."""
    if intent.freeze and intent.freeze.frozen_at:  # seen by whoever has ended it since
        return Struck(StepState.KILLED, f"container {step.victim.container} was frozen")
    if not intent.owes_thaw:
        return Struck(StepState.UNCLEAR, "it was ended before its helper had reported a freeze")
    if now <= not_after(intent, step) + helper.MARGIN:
        return Struck(None)
    if pod is not None and pod.phase == Phase.PENDING:
        # The kubelet of a Ready pod is in touch, and would have reported that the helper runs.
        victim = reads.pod(step.victim.namespace, step.victim.name)
        if victim is not None and victim.ready:
            never = Struck(StepState.FAILED, "the helper pod did not start, and nothing was frozen")
            return helper.with_start_failure(reads, pod.namespace, intent, never)
    return Struck(StepState.UNCLEAR, "the helper did not report whether it froze the container")


def _evict_instead(reads: ClusterClient, intent: Intent, drawn: DrawnWorkload) -> Next:
    """The eviction of a pod that no helper could thaw, or why the policy may not do that either."""
    pod = next((pod for pod in drawn.pods if pod.uid == intent.victim.uid), None)
    if pod is None:
        return Next(why="its workload no longer has that pod")
    if pod.owner is None:
        return Next(why="nothing would bring the pod back")
    reasons = [
        reason
        for reason in (*drawn.shared(), *read_pod_reasons(reads, drawn, pod))
        if reason.code not in _CAUSED_BY_FREEZE
    ]
    reasons += job_reasons(drawn.workload, evicted=True)
    if intent.pdb is not BudgetMode.BYPASS:
        reasons += budget_reasons(pod, reads.budgets(pod.namespace))
    if reasons:
        return Next(why=reasons[0].text)
    return Next(pod_victim(pod), action=removal_action(intent.pdb))
