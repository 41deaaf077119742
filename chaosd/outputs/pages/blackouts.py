"""The deny windows of policies, with their names and hours, for the calendar."""

from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, date, datetime, time, timedelta
from zoneinfo import ZoneInfo

from msgspec import Struct

from chaosd.config.model import Policy
from chaosd.schedule.windows import Rule, describe, holding

_DAY = timedelta(days=1)
_YEAR = timedelta(days=366)
_MAX_A_DAY = 5


class Blackout(Struct, frozen=True):
    """A deny window. ``next`` is when it begins or began; None if not within a year."""

    name: str
    when: str
    next: datetime | None
    policies: tuple[str, ...]


def list_blackouts(policies: Iterable[Policy], now: datetime) -> list[Blackout]:
    """List each deny window once, the next one first."""
    blackouts = []
    for (rule, zone), names in _group(policies).items():
        intervals = holding(rule, ZoneInfo(zone), now, now + _YEAR, wide=True)
        begins = next((start for start, end in intervals if end > now), None)
        when = describe(replace(rule, name=""), zone)
        blackouts.append(Blackout(rule.name, when, begins, tuple(names)))
    return sorted(blackouts, key=lambda blackout: blackout.next or now + 2 * _YEAR)


def blackouts_by_day(
    policies: Iterable[Policy], first: date, end: date, local: ZoneInfo
) -> dict[date, tuple[str, ...]]:
    """Name the blackouts of each day before ``end``, such as ``blackout lunch 12:00-13:00``."""

    def midnight(day: date) -> datetime:
        return datetime.combine(day, time(), local).astimezone(UTC)

    after, until = midnight(first), midnight(end)
    days: dict[date, list[str]] = {}
    for rule, zone in _group(policies):
        label = f"blackout {rule.name}".rstrip()
        for start, stop in holding(rule, ZoneInfo(zone), after, until, wide=True):
            day = max(start, after).astimezone(local).date()
            while midnight(day) < min(stop, until):
                begins = f"{max(start, midnight(day)).astimezone(local):%H:%M}"
                is_cut = stop >= midnight(day + _DAY)
                ends = "24:00" if is_cut else f"{stop.astimezone(local):%H:%M}"
                days.setdefault(day, []).append(f"{label} {begins}-{ends}")
                day += _DAY
    return {day: tuple(labels[:_MAX_A_DAY]) for day, labels in days.items()}


def _group(policies: Iterable[Policy]) -> dict[tuple[Rule, str], list[str]]:
    """The names of the policies that have each deny window, with its time zone."""
    groups: dict[tuple[Rule, str], list[str]] = {}
    for policy in policies:
        for rule in dict.fromkeys(policy.windows.deny):
            groups.setdefault((rule, policy.windows.zone), []).append(policy.name)
    return groups
