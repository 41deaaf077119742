"""Windows: when kills are allowed, in local wall-clock time.

An instant is *strikeable* if the windows stay open from then until the policy's deadline, so that a
kill may start.
"""

import re
import warnings
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from functools import lru_cache
from zoneinfo import ZoneInfo

from msgspec import Struct
lazy import holidays  # slow to import, and few configurations need it
lazy from holidays.registry import EntityLoader

from chaosd.schedule.month import MonthDays
from chaosd.schedule.period import EACH_YEAR, Period
from chaosd.schedule.week import (
    DASH,
    check_hours,
    parse_clock,
    parse_days,
    render_clock,
    render_days,
)
from chaosd.schedule.zones import parse_zone

# Instants outside of this range are refused, so that sums with days and durations never overflow.
EARLIEST = datetime(1900, 1, 1, tzinfo=UTC)
LATEST = datetime(9900, 1, 1, tzinfo=UTC)

_SECOND = timedelta(seconds=1)

_DAY = timedelta(days=1)
HORIZON = timedelta(days=2 * 366)
"""How far ahead to search for changes. It covers every day of the year at least once."""

NATIONAL = "none"
"""The `subdivision` that stands for the national holidays alone."""

_FIRST_STRIDE = timedelta(days=4)
_MAX_STRIDE = timedelta(days=64)
_MOMENT = timedelta(microseconds=1)
_WEEK = timedelta(weeks=1)
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MONDAY = datetime(2024, 1, 1, tzinfo=UTC)  # any Monday: in UTC all weeks are the same


def utc(value: datetime) -> datetime:
    """Convert an aware time to UTC. Raises ValueError if it has no zone, or lies outside the years
    1900 to 9899."""
    if value.utcoffset() is None:
        raise ValueError(
            f"{value.isoformat()} has no time zone: write {value.isoformat()}Z for UTC"
        )
    if not EARLIEST <= value < LATEST:
        raise ValueError(f"{value.isoformat()} is out of range: write a year from 1900 to 9899")
    return value.astimezone(UTC)


def instant(local: datetime, zone: ZoneInfo, *, earlier: bool) -> datetime:
    """Find the instant (UTC) of the wall-clock time `local`, in `zone` unless it has an offset.

    A time that the clock skips is taken at the first instant after the skip. Of a time that comes
    twice, `earlier` takes the first, else the second.
    """
    if local.tzinfo:
        return local.astimezone(UTC)
    first = local.replace(tzinfo=zone, fold=0).astimezone(UTC)
    second = local.replace(tzinfo=zone, fold=1).astimezone(UTC)
    if first <= second:
        return first if earlier else second
    # In a skipped hour (PEP 495) fold 0 counts with the offset from before the change and so lands
    # at or after it, fold 1 the other way round: the change is the first instant in (second, first]
    # with the new offset.
    before = second.astimezone(zone).utcoffset()
    skipped = range((first - second) // _SECOND)
    return second + _SECOND * bisect_left(
        skipped, True, key=lambda s: (second + s * _SECOND).astimezone(zone).utcoffset() != before
    )


@lru_cache(maxsize=64)
def holidays_in(country: str, subdivision: str | None, year: int) -> Mapping[date, str]:
    """Name the public holidays of a country (ISO 3166-1) or subdivision (ISO 3166-2) in a year.

    Without a subdivision, these are the national ones and those that at least half of the regions
    keep. Those of any region would be 53 weekdays in the US. Raises ValueError as `check_holidays`.
    """

    def read(region: str | None) -> dict[date, str]:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # old names of regions still work
            # Without a language, names follow the environment and the version of Python.
            days = holidays.country_holidays(country, subdiv=region, years=year, language="en_US")
        return {day: name for day, name in days.items() if day.year == year}

    check_holidays(country, subdivision)
    if subdivision is not None:
        return read(None if subdivision == NATIONAL else subdivision)
    regions = [read(region) for region in getattr(holidays, country).subdivisions]
    names: defaultdict[date, list[str]] = defaultdict(list)
    for region in regions:
        for day, name in region.items():
            names[day].append(name)
    common = (day for day in names if 2 * len(names[day]) >= len(regions))
    return {day: max(names[day], key=names[day].count) for day in common} | read(None)


@lru_cache(maxsize=64)
def check_holidays(country: str, subdivision: str | None) -> None:
    """Check that the holidays of a country, and of its subdivision if one is given, are known.
    Raises ValueError if not, with what to write."""
    # Not `list_supported_countries`, which imports all 250 of them.
    if country not in EntityLoader.get_country_codes(include_aliases=True):
        # No guess: a similar code is another country. GER is not GE.
        advice = "a two-letter code such as DE, FR or US"
        raise ValueError(f"unknown country {country[:32]!r}: write {advice}")
    known = getattr(holidays, country).subdivisions
    if subdivision is not None and subdivision not in (NATIONAL, *known):
        choices = f"one of {', '.join(known)}, or {NATIONAL} for the national holidays alone"
        raise ValueError(
            f"{country} has no subdivision {subdivision[:32]!r}: "
            + (f"write {choices}" if known else "leave subdivision out")
        )


Interval = tuple[datetime, datetime]


def merge(intervals: Iterable[Interval]) -> list[Interval]:
    """Sort, drop what is empty, and join what overlaps or touches."""
    merged: list[Interval] = []
    for start, end in sorted(interval for interval in intervals if interval[0] < interval[1]):
        if merged and start <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(merged[-1][1], end))
        else:
            merged.append((start, end))
    return merged


