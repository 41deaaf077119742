"""Sum up one workload's findings for its owner: its status, what to fix, and what is fixed.

A workload's status isn't simply its last result. A pass may be luck, a new *setup* (its probes,
hooks, resources and the like) may or may not be a fix, and a rollback brings a weakness back.
``standing`` decides what has become of each *finding*: a failure, or a weakness that a kill showed.
``Progress`` tells each problem once, by its worst finding. The worst of those is the status.

For example, web dropped connections in three evictions. That is three findings, and one thing to
fix. Findings and their fixes expire with the original kill, after 90 days.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from enum import StrEnum

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fleet.finding import Finding
from chaosd.evidence.fleet.later_kills import has_doubtful_timeouts, withdraws_pass
from chaosd.evidence.fleet.obstacles import Unjudged, why_unjudged
from chaosd.evidence.fleet.recent_assessments import RecentAssessments
from chaosd.evidence.fleet.standing import Fate, Findings, Standing, list_in_order, rank
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.tested_container import Tested
from chaosd.evidence.weakness_table import BALANCER_LAGS, NOT_SERVED, Explains, facts_of_weakness
from chaosd.evidence.wording.long_form import describe_failure
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import Weakness
from chaosd.text import as_sentence

FAILS_SOMETIMES = "It fails sometimes: a later kill passed, but chaosd saw no fix in between"


class ServiceStatus(StrEnum):
    """A workload's status in the report, from all its kills. Risks in its manifest don't count."""

    NEEDS_FIX = "needsFix"
    CHANGED = "changed"
    """The workload awaits a retest: its setup changed after a finding, a failure was forgiven,
    or its harm in real traffic may be chance."""
    PASSED = "passed"
    RECOVERED = "recovered"
    """The workload failed no test, but only its health check or connections were tested."""
    UNJUDGED = "unjudged"
    """The workload was Ready again, but its kills had no test that could have failed."""
    UNTESTED = "untested"
    FORGOTTEN = "forgotten"
    """Only of past weeks: the kills that counted then are now too old to be known."""


class StatusChange(Struct, frozen=True, gc=False):
    """A workload has had this status since ``at``."""

    at: datetime
    status: ServiceStatus


class ToFix(Struct, frozen=True, rename="camel"):
    """One cause for which a workload needs a fix: a weakness, or a failure that none explains."""

    code: str
    action: FailureKind | None = None
    """The kind of failure that last showed the cause; None if another workload was killed."""
    has_failed: bool = False
    """Whether the workload, or its ``backend``, did not survive a kill that showed the cause."""
    remedy: str | None = None
    """The suggested fix, as a patch or a sentence."""
    backend: str | None = None
    """The workload to whose frozen pod this one stayed connected, if that is the cause."""
    fails_sometimes: bool = False
    """Whether the workload has also passed that test since, without a fix."""
    is_withdrawn: bool = False
    """Whether a person has forgiven the failure."""
    may_be_chance: bool = False
    """Whether the cause is harm in real traffic that only one kill has shown."""
    is_cluster_dns: bool = False
    """Whether the workload is cluster DNS, and a node died with all its pods."""

    @property
    def cause(self) -> tuple[str, FailureKind | None]:
        """What the report groups by. Unexplained failures are kept apart by their kind."""
        return self.code, self.action if self.code == NOT_SERVED else None


class Fixed(Struct, frozen=True):
    """A fix, and the kill that confirmed it. ``caller`` made it, if not the workload itself."""

    code: str
    action: FailureKind
    at: datetime
    kill: str | None
    caller: str | None = None


type _Judged = tuple[Fate, Finding]


class Progress:
    """A workload's findings and fixes. The constructor replays all kills, and the rest only reads.

    ``present`` is the revision that the workload runs now. ``withdrawals`` are the times at which a
    person withdrew its failures, in Unix seconds.
    """

    def __init__(
        self,
        assessments: Iterable[WorkloadAssessment],
        present: Revision = UNKNOWN,
        withdrawals: Iterable[int] = (),
    ) -> None:
        self._findings = Findings(withdrawals)
        self._revision = UNKNOWN
        self._setup = UNKNOWN
        """The last revision whose setup is known."""
        self._newest: WorkloadAssessment | None = None
        self.changes: list[StatusChange] = []
        """The workload's past statuses, oldest first. A new setup shows only with its first kill.
        """
        self._begin_setup()
        for assessment in list_in_order(assessments):
            self._note_status(self._findings.forgive_until(assessment.at))
            self._move_to(assessment.revision)
            self._note_result(self._findings.add(assessment))
        self._move_to(present)
        self._note_status(self._findings.forgive_until())
        self._problems = _list_problems(self._findings, present)

    @classmethod
    def of_kills(
        cls,
        workload: str,
        kills: Iterable[Kill],
        now: datetime,
        present: Revision = UNKNOWN,
        withdrawals: Iterable[int] = (),
    ) -> Progress:
        """Follow one workload through the recorded kills that hit it in the last 90 days."""
        assessments = RecentAssessments((kill for kill in kills if workload in kill.workloads), now)
        return cls(assessments.of(workload), present, withdrawals)

    def _move_to(self, revision: Revision) -> None:
        if has_new_setup(self._setup, revision):
            self._begin_setup()
        self._revision, self._setup = revision, revision if revision.setup else self._setup

    def _begin_setup(self) -> None:
        """Move on to the workload's next setup, which starts without results."""
        self._unknown: dict[str, str] = {}
        self._setup_result = ServiceStatus.UNTESTED
        """The status that the setup has earned, apart from any findings."""
        self._passed_kinds: set[FailureKind] = set()
        self._doubted_kinds: set[FailureKind] = set()
        """The passed kinds whose last clear kill left the remaining pods timing out."""

    def _note_result(self, assessment: WorkloadAssessment) -> None:
        """Note whether this setup has passed, and what its kill could not rule out."""
        for code in assessment.shown.passed:
            self._unknown.pop(code, None)
        self._unknown |= assessment.shown.unknown
        has_result = self._setup_result in (ServiceStatus.PASSED, ServiceStatus.RECOVERED)
        loses_pass = withdraws_pass(assessment) and has_result
        if not (assessment.outcome.is_conclusive or loses_pass):
            return
        self._newest = assessment
        is_first_of_setup = self._setup_result is ServiceStatus.UNTESTED
        # To withstand is to fail nothing in a test that could have failed, even a health check.
        has_withstood = assessment.has_withstood and not assessment.has_failed_probe
        if has_withstood and assessment.aim.tested is Tested.APPLICATION:
            if assessment.outcome is Outcome.SURVIVED:
                self._setup_result = ServiceStatus.PASSED
            elif self._setup_result is not ServiceStatus.PASSED:
                self._setup_result = ServiceStatus.RECOVERED
            self._passed_kinds.add(assessment.kind)
            self._doubted_kinds.discard(assessment.kind)
        # The remaining pods timed out, which puts an earlier pass of this kind in doubt.
        elif has_doubtful_timeouts(assessment) and assessment.kind in self._passed_kinds:
            self._doubted_kinds.add(assessment.kind)
        # Any other kill without a pass leaves an earlier pass standing.
        elif loses_pass or self._setup_result is ServiceStatus.UNTESTED:
            self._setup_result = ServiceStatus.UNJUDGED
        if is_first_of_setup:
            self.changes.append(StatusChange(assessment.at, self.status))
        else:
            self._note_status(assessment.at)

    def _note_status(self, at: datetime | None) -> None:
        """Record the status as of a time, if it has changed."""
        if at and self.changes and self.changes[-1].status is not (status := self.status):
            self.changes.append(StatusChange(at, status))

    @property
    def status(self) -> ServiceStatus:
        """The workload's status. Any finding that isn't settled outranks a pass."""
        standings = (tracked.standing_in(self._revision) for tracked, _ in self._findings.all)
        worst = min(standings, default=Standing.ABSENT)
        if not worst.is_settled:
            return ServiceStatus.NEEDS_FIX if worst.needs_fix else ServiceStatus.CHANGED
        return ServiceStatus.UNJUDGED if self._doubted_kinds else self._setup_result

    @property
    def unjudged(self) -> Unjudged | None:
        """Why the workload has no clear result, if that is its status."""
        if self.status is not ServiceStatus.UNJUDGED:
            return None
        if self._doubted_kinds:
            return Unjudged.SLOW_PODS
        return why_unjudged(self._newest) if self._newest else None

    def standing_of_failure(self, kind: FailureKind, subject: str | None = None) -> Standing:
        """Return what has become of the workload's failures of one kind.

        ``subject`` is the dependency of a cut. Without it, any dependency counts.
        """
        return self._worst_standing(
            lambda finding: (
                finding.weakness is None
                and finding.assessment.kind is kind
                and subject in (None, finding.assessment.dependency)
            )
        )

    def standing_of_weakness(self, key: str) -> Standing:
        """Return what has become of the weakness with this ``Weakness.key``."""
        return self._worst_standing(lambda finding: finding.key == key)

    def _worst_standing(self, is_meant: Callable[[Finding], bool]) -> Standing:
        standings = (fate.standing for fate, finding in self._problems if is_meant(finding))
        return min(standings, default=Standing.ABSENT)

    def _select(self, *standings: Standing) -> list[_Judged]:
        return [(fate, finding) for fate, finding in self._problems if fate.standing in standings]

    def _list_unfixed(self) -> Iterator[Finding]:
        """Yield the findings that are neither settled nor forgiven."""
        for tracked, finding in self._findings.all:
            if not (tracked.is_forgiven or tracked.standing_in(self._revision).is_settled):
                yield finding

    @property
    def has_failure_to_withdraw(self) -> bool:
        """Whether ``chaosd forgive`` would change the report."""
        return any(finding.may_be_withdrawn for finding in self._list_unfixed())

    @property
    def withdrawn_kinds(self) -> set[FailureKind]:
        """The kinds whose last failure was withdrawn, whether or not a pass has followed."""
        last = {tracked.kind: tracked for tracked, _ in self._findings.all if tracked.is_failure}
        return {kind for kind, tracked in last.items() if tracked.is_forgiven}

    @property
    def failed_callers(self) -> set[str]:
        """The hashes of the Services whose errors a retest has yet to rule out."""
        return {caller for finding in self._list_unfixed() for caller in finding.failed_callers}

    def weaknesses(self, zone: str) -> Iterator[Weakness]:
        """Word what needs a fix: lost data, other failures from the newest on, then weaknesses.

        Dates are in ``zone``.
        """
        certain = self._select(Standing.OPEN, Standing.INTERMITTENT)
        # The same failure can be open with different explanations. It is told once.
        newest: dict[Hashable, _Judged] = {}
        for fate, finding in sorted(certain, key=_rank_by_urgency, reverse=True):
            if finding.weakness is None:
                newest.setdefault(finding.sort, (fate, finding))
        for fate, finding in newest.values():
            seen = f"it {describe_failure(finding.assessment, zone)}"
            if outage := finding.assessment.node_outage:
                seen += f". {as_sentence(outage.said).removesuffix('.')}"
            if fate.standing is Standing.INTERMITTENT:
                seen += f". {FAILS_SOMETIMES}"
            yield Weakness(finding.code, seen, finding.remedy, finding.assessment.dependency)
        yield from (finding.weakness for _, finding in certain if finding.weakness)

    @property
    def unknown(self) -> Mapping[str, str]:
        """Why a weakness could not be ruled out, by its key."""
        certain = {it.key for _, it in self._select(Standing.OPEN, Standing.INTERMITTENT)}
        unknown = {key: why for key, why in self._unknown.items() if key not in certain}
        doubted = filter(None, (it.weakness for _, it in self._select(Standing.MAY_BE_CHANCE)))
        return unknown | {weakness.key: weakness.said for weakness in doubted}

    @property
    def to_fix(self) -> tuple[ToFix, ...]:
        """The causes of the open findings, unless they may be chance."""
        return _list_causes(self._select(Standing.OPEN, Standing.INTERMITTENT))

    @property
    def to_retest(self) -> tuple[ToFix, ...]:
        """What an earlier setup showed, a person withdrew or may be chance, until its retest."""
        waiting = _list_causes(self._select(Standing.MAY_BE_CHANCE, Standing.UNCONFIRMED))
        withdrawn = _list_causes(self._select(Standing.WITHDRAWN))
        return *waiting, *(replace(cause, is_withdrawn=True) for cause in withdrawn)

    @property
    def fixed(self) -> tuple[Fixed, ...]:
        """The fixes that a kill has confirmed."""
        # A failure that weaknesses explain is only fixed through them.
        return tuple(
            Fixed(finding.code, finding.assessment.kind, fate.at, fate.kill_id)
            for fate, finding in self._select(Standing.FIXED)
            if fate.at and not finding.explained_by
        )


