"""The parts of a kill's timeline, kept apart from HTML so that each check can add its own rows.

The timeline on a kill's web page is a list of entries. A :class:`Row` is something that chaosd saw.
For example, it has the label "Failed test requests", the time "2 s to 11 s", and a :class:`Mark`
that the page draws as a red bar. An :class:`Unmeasured` stands for what chaosd didn't see, so that
a gap can't be taken for a pass.

Times are seconds since the kill began. The functions at the end word each time only as exactly as
it was measured.
"""

import math
from collections.abc import Sequence
from datetime import timedelta
from enum import StrEnum

from msgspec import Struct

from chaosd.duration import render


class Tone(StrEnum):
    """Whether something went well, which decides the color of its row."""

    GOOD = "good"
    BAD = "bad"
    OPEN = "open"
    """Something is not over, or needs attention without having failed."""
    NEUTRAL = "none"


class Shape(StrEnum):
    """What a mark says about the time from its ``start`` to its ``end``."""

    SIGNAL = "signal"
    """chaosd did something, by ``end``."""
    POINT = "point"
    """Something was seen at ``end``."""
    FAILING = "failing"
    """Requests failed, or nothing served."""
    WAITING = "waiting"
    """The workload had not recovered, or a caller had a request unread."""
    WATCHED = "watched"
    """chaosd sent test requests or connections, so it would have seen a failure."""
    SOMETIME = "sometime"
    """Something happened at an unknown time in between."""
    LIMIT = "limit"
    """A deadline or another limit ran out."""


class Mark(Struct, frozen=True):
    """A moment or a span, in seconds since the kill began."""

    shape: Shape
    start: float
    end: float


class Row(Struct, frozen=True):
    """One thing that was seen. ``code`` is for programs, and ``when`` has the time in words."""

    code: str
    label: str
    when: str
    marks: tuple[Mark, ...] = ()
    tone: Tone = Tone.NEUTRAL
    note: str | None = None


class Unmeasured(Struct, frozen=True):
    """Something that the timeline can't show, and why."""

    what: str
    why: str


type Entry = Row | Unmeasured


def whole_seconds(seconds: float) -> str:
    """Format a time that is known to a second at best."""
    return f"{seconds:.0f} s" if seconds < 120 else render(timedelta(seconds=round(seconds)))


def sampled_time(seconds: float) -> str:
    """Format the time of a test request or read. Those are ten a second at first, then rarer."""
    return f"{seconds:.1f} s" if seconds < 60 else whole_seconds(seconds)


def by_time(seconds: float) -> str:
    """Format the time by which something had happened, as in "by 1.5 s"."""
    # Where only whole seconds are shown, round up, so that "by" stays true.
    return f"by {sampled_time(seconds if seconds < 60 else math.ceil(seconds))}"


def time_span(start: float, end: float) -> str:
    """Format a span as "2.0 s to 11.0 s", or as "at 2.0 s" if both ends read the same."""
    first = sampled_time(start)
    last = sampled_time(end)
    return f"at {first}" if first == last else f"{first} to {last}"


def failing_time(marks: Sequence[Mark], *, has_failures: bool) -> str:
    """Say when requests failed. A check may have counted failures without keeping their times."""
    if marks:
        return time_span(max(0.0, marks[0].start), max(0.0, marks[-1].end))
    return "no time recorded" if has_failures else "none seen"


def mark_moment(seconds: float) -> tuple[Mark, ...]:
    """Return the marks of a row for something that was seen at one moment."""
    return (Mark(Shape.POINT, seconds, seconds),)


def seen_row(code: str, label: str, seconds: float, tone: Tone = Tone.NEUTRAL) -> Row:
    """Build the row for something that was first seen at ``seconds``, and so happened by then."""
    return Row(code, label, by_time(seconds), mark_moment(seconds), tone)
