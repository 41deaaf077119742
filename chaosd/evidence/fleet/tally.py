"""Count a workload's kills for each kind of failure, as in "survived 10 of 10 evictions".

One pass may be luck, so the report shows how much evidence there is. It keeps the kinds apart,
because evictions say nothing about crashes. It also keeps kills without a measurement apart from
those that were survived. For example, two passes, a failure and a kill that wasn't measured give
"survived 2 of 3 evictions and recovered from 1 more eviction, serving not measured".

The input is the workload's *assessments*: what each kill of the last 90 days proved of it. A drain
gives one for each workload that lost a pod, by chaosd's test requests to its Service. A drain that
didn't recover counts only against workloads whose check failed. A *witness* is the owner's own test
client. A tally only counts: ``progress`` decides whether a failure still needs a fix.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime
from itertools import islice
from statistics import median_low

from msgspec import Struct

from chaosd.evidence.coverage import CHECKED_BY, Basis, BlindSpot, name_blind_spots
from chaosd.evidence.fleet.failure_kind_status import Column, FailureKindStatus, Outdated
from chaosd.evidence.fleet.suspicion import Suspicion, find_suspicion
from chaosd.evidence.measurement import Measurement
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.checks.table import what_counts
from chaosd.evidence.wording.long_form import describe_measurement, explain_unmeasured, has_figures
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import nouns
from chaosd.history.revision import releases_since
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.shown import Method, Served
from chaosd.text import several

_MAX_LATEST = 10
"""Of how many dependencies a tally of cuts gives the newest figures."""


class Tally(Struct, frozen=True, rename="camel"):
    """How one workload came through one kind of failure. The fields are public JSON.

    Each of the ``kills`` is ``survived``, ``failed`` or ``unmeasured``.
    """

    action: FailureKind
    kills: int
    survived: int
    failed: int
    unmeasured: int
    recovered: int
    """After how many of the kills its pods were Ready again in time, whatever else failed."""
    last: datetime
    """The time of the newest kill."""
    releases: int | None = None
    """How many rollouts came since then; None if unknown."""
    typical: int | None = None
    """The median recovery, in seconds."""
    slowest: int | None = None
    """The longest recovery, in seconds."""
    methods: tuple[Method, ...] = ()
    """How chaosd checked whether it kept serving."""
    no_service: bool = False
    """Whether a kill found no Service to check."""
    why: str = ""
    """Why the newest unmeasured kill has no measurement."""
    why_method: str = ""
    """Why the newest check used no better method."""
    latest: str | None = None
    """The figures of the newest freeze, loss of the leader or of all pods, or witnessed kill."""
    last_kill: str | None = None
    """The id of the newest kill. ``last_failed_kill`` is that of the newest failed one."""
    last_failed_kill: str | None = None
    with_failed_probe: int = 0
    """In how many kills a probe (a query or URL) failed, whatever their outcome."""
    only_recovered: int = 0
    """How many ``unmeasured`` kills failed no test, but had none that can give a pass."""
    blind_spots: tuple[BlindSpot, ...] = ()
    """What the newest measurement could not see."""
    witnessed: int = 0
    """How many kills a witness judged."""
    lost_data: int = 0
    """In how many kills a witness lost writes."""
    without_drain: bool = False
    """Reboots and terminations without a drain have their own tally, beside those with one."""
    suspicion: Suspicion | None = None
    """The errors of other Services that came with the kills, if it may have caused them."""

    @property
    def status(self) -> FailureKindStatus:
        """The status that the counts amount to. One failure outweighs any number of survivals."""
        if self.failed:
            return FailureKindStatus.FAILED
        if self.survived:
            return FailureKindStatus.SURVIVED
        return FailureKindStatus.RECOVERED if self.only_recovered else FailureKindStatus.UNMEASURED

    @property
    def measured(self) -> int:
        """How many kills the workload either survived or failed."""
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
        """The report's column for this kind of failure."""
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
        # The loss of the leader or of all pods must cost an outage, so requests don't judge it.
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
        """Give a phrase such as "recovered from 3 evictions", with "more" if there were others."""
        singular, plural = self.nouns
        more = "more " if count < self.kills else ""
        return f"recovered from {several(count, more + singular, more + plural)}"

    @property
    def summary(self) -> str:
        """The counts in words, such as "survived 2 of 3 evictions"."""
        survived = f"survived {self.survived:,} of {several(self.measured, *self.nouns)}"
        recovered = self._recovered_from(self.unmeasured) if self.unmeasured else ""
        if self.missing:
            recovered += f", {self.what_counts} not measured"
        elif self.unmeasured and self.blind_spots:
            recovered += f", {name_blind_spots(self.blind_spots)}"
        return " and ".join(filter(None, (survived if self.measured else "", recovered)))


