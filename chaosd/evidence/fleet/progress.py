"""Follow one workload through its kills: what is open, and which fixes are confirmed.

A workload's status isn't simply its last result. A pass may be luck, a new setup may or may not be
a fix, and a rollback brings a weakness back. So ``Progress`` replays the kills, oldest first, and
keeps track of each finding. For example:

    web drops connections in an eviction      open: it needs a fix
    its owner adds a preStop hook             unconfirmed: it awaits a retest
    the next eviction drops none              confirmed: it has passed

After ``chaosd forgive``, a failure is *withdrawn*, and also awaits a retest.

Only this decides whether something is fixed. The report, ``after``, messages and the pages all ask
it. Whether a kill may be repeated is another question: see ``later_kills``.

A weakness that failed no kill, and disappears within one release, leaves the list but doesn't count
as fixed. Findings and their fixes expire with the original kill.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, datetime
from enum import Enum, StrEnum, auto

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.codes import BALANCER_LAGS, NOT_SERVED, Explains, facts_of_weakness
from chaosd.evidence.fleet.finding import Finding
from chaosd.evidence.fleet.later_kills import has_doubtful_timeouts, withdraws_pass
from chaosd.evidence.fleet.obstacles import Unjudged, why_unjudged
from chaosd.evidence.fleet.recent_assessments import RecentAssessments
from chaosd.evidence.hit import Tested
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.measurement import describe_failure
from chaosd.evidence.workload_assessment import WorkloadAssessment, by_setup
from chaosd.history.records import Kill
from chaosd.history.revision import has_same_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import Weakness
from chaosd.text import as_sentence

FAILS_SOMETIMES = "It fails sometimes: a later kill passed, but chaosd saw no fix in between"


class ServiceStatus(StrEnum):
    """What the kills of all kinds come to. Risks from the nightly scan don't count."""

    NEEDS_FIX = "needsFix"
    CHANGED = "changed"
    """It awaits a retest: its setup has changed since a finding, or a person withdrew a failure."""
    PASSED = "passed"
    RECOVERED = "recovered"
    """It has withstood its tests, but those were only of a health check or of connections."""
    UNJUDGED = "unjudged"
    """It was Ready again, but its kills had no test that could have failed."""
    UNTESTED = "untested"
    FORGOTTEN = "forgotten"
    """Only of past weeks: the kills that counted then are now too old to be known."""


class Standing(Enum):
    """What has become of a finding, worst first."""

    OPEN = auto()
    INTERMITTENT = auto()
    """It fails sometimes: a pass followed, but not the change that a fix needs."""
    WITHDRAWN = auto()
    """A person has forgiven it, and no kill has repeated the test since."""
    UNCONFIRMED = auto()
    """The setup has changed, and no kill has confirmed a fix."""
    FIXED = auto()
    ABSENT = auto()
    """It is not on record, or has gone without a fix."""

    @property
    def needs_fix(self) -> bool:
        return self in (Standing.OPEN, Standing.INTERMITTENT)


class StatusChange(Struct, frozen=True, gc=False):
    """A workload has had this status since ``at``."""

    at: datetime
    status: ServiceStatus


class ToFix(Struct, frozen=True, rename="camel"):
    """A weakness, or a failure that no weakness explains.

    ``action`` is the kind of failure that last showed it; None if another workload was killed.
    ``backend`` is the workload on whose frozen pod it stayed. ``has_failed``: the workload, or that
    backend, did not survive a kill that showed it. ``fails_sometimes``: it has also passed that
    test since, without a fix. ``is_withdrawn``: a person has forgiven it. ``is_cluster_dns``: the
    workload is cluster DNS, and a node died with all its pods.
    """

    code: str
    action: FailureKind | None = None
    has_failed: bool = False
    remedy: str | None = None
    backend: str | None = None
    fails_sometimes: bool = False
    is_withdrawn: bool = False
    is_cluster_dns: bool = False

    @property
    def cause(self) -> tuple[str, FailureKind | None]:
        """What the report groups by. Failed callers have no known cause, so their kind counts."""
        return self.code, self.action if self.code == NOT_SERVED else None


class Fixed(Struct, frozen=True):
    """A fix, and the kill that confirmed it. ``caller`` made it, if not the workload itself."""

    code: str
    action: FailureKind
    at: datetime
    kill: str | None
    caller: str | None = None