def intersect(left: Sequence[Interval], right: Sequence[Interval]) -> list[Interval]:
    """Keep what lies in both of two merged lists."""
    common: list[Interval] = []
    i = 0
    j = 0
    while i < len(left) and j < len(right):
        start = max(left[i][0], right[j][0])
        end = min(left[i][1], right[j][1])
        if start < end:
            common.append((start, end))
        if left[i][1] <= right[j][1]:
            i += 1
        else:
            j += 1
    return common


def subtract(left: Sequence[Interval], right: Sequence[Interval]) -> list[Interval]:
    """Keep what lies in the merged list `left` and not in the merged list `right`."""
    if not left:
        return []
    first = left[0][0]
    last = left[-1][1]
    starts = [first, *(end for _, end in right)]
    ends = [*(start for start, _ in right), last]
    return intersect(left, [gap for gap in zip(starts, ends, strict=True) if gap[0] < gap[1]])


@dataclass(frozen=True, slots=True)
class Weekly:
    """The same hours on some days of every week.

    A window that wraps belongs to the day it starts on.
    """

    days: frozenset[int]  # 0 is Monday
    start: int  # seconds after local midnight, below 86400
    end: int  # the same, up to 86400; at or before `start` it lies on the next day
    name: str = ""


@dataclass(frozen=True, slots=True)
class Monthly:
    """The same hours on some days of every month. The hours are like those of `Weekly`."""

    days: MonthDays
    start: int = 0
    end: int = 86_400
    name: str = ""


@dataclass(frozen=True, slots=True)
class Dates:
    """Local days from `first` to `last`, both included; both in `EACH_YEAR` for every year's.

    Those of every year may run over New Year.
    """

    first: date
    last: date
    name: str = ""


@dataclass(frozen=True, slots=True)
class Holidays:
    """The public holidays of a country (ISO 3166-1 code) or of one of its subdivisions.

    Without a subdivision, it denies those of most regions too, but allows only the national ones.
    """

    country: str
    subdivision: str | None = None
    name: str = ""


@dataclass(frozen=True, slots=True)
class Always:
    """All the time."""

    name: str = ""


Rule = Weekly | Monthly | Dates | Period | Holidays | Always


def describe(rule: Rule, zone: str, day: date | None = None) -> str:
    """Put a rule in words, such as ``'office' (Mon-Fri 09:00-17:00 Europe/Berlin)``, with the
    holiday that is on a `day`."""
    text = _describe_rule(rule, zone)
    text = f"{rule.name!r} ({text})" if rule.name else text
    if day and isinstance(rule, Holidays):
        name = holidays_in(rule.country, rule.subdivision, day.year).get(day)
        return f"{text}: {name}" if name else text
    return text


