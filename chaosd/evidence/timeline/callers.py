"""Draws one row of a freeze's timeline for each real caller, to show who stayed on the frozen pod.

For example, "Caller checkout, 3 s to 45 s" is red, because it stayed beyond the limit.
"""

from collections.abc import Iterator

from chaosd.evidence.caller_figures import describe_caller, name_caller
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Mark, Row, Shape, Tone, whole_seconds
from chaosd.ledger.callers import Caller, RealCallers
from chaosd.text import as_sentence


def caller_rows(context: TimelineContext, workload: str, record: RealCallers) -> Iterator[Row]:
    """Yield from when to when each caller had a request unread at the frozen pod."""
    frozen_at = context.hit or 0.0
    thawed_at = context.kill.times.undone if context.kill.times else None
    for caller in record.seen:
        start = frozen_at + caller.first
        end = frozen_at + (caller.closed or caller.last)
        if thawed_at is not None:
            end = max(start, thawed_at if caller.closed is None else min(end, thawed_at))
        yield Row(
            "caller",
            f"Caller {name_caller(caller, workload)}" if caller.workload else "Unknown caller",
            f"{whole_seconds(start)} to {whole_seconds(end)}",
            (Mark(Shape.WAITING, start, end),),
            _tone_of(caller, record, context.failure_tone(workload)),
            as_sentence(describe_caller(caller, workload, in_full=True)),
        )


def _tone_of(caller: Caller, record: RealCallers, of_failure: Tone) -> Tone:
    if record.were_freed or not caller.shows_harm(record.limit):
        return Tone.GOOD if caller.has_let_go else Tone.NEUTRAL
    return of_failure if caller.is_at_fault else Tone.OPEN
