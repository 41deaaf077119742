"""The calendar page's data: for each day, its open time and its past and planned kills."""

from calendar import Calendar
from collections import Counter
from collections.abc import Iterable, Sequence
from datetime import UTC, date, datetime, time, timedelta
from enum import StrEnum
from zoneinfo import ZoneInfo

from msgspec import Struct

from chaosd.config.model import Policy
from chaosd.history.days import Days
from chaosd.kill.forecast import PlannedKill
from chaosd.outputs.pages.blackouts import blackouts_by_day
from chaosd.schedule.windows import merge, open_intervals
from chaosd.text import several

MONTHS = 12
_DAY = timedelta(days=1)
_HOUR = timedelta(hours=1)
_MINUTE = timedelta(minutes=1)


class Openness(StrEnum):
    """For how much of a day windows are open."""

    CLOSED = "closed"
    SHORT = "short"
    """Less than 8 hours."""
    LONG = "long"
    ALL_DAY = "all-day"


class Day(Struct, frozen=True):
    """One day. With ``incomplete`` records it may have had more ``kills``."""

    day: date
    open_for: timedelta
    openness: Openness
    kills: int
    incomplete: bool
    planned: int
    planned_dry_runs: int
    blackouts: tuple[str, ...] = ()
    """The name and the hours of each."""

    def describe(self, today: date) -> str:
        """Describe the day in words."""
        # Rounded down: a day with a short blackout isn't open for 24 h.
        hours = f"open {self.open_for * 10 // _HOUR / 10:g} h"
        if self.open_for < _HOUR:
            hours = f"open {self.open_for / _MINUTE:.0f} min"
        windows = {Openness.CLOSED: "closed", Openness.ALL_DAY: "open all day"}
        parts = [windows.get(self.openness, hours)]
        parts += self.blackouts
        if self.incomplete:
            at_least = f"at least {several(self.kills, 'kill')}"
            parts.append(at_least if self.kills else "kills not known")
        elif self.day <= today:
            parts.append(several(self.kills, "kill") if self.kills else "no kills")
        if self.planned:
            parts.append(f"{several(self.planned, 'kill')} planned")
        if self.planned_dry_runs:
            parts.append(f"{several(self.planned_dry_runs, 'dry run')} planned")
        return ", ".join(parts)


class Month(Struct, frozen=True):
    """A month in weeks that begin on Monday; None stands for a day of another month."""

    first: date
    weeks: tuple[tuple[Day | None, ...], ...]


def add_months(day: date, count: int) -> date:
    """The first day of the month that is ``count`` months after that of ``day``."""
    year, month = divmod(day.year * MONTHS + day.month - 1 + count, MONTHS)
    return date(year, month + 1, 1)


def twelve_months(
    first: date,
    policies: Sequence[Policy],
    counted: Days | None,
    planned: Iterable[PlannedKill],
    now: datetime,
    zone: str,
) -> list[Month]:
    """Build twelve months, starting at ``first``.

    A day is open while the windows of any of the ``policies`` are. ``counted`` is None if the
    history could not be read.
    """
    local = ZoneInfo(zone)
    today = now.astimezone(local).date()
    open_time = _open_time(policies, first, add_months(first, MONTHS), local)
    blackouts = blackouts_by_day(policies, first, add_months(first, MONTHS), local)
    kills = {day.day: day.kills for day in counted.days} if counted else {}
    planned_counts = Counter((kill.at.astimezone(local).date(), kill.dry_run) for kill in planned)

    def make_day(day: date) -> Day:
        open_for = open_time.get(day, timedelta(0))
        is_incomplete = counted is None or any(span.has(day) for span in counted.incomplete)
        return Day(
            day=day,
            open_for=open_for,
            openness=_openness(open_for, _midnight(day + _DAY, local) - _midnight(day, local)),
            kills=kills.get(day, 0),
            incomplete=is_incomplete and day <= today,
            planned=planned_counts[day, False],
            planned_dry_runs=planned_counts[day, True],
            blackouts=blackouts.get(day, ()),
        )

    def make_month(start: date) -> Month:
        weeks = tuple(
            tuple(make_day(day) if day.month == start.month else None for day in week)
            for week in Calendar().monthdatescalendar(start.year, start.month)
        )
        return Month(start, weeks)

    return [make_month(add_months(first, count)) for count in range(MONTHS)]


def _openness(open_for: timedelta, length: timedelta) -> Openness:
    if not open_for:
        return Openness.CLOSED
    if open_for >= length:
        return Openness.ALL_DAY
    return Openness.SHORT if open_for < 8 * _HOUR else Openness.LONG


def _open_time(
    policies: Iterable[Policy], first: date, end: date, zone: ZoneInfo
) -> dict[date, timedelta]:
    """Sum the open time of each day from ``first`` to the day before ``end``."""
    intervals = merge(
        interval
        for windows in {policy.windows for policy in policies}
        for interval in open_intervals(windows, _midnight(first, zone), _midnight(end, zone))
    )
    open_time: dict[date, timedelta] = {}
    for opens, closes in intervals:
        day = opens.astimezone(zone).date()
        while (begins := _midnight(day, zone)) < closes:
            overlap = min(closes, _midnight(day + _DAY, zone)) - max(opens, begins)
            open_time[day] = open_time.get(day, timedelta(0)) + overlap
            day += _DAY
    return open_time


def _midnight(day: date, zone: ZoneInfo) -> datetime:
    return datetime.combine(day, time(), zone).astimezone(UTC)