def _describe_rule(rule: Rule, zone: str) -> str:
    match rule:
        case Weekly():
            hours = f"{render_clock(rule.start)}-{render_clock(rule.end)}"
            return f"{render_days(rule.days)} {hours} {zone}"
        case Monthly(start=0, end=86_400):
            return f"{rule.days.text} of each month, days in {zone}"
        case Monthly():
            hours = f"{render_clock(rule.start)}-{render_clock(rule.end)}"
            return f"{rule.days.text} of each month, {hours} {zone}"
        case Dates() if rule.first.year == EACH_YEAR:
            to = f" to {rule.last:%m-%d}" if rule.last != rule.first else ""
            return f"{rule.first:%m-%d}{to} {zone} each year"
        case Dates():
            to = f" to {rule.last}" if rule.last != rule.first else ""
            return f"{rule.first}{to} {zone}"
        case Period():
            return rule.describe(zone)
        case Holidays():
            if rule.subdivision == NATIONAL:
                return f"national holidays {rule.country}, days in {zone}"
            place = " ".join(filter(None, (rule.country, rule.subdivision)))
            return f"holidays {place}, days in {zone}"
        case Always():
            return "always"


def holding(
    rule: Rule, zone: ZoneInfo, after: datetime, until: datetime, *, wide: bool
) -> list[Interval]:
    """List when `rule` holds: merged intervals that cover what it has of [after, until), and more.

    Where the clock shows a boundary twice, or holidays have no region, `wide` reads the rule so
    that it holds longer (a denial), else shorter (an allowance).
    """
    if isinstance(rule, Always):
        return [(after, until)]
    if isinstance(rule, Holidays) and rule.subdivision is None and not wide:
        rule = Holidays(rule.country, NATIONAL)
    # What starts up to two days before can reach in: a wrap, and a day that a zone skipped.
    first = after.astimezone(zone).date() - 2 * _DAY
    last = until.astimezone(zone).date() + _DAY
    # Neighbours are joined while still in local time, so that no seam between them opens or closes
    # on the night that the clock shows their common boundary twice.
    return merge(
        (instant(start, zone, earlier=wide), instant(end, zone, earlier=not wide))
        for start, end in merge(_local_intervals(rule, first, last))
    )


def _local_intervals(
    rule: Weekly | Monthly | Dates | Period | Holidays, first: date, last: date
) -> Iterator[Interval]:
    """Yield the local intervals of the days from `first` to `last`, as they are written."""
    if isinstance(rule, Period):
        yield from rule.intervals(first.year, last.year)
        return
    start, end = (rule.start, rule.end) if isinstance(rule, Weekly | Monthly) else (0, 86_400)
    if isinstance(rule, Dates) and rule.first.year != EACH_YEAR:
        first = max(first, rule.first)
        last = min(last, rule.last)
    length = timedelta(seconds=end - start if end > start else end - start + 86_400)
    for number in range((last - first).days + 1):
        day = first + number * _DAY
        if _holds_on(rule, day):
            begin = datetime.combine(day, time()) + timedelta(seconds=start)
            yield begin, begin + length


def _holds_on(rule: Weekly | Monthly | Dates | Holidays, day: date) -> bool:
    """Whether a window of `rule` begins on a local day."""
    if isinstance(rule, Weekly):
        return day.weekday() in rule.days
    if isinstance(rule, Monthly):
        return day in rule.days
    if isinstance(rule, Holidays):
        return day in holidays_in(rule.country, rule.subdivision, day.year)
    if rule.first.year == EACH_YEAR:
        day = day.replace(year=EACH_YEAR)
        if rule.first > rule.last:  # over New Year
            return day >= rule.first or day <= rule.last
    return rule.first <= day <= rule.last


