"""Lays out the plot of services by status and week, as stacked bars. Positions are in percent."""

import math
from collections.abc import Sequence
from datetime import date

from msgspec import Struct

from chaosd.evidence.fleet.overview import PREDICATES, Counts, WeekCounts
from chaosd.evidence.fleet.progress import ServiceStatus

_MIN_SLOTS = 8
"""So that the first weeks don't get huge bars."""
_BAR_SHARE = 0.8
_WEEKS_PER_LABEL = 3
_MAX_TICKS = 4


class Segment(Struct, frozen=True):
    status: ServiceStatus
    top: float
    height: float


class Bar(Struct, frozen=True):
    monday: date
    counts: Counts
    left: float
    width: float
    segments: tuple[Segment, ...]
    has_label: bool


class Trend(Struct, frozen=True):
    """The plot of services by status, with a stacked bar for each week.

    ``ticks`` are positions from the top, with their values.
    """

    bars: tuple[Bar, ...]
    ticks: tuple[tuple[float, int], ...]
    legend: dict[ServiceStatus, str]


def plot_weeks(weeks: Sequence[WeekCounts]) -> Trend | None:
    """Lay out a stacked bar for each week; None if there is nothing to compare yet."""
    most = max((week.counts.total for week in weeks), default=0)
    if len(weeks) < 2 or not most:
        return None
    slot = 100 / max(len(weeks), _MIN_SLOTS)
    bars = tuple(
        Bar(
            monday=week.monday,
            counts=week.counts,
            left=round(slot * (index + (1 - _BAR_SHARE) / 2), 2),
            width=round(slot * _BAR_SHARE, 2),
            segments=_stack(week.counts, most),
            has_label=(len(weeks) - 1 - index) % _WEEKS_PER_LABEL == 0,
        )
        for index, week in enumerate(weeks)
    )
    values = range(0, most + 1, _tick_step(most))
    ticks = tuple((round(100 - 100 * value / most, 2), value) for value in values)
    used = [status for status in ServiceStatus if any(week.counts[status] for week in weeks)]
    return Trend(bars, ticks, {status: PREDICATES[status][1] for status in used})


def _stack(counts: Counts, most: int) -> tuple[Segment, ...]:
    segments = []
    top = 100.0
    for status in ServiceStatus:  # from the bottom of the bar to its top
        if height := 100 * counts[status] / most:
            top -= height
            segments.append(Segment(status, round(top, 2), round(height, 2)))
    return tuple(segments)


def _tick_step(most: int) -> int:
    power = int(10 ** max(0, math.floor(math.log10(most / _MAX_TICKS))))
    return next(power * factor for factor in (1, 2, 5, 10) if most <= power * factor * _MAX_TICKS)
