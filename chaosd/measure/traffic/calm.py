"""Says how unusual the errors are that another Service had during an eviction.

Some Services always flap, and a batch job may share the kills' schedule. So errors only speak
against the victim if the Service had long been *calm*: without any burst that comes near them. The
input is its ``Timeline`` for the day before the kill, in steps of a minute. The times of chaosd's
kills are left out, because those may be the cause.

The functions are pure. :mod:`chaosd.evidence.cascades` turns calm times into a chance.
"""

import math
from collections.abc import Sequence
from datetime import timedelta
from itertools import takewhile

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.other_services import find_other_services
from chaosd.evidence.traffic_rule import MIN_CONTROL_REQUESTS
from chaosd.history.records import Kill
from chaosd.ledger.shown import Hurt, ServiceCheck
from chaosd.ledger.traffic import LATE, SourceCounts
from chaosd.measure.traffic.prometheus import MAX_SCRAPE_SECONDS, Timeline

MINUTE = 60
LOOKBACK_SECONDS = 86_400 + 2 * MAX_SCRAPE_SECONDS
"""A day, and the first sample. That has all that a gateway had counted until then."""
_BURST_SHARE = 1 / 10
"""A minute with this part of the kill's extra errors is a burst. Bursts vary widely in size."""
_ALIKE_SHARE = 1 / 3
"""Only a burst with this part of them can excuse the kill's, or be the start of them."""
_SIGMAS = 5
"""A Service that always has some errors exceeds fewer standard deviations in some minute a day."""
_MIN_HOURS = 3
"""A burst at the same minute of so many hours in a row shows a schedule."""
_MAX_COINCIDENCE = 1 / 100
"""Hourly bursts, or yesterday's, show a schedule only if chance is at most this likely."""
_COMPARED_KILLS = 10
"""With how many of the newest kills of other victims a Service's errors are compared."""
_WEEK, _SAME_TIME = timedelta(weeks=1), timedelta(minutes=5)
_SAME_START = timedelta(seconds=15)
"""Kills that begin this close to one time of the week count the errors of the same job."""

type Spans = Sequence[tuple[float, float]]
"""When some kills began and ended, in seconds since this one."""


class Past(Struct, frozen=True):
    """What a Service's last day says about its errors in a kill."""

    calm_seconds: int = 0
    is_scheduled: bool = False
    """Whether it has such errors at that time of the day or hour, also without any kill."""
    has_yesterday: bool = False
    """Whether Prometheus has its requests of that time yesterday."""


def judge_past(day: Timeline, counts: SourceCounts, kills: Spans) -> Past:
    """Compare a Service's ``counts`` in a kill with its ``day``, which had earlier ``kills``."""
    served = {minute for minute, requests in day.requests.items() if requests and minute <= 0}
    free = served.difference(*(_minutes_of(began, ended + LATE) for began, ended in kills))
    same_times = [_minutes_of(-3600 * n, -3600 * n + counts.seconds) & served for n in range(1, 25)]
    yesterday = same_times[-1]
    # Only a time without a kill can show a schedule.
    hours = [minutes for minutes in same_times if minutes and minutes <= free]
    alike = _find_bursts(day, served, counts, _ALIKE_SHARE)
    # A Service that also has such errors at other times may have had yesterday's by chance.
    strays = (alike & free).difference(*same_times)
    is_rare = len(strays) * len(yesterday) <= len(free) * _MAX_COINCIDENCE
    if _is_hourly(hours, alike, free) or (yesterday in hours and yesterday & alike and is_rare):
        return Past(is_scheduled=True)

    bursts = _find_bursts(day, served, counts, _BURST_SHARE)
    if yesterday & bursts or _has_burst_in_baseline(day, counts):
        return Past()
    # Similar errors without any kill may be the start of some trouble that is still going on.
    last_burst = max(alike & free, default=-math.inf)
    since_last = sum(minute > last_burst for minute in free)
    # A Service that flaps can be lucky for hours, so its average calm is the limit.
    average = len(free) / (len(bursts & free) + 1)
    return Past(int(min(since_last, average) * MINUTE), has_yesterday=bool(yesterday))


def _is_hourly(hours: Sequence[set[int]], bursts: set[int], free: set[int]) -> bool:
    """Whether the same minutes of the last ``hours`` had bursts, more often than by chance."""
    run = [*takewhile(bursts.intersection, hours)]
    if len(run) < _MIN_HOURS:
        return False
    # A long outage or a crash loop has errors at that minute of each hour, but at any other too.
    between = free.intersection(range(min(run[-1]), max(run[0]))).difference(*run)
    strays, width = between & bursts, max(map(len, run))
    hits = sum(not strays.isdisjoint(range(start, start + width)) for start in between)
    return bool(between) and (hits / len(between)) ** len(run) <= _MAX_COINCIDENCE