def _list_problems(findings: Findings, present: Revision) -> list[_Judged]:
    """List each problem once, by the finding that stands for it, in the order of their kills."""
    ranked = sorted(findings.all, key=lambda pair: rank(pair[0], present))
    worst: dict[Hashable, _Judged] = {}
    # The findings about the front door (the load balancer that chaosd called) are readings of one
    # failure, with opposite advice. So only those of one kill are told.
    door = next((finding for _, finding in ranked if finding.facts.is_at_front_door), None)
    # A lagging balancer needs a long preStop sleep. Other kills would suggest the usual one.
    if door and door.code == BALANCER_LAGS:
        ranked.sort(key=lambda pair: (rank(pair[0], present)[0], not _shares_fix(pair[1], door)))
    for tracked, finding in ranked:
        codes = finding.explained_by or {finding.code}
        is_at_door = all(facts_of_weakness(code).is_at_front_door for code in codes)
        if not (door and is_at_door and finding.assessment is not door.assessment):
            worst.setdefault(finding.key, (tracked.fate_in(present), finding))
    # If a failure is back, its earlier fix is void, whichever weaknesses explain it now.
    failed_at = {it.sort: it.assessment.at for _, it in findings.all if it.weakness is None}
    return [
        worst[key]
        for key in dict.fromkeys(finding.key for _, finding in findings.all)
        if key in worst and not _is_void(*worst[key], failed_at)
    ]