# For a text with single spaces. Nothing is given back once it is taken, so the time is linear.
_TIME = "[0-9:]++(?: ?[ap]m)?+"
_SHORT_FORM = re.compile(
    rf"(?P<days>[^0-9]++(?<= ))?(?P<start>{_TIME}) ?(?:{DASH}|to) ?(?P<end>{_TIME})", re.IGNORECASE
)
SHORT_EXAMPLE = "Mon-Thu 10:00-15:00 Europe/Lisbon"


def parse_windows(text: str, zone: str) -> Windows:
    """Read allow windows in one line, such as ``Mon-Thu 10:00-15:00; Fri 10:00-12:00``.

    A time zone may stand at the end; else it is `zone`. Without days it is every day.
    Raises ValueError with what to write instead.
    """
    text = " ".join(text.split())
    rules, _, last = text.rpartition(" ")
    if rules and last[0].isalpha() and last.lower() not in ("am", "pm"):
        zone = parse_zone(last)
    else:
        rules = text
    allowed: list[Rule] = []
    for part in rules.split(";"):
        match = _SHORT_FORM.fullmatch(part.strip())
        if match is None:
            shown = part.strip()[:60]
            raise ValueError(f"{shown!r} is not a window: write one like {SHORT_EXAMPLE}")
        days = parse_days(match["days"] or "Mon-Sun")
        start = parse_clock(match["start"])
        end = parse_clock(match["end"], end=True)
        check_hours(match["start"], match["end"])
        if start == end:
            advice = "write 00:00-24:00 for whole days"
            raise ValueError(f"{match['start']}-{match['end']} ends when it begins: {advice}")
        allowed.append(Weekly(days, start, end))
    return Windows(zone, (tuple(dict.fromkeys(allowed)),))


@dataclass(frozen=True, slots=True)
class Windows:
    """Allow layers and denials: open is what lies in every layer and in no denial.

    A time lies in a layer when any of its rules holds it. No layers: always open. Boundaries are
    local times in `zone`. One that the clock skips is taken at the first instant after the skip;
    one that comes twice is read so that less time is open.
    """

    zone: str  # IANA
    allow: tuple[tuple[Rule, ...], ...] = ()
    deny: tuple[Rule, ...] = ()


def list_ended_blackouts(windows: Windows, now: datetime) -> Iterator[Dates | Period]:
    """Yield the denials that are over, and don't repeat."""
    for rule in windows.deny:
        if isinstance(rule, Dates | Period) and rule.first.year != EACH_YEAR:
            end = Period(rule.first, rule.last).end
            if instant(end, ZoneInfo(windows.zone), earlier=False) <= now:
                yield rule


class Opening(Struct, frozen=True, rename="camel"):
    """Whether windows are open at an instant, why, and when that changes.

    ``next_change`` is in UTC; None if there is none within `HORIZON`.
    """

    open: bool
    because: tuple[str, ...]
    next_change: datetime | None


def opening(windows: Windows, now: datetime) -> Opening:
    """Tell whether `windows` are open at `now`, with readable reasons and the next change. Raises
    ValueError if `now` has no time zone."""
    # Nothing changes within a minute, and to look two years ahead takes milliseconds.
    return _opening(windows, utc(now).replace(second=0, microsecond=0))


@lru_cache(maxsize=256)
def _opening(windows: Windows, now: datetime) -> Opening:
    end = min(now + HORIZON, LATEST - _MOMENT)
    start, stop = next(open_intervals(windows, now, end), (end, end))
    is_open = start == now
    change = stop if is_open else start
    return Opening(is_open, _explain_opening(windows, now), change if change < end else None)


def open_intervals(windows: Windows, after: datetime, until: datetime) -> Iterator[Interval]:
    """Yield the open times in [after, until): half-open, merged, clipped, ascending, in UTC.

    Lazy: only as much is looked at as is asked for. Raises ValueError if a time has no zone, or the
    windows' zone or holidays are unknown.
    """
    after = utc(after)
    until = utc(until)
    zone = ZoneInfo(windows.zone)
    rules = set(windows.deny).union(*windows.allow)
    stride = _FIRST_STRIDE if rules - {Always()} else until - after
    pending: list[Interval] = []  # may go on in the next stride
    while after < until:
        stop = min(after + stride, until)
        intervals = merge([*pending, *_open_within(windows, zone, after, stop)])
        pending = [interval for interval in intervals if interval[1] == stop]
        yield from intervals[: len(intervals) - len(pending)]
        after = stop
        stride = min(2 * stride, _MAX_STRIDE)
    yield from pending


