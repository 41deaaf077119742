"""Count a workload's kills for each kind of failure, as in "survived 10 of 10 evictions".

One pass may be luck, so the report shows how much evidence there is. It keeps the kinds apart,
because evictions say nothing about crashes. It also keeps kills without a measurement apart from
those that were survived. For example, two passes, a failure and a kill that wasn't measured give
"survived 2 of 3 evictions and recovered from 1 more eviction, serving not measured".

A tally only counts. ``progress`` decides whether a failure still needs a fix.

A kill counts for 90 days, unless it was inconclusive. A drain counts for each workload that lost a
pod, by its own Service check. One that didn't recover counts only against workloads whose check
failed.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime
from itertools import islice
from statistics import median_low

from msgspec import Struct

from chaosd.evidence.coverage import CHECKED_BY, Basis, BlindSpot, name_blind_spots
from chaosd.evidence.fleet.failure_kind_status import Column, FailureKindStatus, Outdated
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.checks.table import what_counts
from chaosd.evidence.wording.measurement import (
    describe_measurement,
    explain_unmeasured,
    has_figures,
)
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import nouns
from chaosd.history.revision import releases_since
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.shown import Method, Served
from chaosd.text import several

_MAX_LATEST = 10


class Tally(Struct, frozen=True, rename="camel"):
    """How one workload came through one kind of failure.

    Each of the ``kills`` is ``survived``, ``failed`` or ``unmeasured``. ``releases`` counts those
    since the ``last`` kill (None if unknown). ``typical`` is the median recovery in seconds.
    ``methods`` say how serving was checked, and ``no_service`` that there was nothing to check.
    ``why`` explains the newest unmeasured kill, and ``why_method`` why the newest check used no
    better method. ``latest`` has the figures of the newest freeze, loss of the leader or of all
    pods, or kill with a witness. ``last_kill`` and ``last_failed_kill`` are ids of kills.
    ``with_failed_probe`` counts the kills during which a probe failed, whatever their outcome.

    ``only_recovered`` counts those of the ``unmeasured`` kills that have the outcome ``recovered``.
    ``blind_spots`` are what the newest measurement could not see. ``witnessed`` counts the
    kills that a witness judged, and ``lost_data`` those in which it lost writes. Reboots and
    terminations ``without_drain`` have a tally of their own, beside those after a drain.
    """

    action: FailureKind
    kills: int
    survived: int
    failed: int
    unmeasured: int
    recovered: int
    last: datetime
    releases: int | None = None
    typical: int | None = None
    slowest: int | None = None
    methods: tuple[Method, ...] = ()
    no_service: bool = False
    why: str = ""
    why_method: str = ""
    latest: str | None = None
    last_kill: str | None = None
    last_failed_kill: str | None = None
    with_failed_probe: int = 0
    only_recovered: int = 0
    blind_spots: tuple[BlindSpot, ...] = ()
    witnessed: int = 0
    lost_data: int = 0
    without_drain: bool = False

    @property
    def status(self) -> FailureKindStatus:
        """The status that the counts amount to. One failure outweighs any number of survivals."""
        if self.failed:
            return FailureKindStatus.FAILED
        if not self.measured:
            return (
                FailureKindStatus.RECOVERED if self.only_recovered else FailureKindStatus.UNMEASURED
            )
        return FailureKindStatus.SURVIVED

    @property
    def measured(self) -> int:
        """How many kills it either survived or didn't."""
        return self.survived + self.failed

    @property
    def kind(self) -> str:
        """The kind of failure, such as "evictions"."""
        return self.nouns[1]

    @property
    def nouns(self) -> tuple[str, str]:
        """The kind of failure, in the singular and the plural."""
        return nouns(self.action, without_drain=self.without_drain)

    @property
    def column(self) -> Column:
        """Where the report shows it."""
        return Column(self.action, self.without_drain)

    @property
    def what_counts(self) -> str:
        """What is judged besides the recovery, such as "serving"."""
        return what_counts(self.action)

    @property
    def how_checked(self) -> str:
        """How serving was checked, for people; "" if it never was."""
        if self.witnessed:
            bases = (Basis.WITNESS, *map(Basis, self.methods))
            return f"checked by {' and '.join(CHECKED_BY[basis] for basis in bases)}"
        if self.action.extent is Extent.LEADER:
            return f"judged by {CHECKED_BY[Basis.FAILOVER]}" if self.missing < self.kills else ""
        if self.action.extent is Extent.ALL:
            return "judged by recovery alone"
        if self.methods:
            methods = (CHECKED_BY[Basis(method)] for method in self.methods)
            return f"checked by {' and '.join(methods)}"
        return "no Service to check" if self.no_service else ""

    @property
    def missing(self) -> int:
        """How many of the ``unmeasured`` kills lack a measurement that they should have."""
        return self.unmeasured - self.only_recovered

    @property
    def not_measured(self) -> str:
        """What is unknown, such as "recovered from 3 evictions, serving not measured"."""
        return f"{self._recovered_from(self.missing)}, {self.what_counts} not measured"

    def _recovered_from(self, count: int) -> str:
        singular, plural = self.nouns
        more = "more " if count < self.kills else ""
        return f"recovered from {several(count, more + singular, more + plural)}"

    @property
    def summary(self) -> str:
        """The counts in words."""
        survived = f"survived {self.survived:,} of {several(self.measured, *self.nouns)}"
        recovered = self._recovered_from(self.unmeasured) if self.unmeasured else ""
        if self.missing:
            recovered += f", {self.what_counts} not measured"
        elif self.unmeasured and self.blind_spots:
            recovered += f", {name_blind_spots(self.blind_spots)}"
        return " and ".join(filter(None, (survived if self.measured else "", recovered)))


