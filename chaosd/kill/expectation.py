"""How many kills a week to expect from a policy."""

import dataclasses
import math
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from functools import lru_cache
from itertools import islice

from msgspec import Struct

from chaosd.config.model import Configuration, Limits, Policy
from chaosd.kill.forecast import WEEK, YEAR
from chaosd.kill.limits import DAY, rolling_limits
from chaosd.schedule.times import Cron, Every, MeanTime, Rate, Schedule, slots
from chaosd.schedule.windows import (
    days_a_week,
    has_monthly_rule,
    recurring,
    share_left_by_monthly,
    weekly_share,
)

_MINUTE = timedelta(minutes=1)
_MAX_SLOTS_COUNTED = WEEK // _MINUTE + 1
_LEAP_CYCLE = 209 * WEEK


def _span_to_count(schedule: Schedule) -> timedelta:
    """Four weeks are enough for a schedule whose weeks are nearly alike."""
    if isinstance(schedule, Cron):
        _, _, day, month, weekday = schedule.expression.upper().split()
        is_weekly = day == month == "*" and {"L", "#"}.isdisjoint(weekday)
    else:
        is_weekly = isinstance(schedule, Every) and not timedelta(hours=12) % schedule.every
    return 4 * WEEK if is_weekly else YEAR


@lru_cache(maxsize=1024)  # more than a configuration has policies
def _scheduled_per_week(policy: Policy, now: datetime, workloads: int | None = None) -> float:
    """Count the kills that `every` or `cron` schedules in an average week.

    Given a number of ``workloads``, it leaves out the times at which all are in their cooldown.
    That begins at the recovery, so an attempt exactly one cooldown after a kill is too early.
    """
    schedule = policy.schedule
    kills_per_slot = policy.count * 1.0
    if isinstance(schedule, Every) and weekly_share(policy.windows, policy.deadline) == 1:
        # No window drops a slot.
        if workloads and not schedule.jitter:
            slots_per_cooldown = policy.cooldown // schedule.every + 1
            kills_per_slot = min(kills_per_slot, workloads / slots_per_cooldown)
        return kills_per_slot * (WEEK / schedule.every)
    if isinstance(schedule, Every) and schedule.every < _MINUTE:
        kills_per_slot *= _MINUTE / schedule.every
        schedule = Every(_MINUTE)
    # The days of a cron expression may be just those of a monthly rule, so they are counted.
    windows = recurring(policy.windows, monthly=isinstance(schedule, Cron))
    until = now + (YEAR if has_monthly_rule(windows) else _span_to_count(schedule))
    ordinary = dataclasses.replace(policy, schedule=schedule, windows=windows)
    if isinstance(schedule, Cron) and not any(slots(ordinary, "", (), now, until)):
        until = now + _LEAP_CYCLE  # its day may be 29 February
    times = [slot.at for slot in islice(slots(ordinary, "", (), now, until), _MAX_SLOTS_COUNTED)]
    if len(times) == _MAX_SLOTS_COUNTED:  # at least a week; count full weeks, to avoid bias
        until = now + (times[-1] - now) // WEEK * WEEK
        times = [at for at in times if at <= until]
    kills = kills_per_slot * len(times)
    if workloads and policy.cooldown >= _MINUTE:  # the times are no finer than that
        repeated = (at for at in times for _ in range(math.ceil(kills_per_slot)))
        kills = min(kills, _count_with_victim(repeated, workloads, policy.cooldown))
    return kills / ((until - now) / WEEK)


def _count_with_victim(times: Iterable[datetime], workloads: int, cooldown: timedelta) -> int:
    """Count the attempts that find a workload outside its cooldown, if each recovers quickly."""
    last_kills = deque[datetime](maxlen=workloads)
    count = 0
    for at in times:
        if len(last_kills) < workloads or at - last_kills[0] > cooldown:
            last_kills.append(at)
            count += 1
    return count


class Expectation(Struct, frozen=True):
    """Kills in an ordinary week."""

    asked: float
    """How many the schedule asks for."""
    most: float | None
    """How many the limits, the cooldown and the number of workloads allow; None if unbounded."""

    @property
    def kills(self) -> float:
        """How many to expect."""
        return self.asked if self.most is None else min(self.asked, self.most)


def expectation(policy: Policy, eligible: float, rates: Iterable[Rate], now: datetime) -> float:
    """Kills of a policy in an ordinary week; see :func:`expect`."""
    return expect(policy, eligible, rates, now).kills


def expect(policy: Policy, eligible: float, rates: Iterable[Rate], now: datetime) -> Expectation:
    """Estimate a policy's kills in an ordinary week.

    ``eligible`` is how many workloads it may choose from, and ``rates`` are those of a mean-time
    policy. Other schedules are counted from ``now``.
    """
    share = weekly_share(policy.windows, policy.deadline)
    bounds = [
        limit // policy.fewest_pods * (WEEK / span) * (share if span < DAY else 1)
        for _, limit, span in rolling_limits(policy.limits)
    ]
    if isinstance(policy.schedule, MeanTime):
        asked = sum(WEEK / rate.mean for rate in rates) if share else 0.0
    else:
        asked = _scheduled_per_week(policy, now)
        if policy.cooldown:
            # Each workload can be killed only once per cooldown.
            bounds.append(eligible * (WEEK / policy.cooldown))
            if 0 < eligible < asked:
                with_victim = _scheduled_per_week(policy, now, int(eligible))
                bounds += [with_victim] if with_victim < asked else []
    if not isinstance(policy.schedule, Cron):
        left = share_left_by_monthly(policy.windows, policy.deadline)
        asked, bounds = asked * left, [bound * left for bound in bounds if left]
    return Expectation(asked, min(bounds, default=None) if eligible else 0.0)


