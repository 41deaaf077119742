"""Builds the timeline rows of a cut, to show whether the pod came back once its dependency did.

A *cut* blocks one pod's traffic to a dependency, such as its database, for a while. The pod may
fail meanwhile, but must work again soon afterwards. :func:`cut_entries` turns the kill's stored
times into rows for its web page. For example: "Failed or hung test requests" from 1 s to 31 s, "Cut
ended" at about 30 s, and "Pod recovered" by 32 s.

What wasn't measured becomes an ``Unmeasured`` entry with the reason. Times are seconds since the
kill began.
"""

from collections.abc import Iterator

from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import (
    Entry,
    Mark,
    Row,
    Shape,
    Tone,
    Unmeasured,
    by_time,
    failing_time,
    mark_moment,
    seen_row,
    time_span,
    whole_seconds,
)
from chaosd.history.records import Kill
from chaosd.ledger.cut_shown import CutOff, CutPod
from chaosd.ledger.shown import Served, ServiceCheck
from chaosd.text import as_sentence, several


def cut_entries(context: TimelineContext, cut: CutOff, check: ServiceCheck) -> Iterator[Entry]:
    """Yield what the pod did, when the cut ended, and when the pod worked again.

    ``check`` has already judged whether the pod recovered in time.
    """
    kill = context.kill
    pod = kill.shown.cut_pod
    if pod is None:
        yield Unmeasured("what the pod did", context.why_unsampled())
    else:
        yield _build_requests_entry(kill, pod)
        if pod.unready:
            marks = (Mark(Shape.WAITING, *pod.unready),)
            yield Row("unready", "Not Ready", time_span(*pod.unready), marks)
        else:
            yield Row("unready", "Not Ready", "never")
        if pod.restarted_at is not None:
            yield seen_row("restarted", "Restarted", pod.restarted_at, Tone.OPEN)
    ended = kill.times.undone if kill.times else None
    # The recovery counts from the end of the cut, so it can't be drawn either.
    if ended is None:
        yield Unmeasured("the end of the cut", "it has not been recorded")
        return
    note = None if cut.packets is None else f"It dropped {several(cut.packets, 'packet')}."
    marks = (Mark(Shape.SIGNAL, ended, ended),)
    yield Row("cutEnded", "Cut ended", f"about {whole_seconds(ended)}", marks, note=note)
    if pod is not None:
        yield _build_recovery_entry(check, pod, ended)


def _build_requests_entry(kill: Kill, pod: CutPod) -> Entry:
    """Show when chaosd's test requests to the pod failed or hung."""
    moments = kill.shown.moments.get(kill.workload)
    if not pod.requests:
        return Unmeasured("requests", "no path from chaosd.io/check-path was requested")
    bursts = moments.failures if moments else ()
    marks = [Mark(Shape.FAILING, burst.first, burst.last) for burst in bursts]
    when = failing_time(marks, has_failures=bool(pod.failed_fast or pod.hung) or not moments)
    if moments and moments.tried is not None:
        marks.insert(0, Mark(Shape.WATCHED, 0.0, moments.tried))
    # Requests may fail during a cut, so this row is never red. But they shouldn't hang.
    tone = Tone.OPEN if pod.hung else Tone.NEUTRAL
    note = as_sentence(describe_requests(pod))
    return Row("requests", "Failed or hung test requests", when, tuple(marks), tone, note)


def _build_recovery_entry(check: ServiceCheck, pod: CutPod, cut_ended: float) -> Entry:
    """Show when the pod worked again, or else the deadline (``well_by``) that it missed."""
    if check.served is Served.NO:
        limit = (Mark(Shape.LIMIT, pod.well_by, pod.well_by),)
        when = f"not {by_time(pod.well_by)}"
        return Row("well", "Pod recovered", when, limit, Tone.BAD, as_sentence(check.why))
    if check.served is not Served.YES:
        return Unmeasured("whether it recovers from a cut", check.why)
    if pod.well_after is None:
        return Unmeasured("how soon it recovered", "chaosd could not read the pod for a while")
    at = cut_ended + pod.well_after
    note = f"That is {in_seconds(pod.well_after)} after the cut ended."
    return Row("well", "Pod recovered", by_time(at), mark_moment(at), Tone.GOOD, note)


def describe_requests(pod: CutPod) -> str:
    """Say what became of the requests during a cut.

    For example: "during the cut, 19 of 20 test requests failed quickly and none hung".
    """
    requests = several(pod.requests, "test request")
    if pod.failed_fast:
        hung = f"{pod.hung:,}" if pod.hung else "none"
        return f"during the cut, {pod.failed_fast:,} of {requests} failed quickly and {hung} hung"
    if pod.hung:
        return f"during the cut, {pod.hung:,} of {requests} hung"
    return f"during the cut, none of {requests} failed or hung"
