"""Find out whether the helper of a freeze or a cut has begun its fault."""

from contextlib import suppress
from datetime import datetime

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.k8s.pods import Phase, Pod
from chaosd.ledger.ledger import Intent, Step, StepState
from chaosd.ledger.verbs import verb
from chaosd.text import clipped
from chaosd.victims import helper
from chaosd.victims.pod.freeze_helpers import Exit, exit_code, is_second_refusal, report_of
from chaosd.victims.target import Struck
from chaosd.victims.timing import not_after

_STATE_BY_EXIT_CODE: dict[int, StepState] = {
    Exit.BAD_ARGUMENTS: StepState.FAILED,
    Exit.REFUSED: StepState.REFUSED,
    Exit.NO_CONTAINER: StepState.REFUSED,
    Exit.GAVE_UP: StepState.UNCLEAR,
}
_MAX_MESSAGE_LENGTH = 300


def fence_fault(
    reads: ClusterClient, intent: Intent, step: Step, now: datetime, effect: str
) -> Struck:
    """Judge the step. ``effect`` is its detail if the fault has begun. Raises CallFailed.

    ``failed`` and ``refused`` mean that it has not begun, and never will. After any other
    result its end has yet to be proven.
    """
    if intent.helper is None:
        return Struck(StepState.FAILED, "no helper pod was created: none is configured")
    pod = helper.read_helper(reads, intent)
    fenced = (pod and _judge_helper(pod)) or _judge_silence(reads, intent, step, pod, now)
    if pod is not None and fenced.state in (StepState.FAILED, StepState.REFUSED):
        with suppress(Forbidden):
            reads.remove_pod(pod.namespace, pod.name, pod.uid)
    return replace(fenced, detail=effect) if fenced.state is StepState.KILLED else fenced


def _judge_helper(pod: Pod) -> Struck | None:
    """Judge the step by its helper pod; None if that says nothing yet."""
    if rejection := helper.rejection(pod):
        return Struck(StepState.FAILED, rejection)
    code = exit_code(pod)
    if code is None:
        return Struck(StepState.KILLED, at=pod.ready_since) if pod.ready else None
    if is_second_refusal(pod):
        return Struck(StepState.UNCLEAR, "the helper ran twice, and its first report is lost")
    report = report_of(pod)
    if code in _STATE_BY_EXIT_CODE:
        return Struck(_STATE_BY_EXIT_CODE[code], clipped(report.message, _MAX_MESSAGE_LENGTH))
    if code == Exit.THAWED or report.stopped_at:
        return Struck(StepState.KILLED, at=report.stopped_at)
    return Struck(StepState.UNCLEAR, f"the helper ended with exit code {code}, and no report")


def _judge_silence(
    reads: ClusterClient, intent: Intent, step: Step, pod: Pod | None, now: datetime
) -> Struck:
    """Judge a step whose helper has reported nothing, once no fault can begin any more."""
    did = verb(intent.action).did
    if intent.fault and intent.fault.frozen_at:  # seen by whoever has ended it since
        return Struck(StepState.KILLED)
    if not intent.owes_thaw:
        return Struck(
            StepState.UNCLEAR, f"it was ended before its helper had reported a {intent.action}"
        )
    if now <= not_after(intent, step) + helper.MARGIN:
        return Struck(None)
    if pod is not None and pod.phase == Phase.PENDING:
        # The kubelet of a Ready pod is in touch, and would have reported that the helper runs.
        victim = reads.pod(step.victim.namespace, step.victim.name)
        if victim is not None and victim.uid == step.victim.uid and victim.ready:
            never = Struck(StepState.FAILED, f"the helper pod did not start, and nothing was {did}")
            return helper.with_start_failure(reads, pod.namespace, intent, never)
    return Struck(StepState.UNCLEAR, f"the helper did not report whether anything was {did}")