def _shares_fix(finding: Finding, door: Finding) -> bool:
    is_at_stop = finding.facts.explains is Explains.FAILURES_AT_STOP
    return is_at_stop and finding.assessment is door.assessment


def _is_void(fate: Fate, finding: Finding, failed_at: Mapping[Hashable, datetime]) -> bool:
    """Whether a fixed failure has come back. ``failed_at`` has the newest of each sort."""
    if finding.weakness or fate.standing is not Standing.FIXED:
        return False
    return fate.at is not None and failed_at[finding.sort] > fate.at


def _rank_by_urgency(judged: _Judged) -> tuple[bool, datetime]:
    """Rank lost data above all else, and a newer finding above an older one."""
    _, finding = judged
    return finding.assessment.has_lost_data, finding.assessment.at


def _list_causes(problems: Sequence[_Judged]) -> tuple[ToFix, ...]:
    """Turn problems into what there is to fix, without duplicates."""
    if not problems:
        return ()  # as for most of a fleet
    keys = {finding.key for _, finding in problems}
    with_failure: set[Hashable] = set()
    intermittent: set[Hashable] = set()
    for fate, finding in problems:
        with_failure.update(finding.explained_by)
        if fate.standing is Standing.INTERMITTENT:
            intermittent.update((finding.key, *finding.explained_by))
    causes = (
        ToFix(
            code=finding.code,
            action=finding.assessment.kind,
            has_failed=finding.weakness is None or finding.key in with_failure,
            remedy=finding.remedy or None,
            fails_sometimes=finding.key in intermittent,
            may_be_chance=finding.may_be_chance and finding.key not in with_failure,
            is_cluster_dns=finding.assessment.is_cluster_dns,
        )
        for _, finding in problems
        # A failure that a listed weakness explains is no second cause. That weakness stands for it.
        if keys.isdisjoint(finding.explained_by)
    )
    return tuple(dict.fromkeys(causes))
