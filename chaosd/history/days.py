"""How many kills there were on each day of the last year, and for which days that isn't known.

Each kill is in one of three places: the history, which knows it by itself for 90 days; the
history's sums, which count it by day after that; or the ``days`` of a ledger of format 3, which
counted kills before there was a history.
"""

from collections.abc import Iterator
from datetime import date, datetime, timedelta
from zoneinfo import ZoneInfo

from msgspec import Struct

from chaosd.history.answer import KnownKills
from chaosd.history.gaps import EPOCH, RECORDS_LOST, Gap, to_minute
from chaosd.history.records import DAYS_KEPT, DayCounts, count_by_day, is_summed, totals_only_until
from chaosd.ledger.ledger import Ledger

_DAY = timedelta(days=1)


class DayOfKills(Struct, frozen=True):
    """How many real kills are on record for a day, in all and by policy."""

    day: date
    kills: int
    policies: dict[str, int]


class IncompleteDays(Struct, frozen=True):
    """Kills may be missing from the ``first`` day (None: from any earlier one) to the ``last``."""

    first: date | None
    last: date
    why: str

    def has(self, day: date) -> bool:
        return (self.first or date.min) <= day <= self.last


class Days(Struct, frozen=True):
    """The days with kills, newest first, as they begin and end in ``zone``. Any other day had no
    kill, unless it is among the ``incomplete`` ones."""

    now: datetime
    zone: str
    days: tuple[DayOfKills, ...]
    incomplete: tuple[IncompleteDays, ...]

    def of_policy(self, policy: str) -> Days:
        """These days with only the kills of one policy."""
        days = tuple(
            DayOfKills(day.day, count, {policy: count})
            for day in self.days
            if (count := day.policies.get(policy))
        )
        return Days(self.now, self.zone, days, self.incomplete)


def count_days(known: KnownKills, ledger: Ledger, now: datetime) -> Days:
    """Count the kills of the last 400 days. Raises CallFailed while it reads the history."""
    sums = known.sums
    counts: DayCounts = {day: dict(tally.kills) for day, tally in ledger.days.items()}
    for day, policies in sums.days.items() if sums else ():
        for policy, count in policies.items():
            by_policy = counts.setdefault(day, {})
            by_policy[policy] = by_policy.get(policy, 0) + count
    kills = (kill for kill in known.all() if not (sums and is_summed(kill, sums)))
    counts = count_by_day(kills, known.zone, counts)
    oldest = now.astimezone(ZoneInfo(known.zone)).date() - timedelta(days=DAYS_KEPT)
    days = tuple(
        DayOfKills(day, sum(policies.values()), dict(sorted(policies.items())))
        for day, policies in sorted(counts.items(), reverse=True)
        if day >= oldest and any(policies.values())
    )
    not_kept = IncompleteDays(None, oldest - _DAY, f"kills are counted for {DAYS_KEPT} days")
    incomplete = [span for span in _incomplete_days(known, ledger, now) if span.last >= oldest]
    if all(span.first for span in incomplete):
        incomplete.append(not_kept)
    incomplete.sort(key=lambda span: span.last, reverse=True)
    return Days(now, known.zone, days, tuple(incomplete))


def _incomplete_days(known: KnownKills, ledger: Ledger, now: datetime) -> Iterator[IncompleteDays]:
    """The days of each gap in the history, except those that the ledger has counted."""
    zone = ZoneInfo(known.zone)
    for gap in _gaps(known, now):
        first = None if gap.since == EPOCH else gap.since.astimezone(zone).date()
        last = min(gap.until, now).astimezone(zone).date()
        if not ledger.days:
            yield IncompleteDays(first, last, gap.why)
            continue
        # The ledger counted a kill a day after it ended, so it has only a part of its last day.
        counted_from = min(ledger.days)
        counted_before = max(ledger.days)
        if last >= counted_before:
            yield IncompleteDays(max(first or date.min, counted_before), last, gap.why)
        if (first or date.min) < counted_from:
            why = gap.why if last < counted_from else f"the records begin on {counted_from}"
            yield IncompleteDays(first, min(last, counted_from - _DAY), why)


def _gaps(known: KnownKills, now: datetime) -> Iterator[Gap]:
    """Every span in which the history may have missed kills. Exhaust ``known.all()`` first."""
    began = known.begins or now
    yield Gap(f"the history begins at {to_minute(began, known.zone)}", until=began)
    yield from known.gaps
    if known.sums is None:
        return
    yield from (Gap(RECORDS_LOST, *span) for span in known.sums.gaps)
    until = totals_only_until(known.sums)
    if until > began:
        yield Gap("older kills are known only as totals of workloads", began, until)
