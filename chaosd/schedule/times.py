"""When attempts are due: ``every``, ``cron`` and ``meanTimeBetweenKills``, from a seed."""

import hashlib
import math
import random
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from functools import cache, lru_cache
from typing import Protocol
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from chaosd import duration
from chaosd.schedule.windows import (
    EARLIEST,
    Strikeable,
    Windows,
    instant,
    intersect,
    most_blocked,
    recurring,
    strikeable,
    strikeable_intervals,
    utc,
    weekly_share,
)

EVERY_WORKLOAD = "*"

_SECOND = timedelta(seconds=1)
_MOMENT = timedelta(microseconds=1)
_DAY = timedelta(days=1)
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_BLOCK_DAYS = 16  # days planned from one evaluation of the windows
_CRON_DAYS = ("SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT")
_CRON_DAY = f"[0-7]|{'|'.join(_CRON_DAYS)}"
_MAX_BLOCKED_SHARE = 0.9  # the cap on a * O in `_intensity`: near 1, the rate grows without bound


@dataclass(frozen=True, slots=True)
class Every:
    """A scheduled time every `every`, later by a seeded jitter in [0, jitter); both whole seconds.

    One at which nothing may start moves to a seeded moment of the first strikeable interval that
    lies wholly before the next scheduled time; if there is none, it is skipped.
    """

    every: timedelta
    jitter: timedelta = timedelta(0)


@dataclass(frozen=True, slots=True)
class Cron:
    """The times of a cron expression of five fields, in the windows' time zone, at which something
    may start.

    The meaning is that of Debian's cron (by the library cronsim): weekdays count from 0 for Sunday,
    a time that the clock skips runs right after the skip, one that comes twice runs once unless
    its minute or hour starts with a star. Raises ValueError with what is wrong and what to write.

    APScheduler's cron would differ: it reads 1 as Tuesday, and requires both day fields to match.
    """

    expression: str

    def __post_init__(self) -> None:
        problem = "not five fields" if len(self.expression.split()) != 5 else ""
        try:
            if not problem and next(CronSim(self.expression, _EPOCH), None) is None:
                problem = "it matches no time in fifty years"
        except (CronSimError, AssertionError, ValueError) as error:
            problem = str(error).lower() or "invalid"
        if problem:
            fields = "minute, hour, day of month, month and day of week"
            raise ValueError(f"{problem}: write {fields}, such as '0 10 * * TUE'")


def unwrap_weekdays(expression: str) -> str:
    """List the days of each range that passes the end of cron's week, such as ``SAT-SUN``."""

    def unwrap(term: str) -> str:
        match = re.fullmatch(f"({_CRON_DAY})-({_CRON_DAY})", term.upper())
        if match is None:
            return term
        first, last = (
            int(day) if day.isdigit() else _CRON_DAYS.index(day) for day in match.groups()
        )
        days = (_CRON_DAYS[day % 7] for day in range(first, last + 8))
        return ",".join(days) if first > last else term

    fields = expression.split()
    if len(fields) != 5:
        return expression
    before, _, after = expression.rpartition(fields[4])
    return before + ",".join(map(unwrap, fields[4].split(","))) + after


@dataclass(frozen=True, slots=True)
class MeanTime:
    """For each workload one kill every `mean` of calendar time, at least `min_gap` apart."""

    mean: timedelta
    min_gap: timedelta


Schedule = Every | Cron | MeanTime


class ScheduledPolicy(Protocol):
    """The part of a policy that decides when its attempts are due."""

    @property
    def name(self) -> str: ...

    @property
    def schedule(self) -> Schedule: ...

    @property
    def windows(self) -> Windows: ...

    @property
    def deadline(self) -> timedelta: ...


@dataclass(frozen=True, slots=True)
class Rate:
    """A workload (namespace/Kind/name) with its rate, and the windows that its team has set.

    The rate may be lower than the policy's.
    """

    workload: str
    mean: timedelta
    min_gap: timedelta
    windows: tuple[Windows, ...] = ()
    pods: int | None = None
    """How many of its pods a `take` in percent is; None if there is none, or that is unknown."""


@dataclass(frozen=True, slots=True)
class Slot:
    """An instant of a schedule."""

    policy: str
    workload: str  # namespace/Kind/name, or EVERY_WORKLOAD
    at: datetime  # UTC, whole seconds
    moved_from: datetime | None = None  # the scheduled time, if nothing may start then
    placebo: bool = False  # everything but the kill

    def action_id(self, ordinal: int) -> str:
        """Name the attempt number `ordinal` of this slot: policy/workload/time#ordinal.

        The time is the scheduled one: it stays the same when other windows move the attempt.
        """
        scheduled = self.moved_from or self.at
        which = "placebo" if self.placebo else ordinal
        return f"{self.policy}/{self.workload}/{scheduled:%Y-%m-%dT%H:%M:%SZ}#{which}"