class Progress:
    """Tracks a workload's findings and fixes, from its assessments and its present setup.

    ``withdrawals`` are the times at which a person withdrew its failures, in Unix seconds.
    """

    def __init__(
        self,
        assessments: Iterable[WorkloadAssessment],
        setup: Revision = UNKNOWN,
        withdrawals: Iterable[int] = (),
    ) -> None:
        self._withdrawals = sorted(withdrawals)  # those that are still to come
        self._withdrawn: dict[object, Finding] = {}
        self.withdrawn_kinds: set[FailureKind] = set()
        """The kinds whose last failure was withdrawn, whether or not a pass has followed."""
        self._open: dict[object, Finding] = {}
        self._unconfirmed: dict[object, Finding] = {}
        self._confirmed: dict[object, tuple[Finding, WorkloadAssessment]] = {}
        self._unknown: dict[str, str] = {}
        self._setup_result = ServiceStatus.UNTESTED
        """The status that the present setup has earned, apart from any findings."""
        self._passed_kinds: set[FailureKind] = set()
        self._doubted_kinds: set[FailureKind] = set()
        """Those of the passed kinds whose last clear kill left the remaining pods timing out."""
        self._newest: WorkloadAssessment | None = None
        self.changes: list[StatusChange] = []
        """Oldest first. A new setup shows only with its first kill."""
        for each_setup, of_setup in reversed([*by_setup(assessments, setup)]):
            self._begin_setup(each_setup)
            for assessment in reversed(of_setup):
                while self._withdrawals and self._withdrawals[0] <= assessment.at.timestamp():
                    self._withdraw()
                self._add(assessment)
        while self._withdrawals:
            self._withdraw()

    @classmethod
    def of_kills(
        cls,
        workload: str,
        kills: Iterable[Kill],
        now: datetime,
        setup: Revision = UNKNOWN,
        withdrawals: Iterable[int] = (),
    ) -> Progress:
        """Follow one workload through those of the kills that hit it, and still count."""
        assessments = RecentAssessments((kill for kill in kills if workload in kill.workloads), now)
        return cls(assessments[workload] if workload in assessments else (), setup, withdrawals)

    def standing_of_failure(self, kind: FailureKind, subject: str | None = None) -> Standing:
        """Judge its failures of one kind. Without a ``subject``, any dependency counts."""
        return self._worst_standing(
            lambda finding: (
                finding.weakness is None
                and finding.assessment.kind is kind
                and subject in (None, finding.assessment.subject)
            )
        )

    def standing_of_weakness(self, key: str) -> Standing:
        """Judge the weakness with this ``Weakness.key``."""
        return self._worst_standing(lambda finding: finding.key == key)

    def _worst_standing(self, is_meant: Callable[[Finding], bool]) -> Standing:
        findings: dict[Standing, Iterable[Finding]] = {
            Standing.OPEN: (each for each in self._open.values() if not each.is_intermittent),
            Standing.INTERMITTENT: self._open.values(),
            Standing.WITHDRAWN: self._withdrawn.values(),
            Standing.UNCONFIRMED: self._unconfirmed.values(),
            Standing.FIXED: (finding for finding, _ in self._list_fixes()),
        }
        return next(
            (each for each in findings if any(map(is_meant, findings[each]))), Standing.ABSENT
        )

    def _list_fixes(self) -> Iterator[tuple[Finding, WorkloadAssessment]]:
        """Yield the findings that a retest has closed, unless luck may have done that."""
        for finding, retest in self._confirmed.values():
            if not finding.may_be_hidden_in(retest):
                yield finding, retest

    @property
    def has_failure_to_withdraw(self) -> bool:
        """Whether ``chaosd forgive`` would change the report."""
        return any(each.may_be_withdrawn for each in (self._open | self._unconfirmed).values())

    @property
    def status(self) -> ServiceStatus:
        if self._open:
            return ServiceStatus.NEEDS_FIX
        if self._unconfirmed or self._withdrawn:
            return ServiceStatus.CHANGED
        return ServiceStatus.UNJUDGED if self._doubted_kinds else self._setup_result

    @property
    def unjudged(self) -> Unjudged | None:
        """Why it can't be judged, if that is its status."""
        is_unjudged = self.status is ServiceStatus.UNJUDGED
        if is_unjudged and self._doubted_kinds:
            return Unjudged.SLOW_PODS
        return why_unjudged(self._newest) if is_unjudged and self._newest else None

    def _begin_setup(self, setup: Revision) -> None:
        self._unconfirmed |= self._open
        self._open = {}
        self._unknown = {}
        self._setup_result = ServiceStatus.UNTESTED
        self._passed_kinds, self._doubted_kinds = set(), set()
        # A rollback brings back what that setup showed.
        for key, (finding, retest) in [*self._confirmed.items()]:
            then = finding.assessment.revision
            if has_same_setup(then, setup) and not has_same_setup(then, retest.revision):
                self._open[key] = self._confirmed.pop(key)[0]
        for key, finding in [*self._unconfirmed.items()]:
            if has_same_setup(finding.assessment.revision, setup):
                self._open[key] = self._unconfirmed.pop(key)

    def _withdraw(self) -> None:
        """Apply the next withdrawal to the failures, and to the weaknesses of those kills."""
        at = datetime.fromtimestamp(self._withdrawals.pop(0), UTC)
        for findings in (self._open, self._unconfirmed):
            for key, finding in [*findings.items()]:
                if finding.may_be_withdrawn:
                    self._withdrawn[key] = replace(findings.pop(key), is_intermittent=False)
                    if finding.assessment.has_own_failure:
                        self.withdrawn_kinds.add(finding.assessment.kind)
        if self.changes and self.changes[-1].status is not self.status:
            self.changes.append(StatusChange(at, self.status))

    def _add(self, assessment: WorkloadAssessment) -> None:
        if assessment.is_forgiven and self._withdrawals and not assessment.has_lost_data:
            # Forgiving has replaced its verdict, but until then it had not recovered.
            assessment = replace(assessment, outcome=Outcome.FAILED, stayed_down=True)
        self._retest_withdrawn(assessment)
        self._retest_old_setups(assessment)
        self._retest_this_setup(assessment)
        findings = [Finding(assessment, weakness) for weakness in assessment.stored_weaknesses]
        if assessment.has_own_failure:
            findings.append(Finding(assessment))
            self.withdrawn_kinds.discard(assessment.kind)
        if any(finding.facts.is_at_front_door for finding in findings):
            self._drop_front_door_findings()
        elif BALANCER_LAGS in self._open:
            # This kill's usual sleep would undo the longer one that the balancer needs.
            findings = [
                finding
                for finding in findings
                if finding.code not in self._open
                or finding.facts.explains is not Explains.FAILURES_AT_STOP
            ]
        for finding in findings:
            self._open_finding(finding)
        self._unknown |= assessment.shown.unknown
        self._update_status(assessment)

    def _update_status(self, assessment: WorkloadAssessment) -> None:
        """Note whether this setup has passed, and record a change of the status."""
        has_result = self._setup_result in (ServiceStatus.PASSED, ServiceStatus.RECOVERED)
        loses_pass = withdraws_pass(assessment) and has_result
        if not (assessment.outcome.is_conclusive or loses_pass):
            return
        self._newest = assessment
        is_first_of_setup = self._setup_result is ServiceStatus.UNTESTED
        has_withstood = assessment.has_withstood and not assessment.has_failed_probe
        if has_withstood and assessment.aim.tested is Tested.APPLICATION:
            if assessment.outcome is Outcome.SURVIVED:
                self._setup_result = ServiceStatus.PASSED
            elif self._setup_result is not ServiceStatus.PASSED:
                self._setup_result = ServiceStatus.RECOVERED
            self._passed_kinds.add(assessment.kind)
            self._doubted_kinds.discard(assessment.kind)
        elif has_doubtful_timeouts(assessment) and assessment.kind in self._passed_kinds:
            self._doubted_kinds.add(assessment.kind)
        elif loses_pass or self._setup_result is ServiceStatus.UNTESTED:
            self._setup_result = ServiceStatus.UNJUDGED
        if is_first_of_setup or self.changes[-1].status is not self.status:
            self.changes.append(StatusChange(assessment.at, self.status))

    def _open_finding(self, finding: Finding) -> None:
        """Open a finding, in place of any earlier one with its key."""
        key = finding.key
        earlier = self._open.get(key)
        replaced = self._unconfirmed.pop(key, earlier)
        self._open[key] = replace(
            finding,
            is_established=earlier is not None and not earlier.may_be_withdrawn,
            inherited=replaced.failed_checks if replaced else (),
        )
        self._withdrawn.pop(key, None)
        self._confirmed.pop(key, None)
        self._confirmed.pop((finding.sort, frozenset()), None)

    def _drop_front_door_findings(self) -> None:
        """Make room for a newer finding about the load balancer, which replaces them all."""
        for findings in (self._open, self._unconfirmed):
            for key, finding in [*findings.items()]:
                codes = finding.explained_by or {finding.code}
                if all(facts_of_weakness(code).is_at_front_door for code in codes):
                    del findings[key]

    def _retest_withdrawn(self, assessment: WorkloadAssessment) -> None:
        """Let a clear retest replace withdrawn findings. Only after a change has it fixed them."""
        has_passed = assessment.outcome.has_passed and not assessment.has_failed_probe
        for key, finding in [*self._withdrawn.items()]:
            if finding.is_fixed_in(assessment):
                self._confirmed[key] = self._withdrawn.pop(key), assessment
            elif finding.is_repeated_by(assessment) and (has_passed or assessment.failed):
                del self._withdrawn[key]

    def _retest_old_setups(self, assessment: WorkloadAssessment) -> None:
        for key, finding in [*self._unconfirmed.items()]:
            if finding.is_ruled_out_by(assessment):
                self._confirmed[key] = self._unconfirmed.pop(key), assessment

    def _retest_this_setup(self, assessment: WorkloadAssessment) -> None:
        """Close the open findings that this kill shows to be gone, and record confirmed fixes.

        A survival alone ends no failure, since the same setup can fail one kill in two. The
        weaknesses that explain such a failure stay too, because they have its fix.
        """
        for code in assessment.shown.passed:
            self._unknown.pop(code, None)
        causes = {code for finding in self._open.values() for code in finding.explained_by}
        for key, finding in [*self._open.items()]:
            if finding.is_fixed_in(assessment):
                self._confirmed[key] = self._open.pop(key), assessment
            elif finding.weakness is None and finding.is_ruled_out_by(assessment):
                self._open[key] = replace(finding, is_intermittent=True)
            elif finding.weakness and key not in causes and finding.is_absent_from(assessment):
                del self._open[key]

    def weaknesses(self, zone: str) -> Iterator[Weakness]:
        """Yield lost data, the other failures from the newest on, and then the weaknesses."""
        failures = [finding for finding in self._open.values() if not finding.weakness]
        failures.sort(
            key=lambda finding: (finding.assessment.has_lost_data, finding.assessment.at),
            reverse=True,
        )
        newest: dict[object, Finding] = {}
        for finding in failures:
            newest.setdefault(finding.sort, finding)
        for finding in newest.values():
            seen = f"it {describe_failure(finding.assessment, zone)}"
            if outage := finding.assessment.node_outage:
                seen += f". {as_sentence(outage.said).removesuffix('.')}"
            if finding.is_intermittent:
                seen += f". {FAILS_SOMETIMES}"
            yield Weakness(finding.code, seen, finding.remedy, finding.assessment.subject)
        yield from (finding.weakness for finding in self._open.values() if finding.weakness)

    @property
    def unknown(self) -> Mapping[str, str]:
        """Why a weakness could not be ruled out, by its key."""
        return {key: why for key, why in self._unknown.items() if key not in self._open}

    @property
    def to_fix(self) -> tuple[ToFix, ...]:
        return _list_causes(self._open)

    @property
    def to_retest(self) -> tuple[ToFix, ...]:
        """What an earlier setup showed or a person withdrew, and no kill has retested since."""
        withdrawn = (replace(each, is_withdrawn=True) for each in _list_causes(self._withdrawn))
        return *_list_causes(self._unconfirmed), *withdrawn

    @property
    def fixed(self) -> tuple[Fixed, ...]:
        """The fixes that a kill has confirmed.

        A failure that weaknesses explain is only fixed through them.
        """
        return tuple(
            Fixed(finding.code, finding.assessment.kind, retest.at, retest.kill_id)
            for finding, retest in self._list_fixes()
            if not finding.explained_by
        )


def _list_causes(findings: Mapping[object, Finding]) -> tuple[ToFix, ...]:
    if not findings:
        return ()  # as for most of a fleet
    with_failure = {key for finding in findings.values() for key in finding.explained_by}
    intermittent = {
        cause
        for key, finding in findings.items()
        if finding.is_intermittent
        for cause in (key, *finding.explained_by)
    }
    causes = (
        ToFix(
            code=finding.code,
            action=finding.assessment.kind,
            has_failed=finding.weakness is None or key in with_failure,
            remedy=finding.remedy or None,
            fails_sometimes=key in intermittent,
            is_cluster_dns=finding.assessment.is_cluster_dns,
        )
        for key, finding in findings.items()
        if findings.keys().isdisjoint(finding.explained_by)
    )
    return tuple(dict.fromkeys(causes))