def _find_bursts(day: Timeline, minutes: set[int], counts: SourceCounts, share: float) -> set[int]:
    """Return which of some minutes had this ``share`` of the extra errors in a kill's counts."""
    extra_errors = _count_extra_errors(counts)
    requests_per_minute = max(1, counts.after.total) / counts.seconds * MINUTE
    usual_share = _find_usual_share(day, counts)
    bursts = set()
    for minute in minutes & day.errors.keys():
        requests = day.requests[minute]
        # At night, the same trouble fails fewer requests.
        limit = extra_errors * share * min(1, requests / requests_per_minute)
        expected = usual_share * requests
        if day.errors[minute] - expected >= max(1, limit, _SIGMAS * math.sqrt(expected)):
            bursts.add(minute)
    return bursts


def _has_burst_in_baseline(day: Timeline, counts: SourceCounts) -> bool:
    """Whether a burst came shortly before the kill, and outside any other.

    Kills in quick succession leave no whole minute free, but the baseline has finer steps.
    """
    noise = _SIGMAS * math.sqrt(_find_usual_share(day, counts) * counts.after.total)
    return counts.bursts[1] >= max(1, _count_extra_errors(counts) * _BURST_SHARE, noise)


def _find_usual_share(day: Timeline, counts: SourceCounts) -> float:
    day_share = sum(day.errors.values()) / max(1, sum(day.requests.values()))
    return min(counts.before.share, day_share)


def _count_extra_errors(counts: SourceCounts) -> float:
    return counts.after.errors - counts.after.total * counts.before.share


def _minutes_of(began: float, ended: float) -> set[int]:
    """Return the steps that may have the errors of some time. A scrape comes later than those."""
    first = math.ceil(max(began, -LOOKBACK_SECONDS) / MINUTE)
    return set(range(first, math.ceil(ended / MINUTE) + 2))


def weigh_fall(
    fall: Hurt, counts: SourceCounts, past: Past, kill: Kill, known: Sequence[Kill]
) -> Hurt:
    """Add to a workload's errors in an eviction what speaks against chance.

    ``known`` are the kills that chaosd has records of, without those in which a gateway stalled.
    """
    # A quiet Service's calm evictions prove nothing, so its errors would never be outweighed.
    if counts.after.total < MIN_CONTROL_REQUESTS:
        return fall
    workload = fall.workload
    counted = [each for each in known if each.shown.bystanders and each.shown.bystanders.counted]
    others = [each for each in counted if each.workload not in (kill.workload, workload)]
    # Each victim counts once, or a second backend that is retested often would hide this one.
    recent = sorted(others, key=lambda each: each.at)[-_COMPARED_KILLS:]
    newest = {each.workload: each for each in recent}.values()
    # A few other victims may be backends of the same Service. With half, it may be the schedule.
    failed = sum(workload in each.affected for each in newest)
    may_be_schedule = failed >= max(1, len(newest) / 2)
    failing_until = counts.failing[1] if counts.failing else counts.seconds
    is_weekly = _may_be_weekly(workload, failing_until, kill, counted, others)
    has_own_failures = kill.shown.checks.get(kill.workload, ServiceCheck()).failed > 0
    if (may_be_schedule or is_weekly) and not has_own_failures:
        return fall
    is_specific = past.calm_seconds > 0 and (
        has_own_failures or bool(newest and past.has_yesterday)
    )
    return replace(fall, calm=past.calm_seconds, is_specific=is_specific)


def _may_be_weekly(
    workload: str, seconds: float, kill: Kill, counted: Sequence[Kill], others: Sequence[Kill]
) -> bool:
    """Whether a workload's errors may be those of a weekly job, which one day doesn't show.

    They may if it had some at that time in an earlier week. But such a job would also have shown
    in the kills of ``others`` at that time, so most of those since then can rule it out. The
    errors lasted until so many ``seconds`` after this kill.
    """

    def is_weeks_ago(earlier: Kill, tolerance: timedelta) -> bool:
        gap = kill.at - earlier.at + tolerance
        return gap >= _WEEK and gap % _WEEK <= 2 * tolerance

    falls = [it.at for it in counted if workload in it.affected and is_weeks_ago(it, _SAME_TIME)]
    if not falls:
        return False
    since = min(falls)
    controls = [each for each in others if each.at >= since and is_weeks_ago(each, _SAME_START)]
    return sum(_shows_calm(each, workload, seconds) for each in controls) <= len(controls) / 2


def _shows_calm(kill: Kill, workload: str, seconds: float) -> bool:
    """Whether a kill would have named a workload that failed within ``seconds``, but didn't."""
    others, bystanders = find_other_services(kill.shown, kill.workload), kill.shown.bystanders
    if others is None or bystanders is None or workload in kill.affected:
        return False
    has_all_names = others.failing <= sum(bool(hurt.errors) for hurt in bystanders.hurt)
    return has_all_names and bystanders.counted_seconds >= seconds