def scheduled_time_of(action_id: str) -> str:
    """The part of an action id that the attempts of one scheduled time share, in all policies."""
    return action_id.rpartition("/")[2].partition("#")[0]


def intent_id(action_id: str) -> str:
    """Shorten an action id to 20 hexadecimal digits, legal in names of objects."""
    return hashlib.sha256(action_id.encode()).hexdigest()[:20]


def slots(
    policy: ScheduledPolicy, seed: str, rates: Iterable[Rate], after: datetime, until: datetime
) -> Iterator[Slot]:
    """Yield the slots of a policy with after < at <= until, ascending in time, ties by workload.

    A span gives the same slots whether it is asked for at once or in parts. At each the windows
    stay open for the policy's deadline. `Every` and `Cron` have slots for the policy, `MeanTime`
    for each workload of `rates`, and in its own windows. Raises ValueError if a time has no zone.
    """
    after = utc(after)
    until = utc(until)
    match policy.schedule:
        case Every() as schedule:
            candidates = _every_slots(schedule, policy, seed, after, until)
            yield from (slot for slot in candidates if after < slot.at <= until)
        case Cron() as schedule:
            times = cron_times(schedule, policy.windows, policy.deadline, after, until)
            yield from (Slot(policy.name, EVERY_WORKLOAD, at) for at in times)
        case MeanTime():
            yield from _mean_time_slots(policy, seed, tuple(rates), after, until)


def number(*words: str) -> int:
    """Draw a number in [0, 2**256) from `words` by SHA-256."""
    return int.from_bytes(hashlib.sha256("\0".join(words).encode()).digest(), "big")