def strikeable_intervals(
    windows: Windows, deadline: timedelta, after: datetime, until: datetime
) -> Iterator[tuple[datetime, datetime]]:
    """Yield each open interval less its last `deadline`, clipped to [after, until).

    These are the instants t for which all of [t, t + deadline] lies in one open interval, so that
    what starts at t has its deadline to recover before the window closes.
    """
    until = utc(until)
    for start, end in open_intervals(windows, after, until + deadline):
        stop = min(end - deadline, until)
        if start < stop:
            yield start, stop


def strikeable_until(windows: Windows, deadline: timedelta, now: datetime) -> datetime | None:
    """Give the (exclusive) end of the strikeable interval that holds `now`; None outside of all.

    An interval that goes on for longer than `HORIZON` is cut.
    """
    state = opening(windows, now)
    end = state.next_change - deadline if state.next_change else utc(now) + HORIZON
    return end if state.open and utc(now) < end else None


def strikeable(windows: Windows, deadline: timedelta, now: datetime) -> bool:
    """Tell whether `windows` stay open for `deadline` from `now` on, without looking further."""
    now = utc(now)
    return any(start <= now < end for start, end in _strikeable_on(windows, deadline, now.date()))


# A plan asks for each of its kills, and a survey for each workload.
@lru_cache(maxsize=256)
def _strikeable_on(windows: Windows, deadline: timedelta, day: date) -> tuple[Interval, ...]:
    start = datetime.combine(day, time(), UTC)
    until = min(start + _DAY, LATEST - _MOMENT - deadline)
    return tuple(strikeable_intervals(windows, deadline, start, until))


# Policies mostly share their windows, and each one's check reads up to a year of them.
@lru_cache(maxsize=32)
def _open_within(
    windows: Windows, zone: ZoneInfo, after: datetime, until: datetime
) -> tuple[Interval, ...]:
    intervals: list[Interval] = [(after, until)]
    for layer in windows.allow:
        allowed = (holding(rule, zone, after, until, wide=False) for rule in layer)
        intervals = intersect(intervals, merge(interval for part in allowed for interval in part))
    denied = (holding(rule, zone, after, until, wide=True) for rule in windows.deny)
    return tuple(subtract(intervals, merge(interval for part in denied for interval in part)))


def _explain_opening(windows: Windows, now: datetime) -> tuple[str, ...]:
    """List the reasons for being closed at `now`, or else those for being open."""
    zone = ZoneInfo(windows.zone)

    def holds(rule: Rule, *, wide: bool) -> bool:
        intervals = holding(rule, zone, now, now + _MOMENT, wide=wide)
        return any(start <= now < end for start, end in intervals)

    denials = [rule for rule in windows.deny if holds(rule, wide=True)]
    day = now.astimezone(zone).date()
    closed = [f"denied by {describe(rule, zone.key, day)}" for rule in denials]
    inside: list[str] = []
    for layer in windows.allow:
        held = [rule for rule in layer if holds(rule, wide=False)]
        inside += [f"inside {describe(rule, zone.key, day)}" for rule in held if rule != Always()]
        if not held:
            rules = ", ".join(describe(rule, windows.zone) for rule in layer)
            closed.append(f"outside every allow window ({rules or 'there are none'})")
    return tuple(dict.fromkeys(closed or inside or ["always open"]))


