"""The parts of a kill's timeline, kept apart from HTML so that each check can add its own rows.

For example, a row has the label "Failed test requests", the time "2 s to 11 s", and a mark that the
page draws as a red bar. Each time is worded only as exactly as it was measured.
"""

import math
from datetime import timedelta
from enum import StrEnum

from msgspec import Struct

from chaosd.duration import render


class Tone(StrEnum):
    """Whether something went well."""

    GOOD = "good"
    BAD = "bad"
    OPEN = "open"
    """It is not over, or it needs attention without having failed."""
    NEUTRAL = "none"


class Shape(StrEnum):
    """What a mark says about the time from its ``start`` to its ``end``."""

    SIGNAL = "signal"
    """chaosd did something, by ``end``."""
    POINT = "point"
    """Something was seen at ``end``."""
    FAILING = "failing"
    WAITING = "waiting"
    """The workload had not recovered, or a caller had a request unread."""
    WATCHED = "watched"
    """chaosd tried the Service."""
    SOMETIME = "sometime"
    """Something happened at an unknown time in between."""
    LIMIT = "limit"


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
    """Format the time of a sample. They are ten a second at first, and rarer later."""
    return f"{seconds:.1f} s" if seconds < 60 else whole_seconds(seconds)


def by_time(seconds: float) -> str:
    """Format the time at which something was seen to have happened."""
    return f"by {sampled_time(seconds if seconds < 60 else math.ceil(seconds))}"


def time_span(start: float, end: float) -> str:
    first = sampled_time(start)
    last = sampled_time(end)
    return f"at {first}" if first == last else f"{first} to {last}"


def point(seconds: float) -> tuple[Mark, ...]:
    return (Mark(Shape.POINT, seconds, seconds),)


def seen_row(code: str, label: str, seconds: float, tone: Tone = Tone.NEUTRAL) -> Row:
    return Row(code, label, by_time(seconds), point(seconds), tone)
