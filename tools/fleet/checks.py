"""Judge chaosd by what the cluster saw and the teams did, never by its own records. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cached_property
from itertools import pairwise

from chaosd.evidence.fleet.report import Evidence
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, READY_TOO_EARLY
from tools.fleet.hits import Hit
from tools.fleet.services import CHARTS, SHOWN_BY, Service, Trait
from tools.fleet.teams import Fix, changes_setup

MAX_EVICTION_WAIT = 100
"""Goal: days."""
MAX_FIX_WAIT = 2
"""Goal: working days."""
MAX_PROGRAM_FIX_WAIT = 10 + MAX_FIX_WAIT
"""Goal: working days. The queue prefers a service's new release only once in 14 days."""
_DAY = timedelta(days=1)
_GENTLER = {"evict": (), "crash": ("evict",), "freeze": ("evict", "crash")}
_FAIL_AN_EVICTION = {DROPS_CONNECTIONS, READY_TOO_EARLY}
_PASS_COUNTS_FOR = 90 * _DAY
_FIX_COUNTS_FOR = 30 * _DAY


@dataclass(frozen=True)
class Truth:
    """What happened from ``start`` to ``end``, oldest first. An unfinished wait ends at ``end``."""

    services: Mapping[str, Service]
    hits: Sequence[Hit]
    fixes: Sequence[Fix]
    start: datetime
    end: datetime

    def longest_eviction_wait(self) -> float:
        """The most days that an eligible service went without an eviction."""
        eligible = (key for key, service in self.services.items() if service.is_eligible)
        return max(
            (later - earlier) / _DAY
            for key in eligible
            for earlier, later in pairwise([self.start, *self._times(key, "evict"), self.end])
        )

    def lone_fix_waits(self, *, of_setup: bool) -> list[float]:
        """Working days until each fix was tested that was made while no other was waiting."""
        return [
            _working_days(fix.at, tested)
            for fix, tested in self._tested.items()
            if changes_setup(fix.code) is of_setup and self._count_waiting(fix.at) == 1
        ]

    def chart_waits(self) -> list[list[float]]:
        """For each fixed chart, the working days until each of its services was tested."""
        waits: dict[str, list[float]] = {}
        for fix, tested in self._tested.items():
            if fix.chart:
                waits.setdefault(fix.chart, []).append(_working_days(fix.at, tested))
        return [*waits.values()]

    def unearned_hits(self) -> Iterator[Hit]:
        """Failures that came before the service had passed the gentler ones with that setup."""
        last: dict[tuple[str, str], Hit] = {}
        for hit in self.hits:
            before = (last.get((hit.workload, action)) for action in _GENTLER[hit.action])
            if not all(gentler and self._has_earned(gentler, hit) for gentler in before):
                yield hit
            last[hit.workload, hit.action] = hit

    def excluded_hits(self) -> Iterator[Hit]:
        """Failures that an owner's list, bad annotation or budget rules out."""
        for hit in self.hits:
            service = self.services[hit.workload]
            if not service.is_eligible or hit.action not in (service.design.actions or _GENTLER):
                yield hit

    def has_charts_first(self, report: Evidence) -> bool:
        """Whether the report begins with the charts that weren't fixed yet, and their weakness."""
        fixed = {fix.chart for fix in self.fixes if fix.at < report.now}
        expected = {(chart, code) for chart, code in CHARTS.items() if chart not in fixed}
        first = report.overview.causes[: len(expected)]
        named = {cause.code: ", ".join(cause.origins.values()) for cause in first}
        return all(f"from chart {chart}" in named.get(code, "") for chart, code in expected)

    def count_confirmed(self, at: datetime) -> int:
        """How many fixes were tested in the 30 days before, whose finding had not expired."""
        return sum(
            at - _FIX_COUNTS_FOR <= tested < at and self._was_found(fix, at - _PASS_COUNTS_FOR)
            for fix, tested in self._tested.items()
        )

    def _was_found(self, fix: Fix, since: datetime) -> bool:
        return any(since <= at < fix.at for at in self._times(fix.workload, SHOWN_BY[fix.code]))

    def _has_earned(self, gentler: Hit, hit: Hit) -> bool:
        design = self.services[hit.workload].design
        if design.trait is Trait.WORKER and hit.action not in (design.actions or ()):
            return False  # it can only recover
        is_current = gentler.setup == hit.setup and hit.at - gentler.at <= _PASS_COUNTS_FOR
        return is_current and not gentler.weaknesses & _FAIL_AN_EVICTION

    def _times(self, workload: str, action: str) -> Iterator[datetime]:
        return (hit.at for hit in self.hits if hit.workload == workload and hit.action == action)

    @cached_property
    def _tested(self) -> dict[Fix, datetime]:
        tested = {}
        for fix in self.fixes:
            times = self._times(fix.workload, SHOWN_BY[fix.code])
            tested[fix] = next((at for at in times if at > fix.at), self.end)
        return tested

    def _count_waiting(self, at: datetime) -> int:
        return sum(fix.at <= at < tested for fix, tested in self._tested.items())


def _working_days(since: datetime, until: datetime) -> float:
    """The days between two times, without Saturdays and Sundays. Nights count."""
    days = 0.0
    midnight = since.replace(hour=0, minute=0, second=0, microsecond=0)
    while midnight < until:
        if midnight.weekday() < 5:
            days += (min(until, midnight + _DAY) - max(since, midnight)) / _DAY
        midnight += _DAY
    return days