def tallies(assessments: Iterable[WorkloadAssessment], release: str) -> tuple[Tally, ...]:
    """Count a workload's kills, given newest first, by kind and worst first.

    ``release`` is the one that it has now.
    """
    by_kind: dict[Column, list[WorkloadAssessment]] = {}
    for assessment in assessments:
        if assessment.outcome.is_conclusive:
            by_kind.setdefault(_column_of(assessment), []).append(assessment)
    counted = (_tally(same_kind, release) for same_kind in by_kind.values())
    return tuple(sorted(counted, key=lambda tally: (not tally.failed, tally.kind)))


def _column_of(assessment: WorkloadAssessment) -> Column:
    return Column(assessment.kind, assessment.without_drain)


def _tally(assessments: Sequence[WorkloadAssessment], release: str) -> Tally:
    newest = assessments[0]
    missing = [assessment for assessment in assessments if assessment.outcome is Outcome.UNMEASURED]
    only_recovered = sum(assessment.outcome is Outcome.RECOVERED for assessment in assessments)
    checked = next(
        (
            assessment
            for assessment in assessments
            if assessment.recovered and assessment.is_decided
        ),
        None,
    )
    judged = (
        assessment.checks.result
        for assessment in assessments
        if assessment.measurement.is_check_judged
    )
    checks = [check for check in judged if check.served is not Served.NOT_MEASURED]
    methods = {check.method for check in checks}
    typical, slowest = recovery_times(assessments)
    return Tally(
        action=newest.kind,
        kills=len(assessments),
        survived=sum(assessment.outcome is Outcome.SURVIVED for assessment in assessments),
        failed=sum(assessment.failed for assessment in assessments),
        unmeasured=len(missing) + only_recovered,
        recovered=sum(assessment.recovered for assessment in assessments),
        last=newest.at,
        releases=releases_since(newest.revision.release, release),
        typical=typical,
        slowest=slowest,
        methods=tuple(method for method in Method if method in methods),
        no_service=any(check.served is Served.NO_SERVICE for check in checks),
        why=explain_unmeasured(missing[0].measurement) if missing else "",
        why_method=checks[0].why if checks and checks[0].method and not newest.subject else "",
        latest=_describe_latest(assessments),
        last_kill=newest.kill_id,
        last_failed_kill=next(
            (assessment.kill_id for assessment in assessments if assessment.failed), None
        ),
        with_failed_probe=sum(assessment.has_failed_probe for assessment in assessments),
        only_recovered=only_recovered,
        blind_spots=checked.coverage.blind_spots if checked else (),
        witnessed=sum(
            bool(assessment.witnessed) and assessment.is_decided for assessment in assessments
        ),
        lost_data=sum(assessment.has_lost_data for assessment in assessments),
        without_drain=newest.without_drain,
    )


def _describe_latest(assessments: Sequence[WorkloadAssessment]) -> str | None:
    """The figures of the newest assessment, or of the newest for each dependency."""
    newest: dict[str | None, WorkloadAssessment] = {}
    for assessment in assessments:
        newest.setdefault(assessment.subject, assessment)
    measured = (assessment for assessment in newest.values() if has_figures(assessment.measurement))
    return (
        ". It ".join(
            describe_measurement(assessment.measurement)
            for assessment in islice(measured, _MAX_LATEST)
        )
        or None
    )


def outdated_kinds(
    assessments: Iterable[WorkloadAssessment], counted: Iterable[Tally]
) -> tuple[Outdated, ...]:
    """The kinds of failure among a workload's assessments of which none counts any more."""
    current = {tally.column for tally in counted}
    newest = {
        column: Outdated(column.action, assessment.at, assessment.kill_id, column.without_drain)
        for assessment in sorted(assessments, key=lambda assessment: assessment.at)
        if assessment.outcome.is_conclusive
        and assessment.kill_id
        and (column := _column_of(assessment)) not in current
    }
    return tuple(newest[kind] for kind in sorted(newest))


def recovery_times(assessments: Iterable[WorkloadAssessment]) -> tuple[int | None, int | None]:
    """The median and the longest recovery, in seconds."""
    seconds = [
        assessment.seconds
        for assessment in assessments
        if assessment.recovered and assessment.seconds is not None
    ]
    return (median_low(seconds), max(seconds)) if seconds else (None, None)