def _every_slots(
    schedule: Every, policy: ScheduledPolicy, seed: str, after: datetime, until: datetime
) -> Iterator[Slot]:
    """Yield slots from a little before `after` to `until`, or a little later.

    Time k is k x every + an offset of the policy + a jitter of the policy and k, in Unix time. Each
    is before time k + 1, also when it moves.
    """
    every = schedule.every // _SECOND
    jitter = schedule.jitter // _SECOND
    name = policy.name
    offset = number(seed, policy.name, "offset") % every

    def scheduled(k: int) -> datetime:
        delay = number(seed, name, "jitter", str(k)) % jitter if jitter else 0
        return _EPOCH + (k * every + offset + delay) * _SECOND

    def last_before(at: datetime) -> int:
        k = ((at - _EPOCH) // _SECOND - offset) // every
        return k if scheduled(k) < at else k - 1

    k = last_before(after)
    beyond = until + 2 * schedule.every  # whatever begins by `until`, the next time lies before it
    while (at := scheduled(k)) <= until:
        begin = max(at, EARLIEST)
        intervals = strikeable_intervals(policy.windows, policy.deadline, begin, beyond)
        start, end = next(intervals, (beyond, beyond))
        if start > until:
            return
        last = last_before(end)
        if (at := scheduled(last)) < start:
            seconds = -((start - end) // _SECOND)
            delay = number(seed, name, "moved", str(last)) % seconds
            yield Slot(name, EVERY_WORKLOAD, start + delay * _SECOND, moved_from=at)
        else:
            for k in range(last_before(start) + 1, last + 1):
                if (at := scheduled(k)) > until:
                    return
                yield Slot(name, EVERY_WORKLOAD, at)
        k = last + 1


def cron_times(
    schedule: Cron, windows: Windows, deadline: timedelta, after: datetime, until: datetime
) -> Iterator[datetime]:
    """Yield the times of a cron expression in (after, until] at which something may start."""
    for start, end in strikeable_intervals(windows, deadline, after, until + _MOMENT):
        first = max(start - _MOMENT, after)
        last = min(end - _MOMENT, until)
        yield from _cron_between(schedule.expression, ZoneInfo(windows.zone), first, last)


def _cron_between(
    expression: str, zone: ZoneInfo, after: datetime, until: datetime
) -> Iterator[datetime]:
    """Yield the times of a cron expression, each once.

    Each local day is looked at from its own midnight: started elsewhere, cronsim can give other
    times around a clock change of half an hour.
    """
    days = CronSim(expression, _EPOCH)
    day = after.astimezone(zone).date()
    last = until.astimezone(zone).date()
    previous = after
    while day <= last:
        if day.month in days.months and days.match_day(day):
            end = _midnight(day + _DAY, zone)
            for local in CronSim(expression, (_midnight(day, zone) - _SECOND).astimezone(zone)):
                at = local.astimezone(UTC)
                if at >= end or at > until:
                    break
                if at > previous:
                    previous = at
                    yield at
        day += _DAY


def _midnight(day: date, zone: ZoneInfo) -> datetime:
    return instant(datetime.combine(day, time()), zone, earlier=True)


def _mean_time_slots(
    policy: ScheduledPolicy, seed: str, rates: tuple[Rate, ...], after: datetime, until: datetime
) -> Iterator[Slot]:
    """Yield the slots of all workloads.

    Every UTC day of every workload has randomness of its own, so that a day's slots do not depend
    on when, for how long or for whom else one asks.
    """
    windows = policy.windows
    deadline = policy.deadline
    share = weekly_share(windows, deadline)
    if not rates or not share:
        return
    gap = max(rate.min_gap for rate in rates)
    team_windows = {rate.workload: rate.windows for rate in rates if rate.windows}
    for day in range((after - _EPOCH) // _DAY, (until - _EPOCH) // _DAY + 1):
        plan = _plan_block(windows, deadline, day - day % _BLOCK_DAYS, gap)
        for second, workload in _draw_day(rates, day, plan, share, (seed, policy.name)):
            at = _EPOCH + second * _SECOND
            if after < at <= until and all(
                strikeable(team_window, deadline, at)
                for team_window in team_windows.get(workload, ())
            ):
                yield Slot(policy.name, workload, at)


@lru_cache(maxsize=16)
def _plan_block(
    windows: Windows, deadline: timedelta, block: int, gap: timedelta
) -> tuple[Strikeable, Strikeable]:
    """Compute the strikeable time of a block of days, without and with dates and holidays.

    The first result starts one ``gap`` before the block.
    """
    start = _EPOCH + block * _DAY
    end = start + _BLOCK_DAYS * _DAY
    weekly = list(strikeable_intervals(recurring(windows), deadline, start - gap, end))
    real = intersect(weekly, list(strikeable_intervals(windows, deadline, start, end)))
    return Strikeable(weekly), Strikeable(real)


def _draw_day(
    rates: tuple[Rate, ...],
    day: int,
    plan: tuple[Strikeable, Strikeable],
    share: float,
    seed_words: tuple[str, str],
) -> list[tuple[int, str]]:
    """List (Unix second, workload) of one UTC day, ascending."""
    start = day * 86_400
    weekly, real = plan
    if real.until(start) == real.until(start + 86_400):
        return []
    name = str(date(1970, 1, 1) + day * _DAY)

    @cache
    def pace(mean: timedelta, min_gap: timedelta) -> tuple[int, float, float]:
        gap = min_gap // _SECOND
        needed = 1 / (share * (mean / _SECOND))
        return gap, needed, _intensity(needed, weekly.most_within(gap, start, start + 86_400))

    rng = random.Random(0)
    draws = []
    for rate in rates:
        gap, needed, peak = pace(rate.mean, rate.min_gap)
        # This is most of a long plan's cost, but a cheaper generator would move every schedule.
        rng.seed(number(*seed_words, rate.workload, name))
        last = -1
        elapsed = 0.0
        while True:
            # Only random() gives the same numbers on every version of Python.
            elapsed -= math.log1p(-rng.random()) / peak
            if elapsed >= 86_400:
                break
            second = start + int(elapsed)
            drawn = rng.random() * peak
            if second == last or not real.holds(second):
                continue
            if drawn < _intensity(needed, weekly.within(second, gap)):
                draws.append((second, rate.workload))
                last = second
    return sorted(draws)


def _intensity(needed: float, blocked: int) -> float:
    """Give lambda = a / (1 - a O) for the rate a = `needed` and O = `blocked` seconds.

    The minimum gap would otherwise make kills too rare. a is the target rate per open second, and
    O the open seconds within the last gap. A workload is outside its gap with probability 1 - a O,
    so drawing at lambda leaves exactly a.

    Capped where a O passes what `check_meantime` lets through: the week in which the clock is put
    back can have an hour more than the weeks that were checked.
    """
    return needed / (1 - min(needed * blocked, _MAX_BLOCKED_SHARE))


def check_meantime(
    schedule: MeanTime, windows: Windows, deadline: timedelta, cooldown: timedelta
) -> tuple[str, ...]:
    """List why a mean time can't be met. Each message suggests values that would work.

    Only the recurring weekly windows count, in a week without a clock change. Whether they are ever
    open for long enough is checked elsewhere.
    """
    problems = []
    required_gap = deadline + cooldown
    if schedule.min_gap < required_gap:
        problems.append(
            f"minGap {duration.render(schedule.min_gap)} is shorter than deadline + cooldown: "
            f"write minGap: {duration.render(required_gap)} or more"
        )
    share = weekly_share(windows, deadline)
    if not share:
        return tuple(problems)
    gap = max(schedule.min_gap, required_gap)  # what it will be, once the first problem is fixed
    allowed = _MAX_BLOCKED_SHARE * share * (schedule.mean / _SECOND)
    blocked = most_blocked(windows, deadline, gap)
    if blocked >= allowed:
        hours = int(blocked / (_MAX_BLOCKED_SHARE * share)) // 3_600 + 1
        problems.append(
            f"minGap {duration.render(gap)} is too close to meanTimeBetweenKills "
            f"{duration.render(schedule.mean)} in these windows: write a shorter minGap, or "
            f"meanTimeBetweenKills: {duration.render(timedelta(hours=hours))} or more"
        )
    return tuple(problems)