def kills_left_by_cooldown(
    configuration: Configuration, policy: Policy, workloads: int, now: datetime
) -> float | None:
    """A policy's weekly kills, if it has too few workloads for its schedule and the limits."""
    kills = expectation(policy, workloads, (), now)
    with_enough = cap_by_global_limits(configuration, expectation(policy, math.inf, (), now))
    return kills if kills < with_enough else None


def cap_by_global_limits(configuration: Configuration, asked: float) -> float:
    """Cap the weekly kills of several policies by the global limits."""
    return min(
        [asked, *(limit * (WEEK / span) for _, limit, span in rolling_limits(configuration.limits))]
    )


def kill_intervals(
    configuration: Configuration, rates: Mapping[str, Sequence[Rate]], now: datetime
) -> dict[str, float]:
    """Return the seconds of open window time between two kills of each policy.

    This assumes an ordinary week in which every slot finds a victim, and ignores recovery times. A
    policy that is expected to kill nothing is left out. ``rates`` are those of mean-time policies.
    """
    # Counting is slow, so round to the day and let the cache answer.
    day = now.replace(hour=0, minute=0, second=0, microsecond=0)
    intervals = dict[str, float]()
    for dry_run in (False, True):  # counted apart, by the same limits
        asked = {
            policy: expectation(policy, math.inf, rates.get(policy.name, ()), day)
            for policy in configuration.policies
            if policy.dry_run == dry_run
        }
        total = sum(asked.values())
        allowed = cap_by_global_limits(configuration, total)
        for policy, kills in asked.items():
            if kills and allowed:
                open_seconds = weekly_share(policy.windows, timedelta(0)) * WEEK.total_seconds()
                intervals[policy.name] = open_seconds / (kills / total * allowed)
    return intervals


def weekly_kills(
    configuration: Configuration, eligible: Mapping[str, int], now: datetime
) -> dict[str, float]:
    """Estimate each policy's kills in an ordinary week, in which all share the global limits.

    ``eligible`` has the number of workloads of each policy; any other counts as having one.
    """
    day = now.replace(hour=0, minute=0, second=0, microsecond=0)
    kills = dict[str, float]()
    for dry_run in (False, True):  # counted apart, by the same limits
        policies = [policy for policy in configuration.policies if policy.dry_run == dry_run]
        asked = {
            policy: _asked_by(policy, eligible.get(policy.name, 1), day) for policy in policies
        }
        total = sum(asked.values())
        for policy, own in asked.items():
            allowed = min(total, _allowed_in_windows(configuration.limits, policy))
            kills[policy.name] = own / total * allowed if own else 0.0
    return kills


def _asked_by(policy: Policy, eligible: int, now: datetime) -> float:
    schedule = policy.schedule
    rates = []
    if isinstance(schedule, MeanTime):
        rates = [Rate("", schedule.mean, schedule.min_gap)] * eligible
    return min(
        expectation(policy, eligible, rates, now), _allowed_in_windows(policy.limits, policy)
    )


def _allowed_in_windows(limits: Limits, policy: Policy) -> float:
    """The weekly kills that limits allow. What they allow in closed hours can't be used later."""
    days = days_a_week(policy.windows, policy.deadline)
    open_time = WEEK * weekly_share(policy.windows, timedelta(0))
    allowed = (limit * max(days, open_time / span) for _, limit, span in rolling_limits(limits))
    return min(allowed, default=math.inf)


def limit_warnings(configuration: Configuration, now: datetime) -> Iterator[str]:
    """Yield a warning for each daily limit that is below what `every` and `cron` ask for.

    The comparison is for a day on which the windows are open.
    """
    for dry_run in (False, True):  # counted apart, by the same limits
        total = 0.0
        for policy in configuration.policies:
            days = days_a_week(policy.windows, policy.deadline)
            if policy.dry_run != dry_run or not days or isinstance(policy.schedule, MeanTime):
                continue
            asked = _scheduled_per_week(policy, now) * policy.fewest_pods / days
            limit = policy.limits.per_day
            if limit is not None and round(asked) > limit:
                allowed = f"its limits.perDay allows {limit}"
                yield f"{policy.name} asks for {asked:.0f} a day, {allowed}"
            total += asked if limit is None else min(asked, limit)
        limit = configuration.limits.per_day
        if limit is not None and round(total) > limit:
            what = "dry runs" if dry_run else "kills"
            allowed = f"limits.perDay allows {limit}"
            yield f"the policies ask for {total:.0f} {what} a day, {allowed}"
