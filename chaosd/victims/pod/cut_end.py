"""End a cut early, and find out when it is over.

The kernel ends it, so the end of the helper is a proof, however that came about. So is the time.
"""

from contextlib import suppress
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed, Forbidden
from chaosd.k8s.pods import Pod
from chaosd.ledger.action_state import Cut, Freeze, Thaw
from chaosd.ledger.ledger import Intent, StepState
from chaosd.text import local
from chaosd.victims import helper
from chaosd.victims.pod.freeze_helpers import has_run, report_of, with_start
from chaosd.victims.target import Undone
from chaosd.victims.timing import not_after

_TIMEOUT_MARGIN = timedelta(seconds=10)
"""How long after the end of the hold the rules count as timed out, even without a report."""
_DETAILS = {
    Thaw.HELD: "ended when its hold was over",
    Thaw.EARLY: "ended early",
    Thaw.UNSEEN: "must be over by now, and its helper did not report",
    Thaw.NOT_FROZEN: "did not begin",
}


def end_cut(
    reads: ClusterClient, intent: Intent, cut: Freeze, now: datetime, *, early: bool
) -> Undone:
    """Wait for the end of the intent's cut, or end it now if ``early``. Raises CallFailed.

    Once the ledger has the end, this removes the helper pod.
    """
    if not intent.owes_thaw:
        _delete(reads, helper.read_helper(reads, intent))
        return Undone(done=True, detail=cut.detail)
    if not intent.steps:
        return _ended(intent, cut, Thaw.NOT_FROZEN, now)
    is_over = now > _latest_end(intent, cut)
    may_wait = not early and _is_report_awaited(intent, now)
    try:
        pod = helper.read_helper(reads, intent)
    except CallFailed:
        if may_wait or not is_over:
            raise
        pod = None
    cut = with_start(intent, cut, pod, now)
    if pod and (has_run(pod) or helper.rejection(pod)):
        return _ended_with_helper(intent, cut, pod, now)
    ends_at = cut.frozen_at + timedelta(seconds=intent.hold) if cut.frozen_at else cut.due_at
    if is_over and may_wait and pod:
        return Undone(done=False, detail="the cut is over; waiting for its helper's report")
    if is_over:
        return _ended(intent, cut, Thaw.UNSEEN, min(now, ends_at))
    # A deleted pod stays until its kubelet has stopped it. Its request may still be on the way.
    last_start = not_after(intent, intent.steps[0]) + helper.MARGIN_ONCE_DELETED
    is_gone = pod is None and cut.ending_at and (cut.frozen_at or now > last_start)
    if is_gone and is_kubelet_in_touch(reads, intent):
        return _ended(intent, cut, Thaw.EARLY, min(now, ends_at))
    # Whoever else removed a helper at work may have done so by force, while its node is away.
    is_out_of_reach = pod is None and cut.frozen_at is not None
    must_end = early or cut.ending_at or (pod and pod.deleting) or _is_leaving(reads, intent)
    if is_out_of_reach or not must_end:
        return Undone(done=False, detail=f"cut off until {local(ends_at, 'UTC')}")
    _delete(reads, pod)
    waiting = f"waiting for the helper on node {intent.victim.node} to end"
    return Undone(False, waiting, replace(cut, ending_at=cut.ending_at or now))


def _latest_end(intent: Intent, cut: Freeze) -> datetime:
    """By when the rules have timed out. It relies neither on the node's clock nor on the policy."""
    step = intent.steps[0]
    latest = cut.due_at + helper.MARGIN
    if step.state is StepState.KILLED and step.settled_at:
        hold = cut.due_at - not_after(intent, step)
        return min(latest, step.settled_at + hold + _TIMEOUT_MARGIN)
    return latest


def _is_report_awaited(intent: Intent, now: datetime) -> bool:
    """A cut can't pass without its report. While the pod may come back, it is locked anyway."""
    cut = intent.cut
    if cut is None or cut.frozen_at is None or cut.ending_at:
        return False
    return (now - cut.frozen_at).total_seconds() < intent.hold + cut.tolerance


def is_kubelet_in_touch(reads: ClusterClient, intent: Intent) -> bool:
    """Otherwise a helper that is gone was removed by force, and still runs."""
    with suppress(Forbidden):  # in namespaced mode, only the pod can tell
        node = reads.node(intent.victim.node or "")
        return node is not None and node.ready
    pod = reads.pod(intent.victim.namespace, intent.victim.name)
    return pod is not None and pod.uid == intent.victim.uid and pod.ready


def _is_leaving(reads: ClusterClient, intent: Intent) -> bool:
    """Whether the victim is being deleted. It may need its dependency to shut down."""
    with suppress(CallFailed):
        pod = reads.pod(intent.victim.namespace, intent.victim.name)
        return pod is None or pod.uid != intent.victim.uid or pod.deleting
    return False


def _delete(reads: ClusterClient, pod: Pod | None) -> None:
    if pod is not None and not pod.deleting:
        reads.remove_pod(pod.namespace, pod.name, pod.uid)


def _ended_with_helper(intent: Intent, cut: Freeze, pod: Pod, now: datetime) -> Undone:
    report = report_of(pod)
    if isinstance(cut, Cut):
        cut = replace(cut, packets=report.packets)
    if cut.frozen_at:
        held = intent.hold if report.held_seconds is None else report.held_seconds
        now = min(now, cut.frozen_at + timedelta(seconds=held))
    if report.ended_by == "hold":
        return _ended(intent, cut, Thaw.HELD, now)
    return _ended(intent, replace(cut, detail=cut.detail or "its helper ended"), Thaw.EARLY, now)


def _ended(intent: Intent, cut: Freeze, how: Thaw, at: datetime) -> Undone:
    detail = f"the cut of {intent.victim} {_DETAILS[how]}"
    if cut.detail and how is not Thaw.HELD:  # why it was called off
        detail += f" ({cut.detail})"
    return Undone(True, detail, replace(cut, thawed_at=at, thaw=how, detail=detail))
