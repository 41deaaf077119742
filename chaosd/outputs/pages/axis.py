"""The time axis of a kill's picture."""

import math
from collections.abc import Iterable
from datetime import timedelta

from msgspec import Struct

from chaosd.duration import render
from chaosd.evidence.timeline.rows import Row, Shape

_STEPS = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600)
_MAX_STEPS = 6
"""More labels would not fit a phone."""
_BEYOND_DEADLINE = 1.2
"""Hours of waiting after the deadline would squeeze all the rest into one point."""
_BACKGROUND = (Shape.WATCHED, Shape.SOMETIME)


class Axis(Struct, frozen=True):
    """Seconds from 0 to ``end``, with a tick at each ``step``."""

    step: int
    end: int

    @classmethod
    def of(cls, rows: Iterable[Row]) -> Axis:
        """Choose an axis for these rows. Spans in which chaosd only watched may reach beyond it."""
        marks = [mark for row in rows for mark in row.marks]
        last = max((mark.end for mark in marks if mark.shape not in _BACKGROUND), default=0.0)
        limits = (mark.end * _BEYOND_DEADLINE for mark in marks if mark.shape is Shape.LIMIT)
        last = max(1.0, min([last, *limits]))
        hours = 3600 * math.ceil(last / _MAX_STEPS / 3600)
        step = next((step for step in _STEPS if last <= step * _MAX_STEPS), hours)
        return cls(step, step * math.ceil(last / step))

    @property
    def ticks(self) -> list[tuple[float, str]]:
        """The position of each tick, and its label."""
        return [(self.position(at), self._label(at)) for at in range(0, self.end + 1, self.step)]

    def position(self, seconds: float) -> float:
        """Where a time is, in percent. Times outside the axis are at its ends."""
        return round(100 * min(max(seconds, 0), self.end) / self.end, 2)

    def _label(self, seconds: int) -> str:
        if not seconds:
            return "0"
        return f"{seconds} s" if self.step < 60 else render(timedelta(seconds=seconds))