def count_by_kind(assessments: Iterable[WorkloadAssessment], release: str) -> tuple[Tally, ...]:
    """Count a workload's kills, given newest first, for each kind. Kinds that failed come first.

    ``release`` is the workload's present one, from which the rollouts since a kill are counted.
    """
    by_kind: dict[Column, list[WorkloadAssessment]] = {}
    for assessment in assessments:
        # A kill that is pending, or in which something else interfered, is no evidence.
        if assessment.outcome.is_conclusive:
            column = Column(assessment.kind, assessment.without_drain)
            by_kind.setdefault(column, []).append(assessment)
    counted = (_count_kind(same_kind, release) for same_kind in by_kind.values())
    return tuple(sorted(counted, key=lambda tally: (not tally.failed, tally.kind)))


def _count_kind(kills: Sequence[WorkloadAssessment], release: str) -> Tally:
    """Count a workload's kills of one kind, given newest first."""
    newest = kills[0]
    failed = [kill for kill in kills if kill.failed]
    missing = [kill for kill in kills if kill.outcome is Outcome.UNMEASURED]
    only_recovered = sum(kill.outcome is Outcome.RECOVERED for kill in kills)
    newest_measured = next((kill for kill in kills if kill.recovered and kill.is_decided), None)
    # A check says how the workload was judged only if it had a result, and no witness replaced it.
    judged = [kill.checks.result for kill in kills if kill.measurement.is_check_judged]
    checks = [check for check in judged if check.served is not Served.NOT_MEASURED]
    methods = {check.method for check in checks}
    typical, slowest = recovery_times(kills)
    return Tally(
        action=newest.kind,
        kills=len(kills),
        survived=sum(kill.outcome is Outcome.SURVIVED for kill in kills),
        failed=len(failed),
        unmeasured=len(missing) + only_recovered,
        recovered=sum(kill.recovered for kill in kills),
        last=newest.at,
        releases=releases_since(newest.revision.release, release),
        typical=typical,
        slowest=slowest,
        methods=tuple(method for method in Method if method in methods),
        no_service=any(check.served is Served.NO_SERVICE for check in checks),
        why=explain_unmeasured(missing[0].measurement) if missing else "",
        # Only a cut has a subject, and its `why` explains its result, not its method.
        why_method=checks[0].why if checks and checks[0].method and not newest.dependency else "",
        latest=_describe_latest(kills),
        last_kill=newest.kill_id,
        last_failed_kill=failed[0].kill_id if failed else None,
        with_failed_probe=sum(kill.has_failed_probe for kill in kills),
        only_recovered=only_recovered,
        blind_spots=newest_measured.coverage.blind_spots if newest_measured else (),
        witnessed=sum(bool(kill.witnessed) and kill.is_decided for kill in kills),
        lost_data=sum(kill.has_lost_data for kill in kills),
        without_drain=newest.without_drain,
        suspicion=find_suspicion(kills),
    )


def _describe_latest(assessments: Sequence[WorkloadAssessment]) -> str | None:
    """Give the figures of the newest kill, in a phrase that follows "it"; None if it has none."""
    # A cut from one dependency (its subject) says nothing about another, so each has its newest.
    newest: dict[str | None, Measurement] = {}
    for assessment in assessments:
        newest.setdefault(assessment.dependency, assessment.measurement)
    measurements = islice(filter(has_figures, newest.values()), _MAX_LATEST)
    return ". It ".join(map(describe_measurement, measurements)) or None


def outdated_kinds(
    assessments: Iterable[WorkloadAssessment], counted: Iterable[Tally]
) -> tuple[Outdated, ...]:
    """List the kinds of failure that a workload has met, but that have no tally in ``counted``.

    Their kills no longer count, because the workload's setup (its probes and the like) has changed.
    """
    current = {tally.column for tally in counted}
    newest = {}
    for kill in sorted(assessments, key=lambda assessment: assessment.at):
        column = Column(kill.kind, kill.without_drain)
        if kill.outcome.is_conclusive and kill.kill_id and column not in current:
            newest[column] = Outdated(kill.kind, kill.at, kill.kill_id, kill.without_drain)
    return tuple(newest[column] for column in sorted(newest))


def recovery_times(assessments: Iterable[WorkloadAssessment]) -> tuple[int | None, int | None]:
    """Return the median and the longest recovery in seconds; both None if none was timed."""
    seconds = [
        assessment.recovery_seconds
        for assessment in assessments
        if assessment.recovered and assessment.recovery_seconds is not None
    ]
    return (median_low(seconds), max(seconds)) if seconds else (None, None)