class Strikeable:
    """Strikeable time in Unix seconds, and how much of it there is up to any instant."""

    def __init__(self, intervals: Iterable[Interval]) -> None:
        self.starts: list[int] = []
        self.ends: list[int] = []
        self.before: list[int] = []  # seconds before each start
        total = 0
        for start, end in intervals:
            self.starts.append((start - _EPOCH) // _SECOND)
            self.ends.append((end - _EPOCH) // _SECOND)
            self.before.append(total)
            total += self.ends[-1] - self.starts[-1]

    def until(self, second: int) -> int:
        """Count the strikeable seconds before `second`."""
        index = bisect_right(self.starts, second) - 1
        if index < 0:
            return 0
        return self.before[index] + min(second, self.ends[index]) - self.starts[index]

    def holds(self, second: int) -> bool:
        """Tell whether `second` is strikeable."""
        index = bisect_right(self.starts, second) - 1
        return index >= 0 and second < self.ends[index]

    def within(self, second: int, gap: int) -> int:
        """Count the strikeable seconds in the `gap` seconds before `second`."""
        return self.until(second) - self.until(second - gap)

    def most_within(self, gap: int, low: int, high: int) -> int:
        """Find the most that `within` counts for any second in [low, high]."""
        # Between the edges of intervals, and these moved by the gap, the count is linear.
        edges = [*self.starts, *self.ends]
        edges += [edge + gap for edge in edges]
        inside = [low, high, *(edge for edge in edges if low < edge < high)]
        return max(self.within(edge, gap) for edge in inside)


def recurring(windows: Windows, zone: str = "", *, monthly: bool = False) -> Windows:
    """Keep the weekly rules, and optionally the `monthly` ones.

    An allow layer without any counts as always. In a `zone` such as UTC, all weeks are alike.
    """
    kinds = (Weekly, Always, Monthly) if monthly else (Weekly, Always)

    def kept(rules: tuple[Rule, ...]) -> tuple[Rule, ...]:
        return tuple(rule for rule in rules if isinstance(rule, kinds))

    layers = tuple(layer for layer in map(kept, windows.allow) if layer)
    return Windows(zone or windows.zone, layers, kept(windows.deny))


def has_monthly_rule(windows: Windows) -> bool:
    """Tell whether one ordinary week can differ from another."""
    rules = (rule for layer in (*windows.allow, windows.deny) for rule in layer)
    return any(isinstance(rule, Monthly) for rule in rules)


@lru_cache(maxsize=64)
def share_left_by_monthly(windows: Windows, deadline: timedelta) -> float:
    """Give the share of the weekly rules' strikeable time that the monthly rules leave, 0 to 1."""
    if not has_monthly_rule(windows):
        return 1.0
    weekly, both = (
        list(strikeable_intervals(kept, deadline, _MONDAY, _MONDAY + 52 * _WEEK))
        for kept in (recurring(windows, "UTC"), recurring(windows, "UTC", monthly=True))
    )
    left = sum((end - start) / _WEEK for start, end in intersect(weekly, both))
    return left and left / sum((end - start) / _WEEK for start, end in weekly)


@lru_cache(maxsize=64)
def weekly_share(windows: Windows, deadline: timedelta) -> float:
    """Give the strikeable share of the week, 0 to 1, by the recurring windows alone."""
    intervals = strikeable_intervals(recurring(windows, "UTC"), deadline, _MONDAY, _MONDAY + _WEEK)
    return sum((end - start) / _WEEK for start, end in intervals)


def days_a_week(windows: Windows, deadline: timedelta) -> int:
    """Count the days of the recurring week on which something may start."""
    week = [(_MONDAY + timedelta(days=n), _MONDAY + timedelta(days=n + 1)) for n in range(7)]
    return sum(any(strikeable_intervals(recurring(windows, "UTC"), deadline, *day)) for day in week)


def most_blocked(windows: Windows, deadline: timedelta, gap: timedelta) -> float:
    """Give the most strikeable seconds that any `gap` of the recurring weeks holds."""
    weeks, rest = divmod(gap, _WEEK)
    weekly = recurring(windows, "UTC")
    time_open = Strikeable(strikeable_intervals(weekly, deadline, _MONDAY - rest, _MONDAY + _WEEK))
    low = (_MONDAY - _EPOCH) // _SECOND
    most = time_open.most_within(rest // _SECOND, low, low + 604_800)
    return weeks * weekly_share(windows, deadline) * 604_800 + most
