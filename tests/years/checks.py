"""Checks the promises against what the cluster saw, without calling chaosd's own rules."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

SLACK = timedelta(seconds=15)
"""From the last look at people's wishes to the request: no longer than a lease is valid."""
LATE = timedelta(minutes=2)
"""How long after its scheduled time a kill may come."""


@dataclass(frozen=True)
class Schedule:
    """When a policy may kill, and the YAML ``text`` that says so: at a ``minute`` of some
    ``hours``, or once in each ``period``, or each workload once in a ``gap``. It takes up to
    ``pods`` at a time, and may not ask their budget if it ``bypasses``."""

    text: str
    minute: int = 0
    hours: tuple[int, ...] = ()
    period: timedelta = timedelta(0)
    gap: timedelta = timedelta(0)
    pods: int = 1
    bypasses: bool = False


SCHEDULES = {
    "shop": (
        Schedule('cron: "0 10,12,14,18 * * *"', 0, (10, 12, 14, 18)),
        Schedule("every: 3h", period=timedelta(hours=3)),
    ),
    "bank": (
        Schedule('cron: "30 11 * * *"', 30, (11,), bypasses=True),
        Schedule("meanTimeBetweenKills: 2d, minGap: 3h", gap=timedelta(hours=3), bypasses=True),
    ),
    "nodes": (Schedule('cron: "15 13 * * *"', 15, (13,)),),
    "db": (Schedule('cron: "50 12 * * *"', 50, (12,)),),
}


@dataclass(frozen=True)
class Rules:
    """What a valid file says."""

    halted: bool = False
    begin: int = 9
    end: int = 17
    per_hour: int = 2
    per_day: int = 6


@dataclass(frozen=True)
class Kill:
    """A pod, or a node that was drained. ``sent`` is when its request left the daemon."""

    at: datetime
    sent: datetime
    policy: str
    what: str
    evicted: bool = True


type Wishes = Sequence[tuple[datetime, object]]


def wished[T](history: Sequence[tuple[datetime, T]], at: datetime) -> list[T]:
    """What was wished at some moment of the seconds before ``at``."""
    old = [wish for when, wish in history if when <= at - SLACK]
    return old[-1:] + [wish for when, wish in history if at - SLACK < when <= at]


def complaint(
    kill: Kill, before: Sequence[Kill], files: Wishes, opted: Wishes, schedule: Schedule
) -> str:
    """What was wrong with a kill ("": nothing); ``opted`` the values of its victim's label."""
    if "true" not in wished(opted, kill.sent):
        return "it had not opted in"
    if not (schedule.bypasses or kill.evicted):
        return "its budget was not asked"
    if wrong := _unplanned(kill, [item for item in before if item.policy == kill.policy], schedule):
        return wrong
    against = [_against(rules, kill, before) for rules in wished(files, kill.sent)]
    return "" if "" in against else against[-1]


def _unplanned(kill: Kill, before: Sequence[Kill], schedule: Schedule) -> str:
    if schedule.period:
        # Each may come at any time of its period, so two may be close together, but not three.
        third = len(before) > 1 and kill.sent - before[-2].at < schedule.period - LATE
        return "it was the third in one period" if third else ""
    if schedule.gap:
        close = any(
            item.what == kill.what and kill.sent - item.at < schedule.gap - LATE for item in before
        )
        return "its last kill was too close" if close else ""
    slot = kill.sent.replace(minute=schedule.minute, second=0, microsecond=0)
    if kill.sent.hour not in schedule.hours or not slot <= kill.sent < slot + LATE:
        return "nothing was planned then"
    is_extra = sum(item.at >= slot for item in before) >= schedule.pods
    return "it was one too many for its slot" if is_extra else ""


def _against(rules: object, kill: Kill, before: Sequence[Kill]) -> str:
    if not isinstance(rules, Rules):
        return "the file was invalid"
    if rules.halted:
        return "the file says halted"
    if kill.sent.weekday() > 4 or not rules.begin <= kill.sent.hour < rules.end:
        return "the window was closed"
    for hours, limit in ((1, rules.per_hour), (24, rules.per_day)):
        # A strike may come a minute after it was counted.
        since = kill.at - timedelta(hours=hours) + timedelta(minutes=1)
        if sum(item.at > since for item in before) >= limit:
            return f"there were {limit} within {hours} h already"
    return ""
