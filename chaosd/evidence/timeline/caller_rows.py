"""Builds a timeline row for each real client of a frozen pod, to show who stayed on it.

A *freeze* suspends a pod, as if it hung. chaosd reads the pod's sockets meanwhile, and stores which
workloads (*callers*) sent to it, and when they disconnected. The kill's web page draws each row as
a bar. For example, "Caller checkout, 3 s to 45 s" is red, because ``checkout`` was still sending
after the freeze's limit.
"""

from collections.abc import Iterator

from chaosd.evidence.caller_figures import describe_caller, name_caller
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Mark, Row, Shape, Tone, whole_seconds
from chaosd.ledger.callers import RealCallers
from chaosd.text import as_sentence


def caller_rows(context: TimelineContext, workload: str, record: RealCallers) -> Iterator[Row]:
    """Yield from when to when each caller had a request unread at ``workload``'s frozen pod."""
    frozen_at = context.hit_at or 0.0
    thawed_at = context.kill.times.undone if context.kill.times else None
    for caller in record.seen:
        # A caller's times count from the freeze, and the timeline's from the start of the kill.
        start = frozen_at + caller.first
        end = frozen_at + (caller.closed or caller.last)
        # The wait ends with the freeze at the latest. A caller that never closed waited until then.
        if thawed_at is not None:
            end = thawed_at if caller.closed is None else min(end, thawed_at)
            end = max(start, end)
        # Nobody stayed if the container ended by the limit, which frees all callers.
        if record.were_freed or not caller.shows_harm(record.limit):
            tone = Tone.GOOD if caller.has_let_go else Tone.NEUTRAL
        else:
            # A harmed caller that can't fail the kill, as without an opt-in, only needs attention.
            tone = context.failure_tone(workload) if caller.is_at_fault else Tone.OPEN
        label = f"Caller {name_caller(caller, workload)}" if caller.workload else "Unknown caller"
        when = f"{whole_seconds(start)} to {whole_seconds(end)}"
        note = as_sentence(describe_caller(caller, workload, in_full=True))
        yield Row("caller", label, when, (Mark(Shape.WAITING, start, end),), tone, note)
