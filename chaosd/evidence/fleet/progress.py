"""Follow one workload through its kills: what is open, and which fixes are confirmed.

A workload's status isn't simply its last result. A pass may be luck, a new *setup* (its probes,
hooks, resources and the like) may or may not be a fix, and a rollback brings a weakness back. So
``Progress`` replays the workload's *assessments* (what each kill proved of it), oldest first, and
keeps track of each *finding*: a failure, or a weakness that a kill showed. For example:

    web drops connections in an eviction      open: it needs a fix
    its owner adds a preStop hook             unconfirmed: it awaits a retest
    the next eviction drops none              confirmed: it has passed

After ``chaosd forgive``, a failure is *withdrawn*, and also awaits a retest. Findings and their
fixes expire with the original kill, after 90 days.

Harm in real traffic that only one kill has shown may be chance. It stays open until a later kill
rules it out, but the workload only awaits a retest, and needs no fix yet.

Only this module decides whether something is fixed. The report, a policy's ``after``, messages and
the pages all ask it. Whether a kill may be repeated is another question: see ``later_kills``.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, datetime
from enum import Enum, StrEnum, auto

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fleet.finding import Finding
from chaosd.evidence.fleet.later_kills import has_doubtful_timeouts, withdraws_pass
from chaosd.evidence.fleet.obstacles import Unjudged, why_unjudged
from chaosd.evidence.fleet.recent_assessments import RecentAssessments
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.tested_container import Tested
from chaosd.evidence.weakness_table import (
    BALANCER_LAGS,
    FAILS_CALLERS,
    NOT_SERVED,
    Explains,
    facts_of_weakness,
)
from chaosd.evidence.wording.long_form import describe_failure
from chaosd.evidence.workload_assessment import WorkloadAssessment, by_setup
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_setup, has_same_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import Weakness
from chaosd.text import as_sentence

FAILS_SOMETIMES = "It fails sometimes: a later kill passed, but chaosd saw no fix in between"
_MAX_REPLACED = 100  # each new setup goes through them, and a tenant can have one for every kill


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


class Standing(Enum):
    """What has become of a finding, worst first."""

    OPEN = auto()
    INTERMITTENT = auto()
    """The workload fails sometimes: a pass followed, but not the change that a fix needs."""
    MAY_BE_CHANCE = auto()
    """Real traffic showed harm in one kill, and no other has confirmed it or ruled it out."""
    WITHDRAWN = auto()
    """A person has forgiven the finding, and no kill has repeated the test since."""
    UNCONFIRMED = auto()
    """The setup has changed, and no kill has confirmed a fix."""
    FIXED = auto()
    ABSENT = auto()
    """The finding is not on record, or has gone without a fix."""

    @property
    def needs_fix(self) -> bool:
        return self in (Standing.OPEN, Standing.INTERMITTENT)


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


class Progress:
    """A workload's findings and fixes. The constructor replays all kills, and the rest only reads.

    ``setup`` is the workload's present one. ``withdrawals`` are the times at which a person
    withdrew its failures, in Unix seconds.
    """

    def __init__(
        self,
        assessments: Iterable[WorkloadAssessment],
        setup: Revision = UNKNOWN,
        withdrawals: Iterable[int] = (),
    ) -> None:
        # The findings by their key, in the four states that the module's docstring names.
        self._open: dict[object, Finding] = {}
        self._unconfirmed: dict[object, Finding] = {}
        self._withdrawn: dict[object, Finding] = {}
        self._confirmed: dict[object, tuple[Finding, WorkloadAssessment]] = {}
        """Each with the kill that confirmed its fix."""
        self._replaced: list[Finding] = []
        """The findings of other setups whose place a newer one has taken, for a rollback."""
        self._returning: dict[object, Finding] = {}
        """The replaced findings that a rollback has brought back. Each counts as open, but no kill
        retests it while the finding that replaced it is unconfirmed."""
        self._withdrawals = sorted(withdrawals)  # those that the replay has yet to reach
        self.withdrawn_kinds: set[FailureKind] = set()
        """The kinds whose last failure was withdrawn, whether or not a pass has followed."""
        self._unknown: dict[str, str] = {}
        self._callers_since_calm: set[str] = set()
        """The ``failed_callers`` of all findings since the last calm kill, even replaced ones."""
        self._setup_result = ServiceStatus.UNTESTED
        """The status that the present setup has earned, apart from any findings."""
        self._passed_kinds: set[FailureKind] = set()
        self._doubted_kinds: set[FailureKind] = set()
        """The passed kinds whose last clear kill left the remaining pods timing out."""
        self._newest: WorkloadAssessment | None = None
        self.changes: list[StatusChange] = []
        """The workload's past statuses, oldest first. A new setup shows only with its first kill.
        """
        # `by_setup` gives the setups, and the kills of each, newest first.
        for past_setup, of_setup in reversed([*by_setup(assessments, setup)]):
            self._begin_setup(past_setup)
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
        """Follow one workload through the recorded kills that hit it in the last 90 days."""
        assessments = RecentAssessments((kill for kill in kills if workload in kill.workloads), now)
        return cls(assessments[workload] if workload in assessments else (), setup, withdrawals)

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
        """Return the worst standing among the findings that ``is_meant`` selects."""
        certain, doubted = self._split_open()
        worst_first: dict[Standing, Iterable[Finding]] = {
            Standing.OPEN: (finding for finding in certain.values() if not finding.is_intermittent),
            Standing.INTERMITTENT: certain.values(),
            Standing.MAY_BE_CHANCE: doubted.values(),
            Standing.WITHDRAWN: self._withdrawn.values(),
            Standing.UNCONFIRMED: self._unconfirmed.values(),
            Standing.FIXED: (finding for finding, _ in self._list_fixes()),
        }
        for standing, findings in worst_first.items():
            if any(map(is_meant, findings)):
                return standing
        return Standing.ABSENT

    def _split_open(self) -> tuple[dict[object, Finding], dict[object, Finding]]:
        """Split the open findings into those that need a fix, and those that may be chance."""
        findings = self._returning | self._open
        # What explains an open failure has been confirmed before, and has that failure's fix.
        causes = {code for finding in findings.values() for code in finding.explained_by}
        doubted = {
            key: finding
            for key, finding in findings.items()
            if finding.may_be_chance and key not in causes
        }
        return {key: finding for key, finding in findings.items() if key not in doubted}, doubted

    def awaits_repeat(self, kind: FailureKind) -> bool:
        """Whether a kill of this kind and setup showed harm that may be chance."""
        _, doubted = self._split_open()
        return any(finding.assessment.kind is kind for finding in doubted.values())

    def _list_fixes(self) -> Iterator[tuple[Finding, WorkloadAssessment]]:
        """Yield the findings that a retest has closed, unless luck may have done that."""
        for finding, retest in self._confirmed.values():
            if not finding.may_be_hidden_in(retest):
                yield finding, retest

    @property
    def has_failure_to_withdraw(self) -> bool:
        """Whether ``chaosd forgive`` would change the report."""
        return any(finding.may_be_withdrawn for finding in self._list_unfixed())

    def _list_unfixed(self) -> list[Finding]:
        return [*self._returning.values(), *self._open.values(), *self._unconfirmed.values()]

    @property
    def failed_callers(self) -> set[str]:
        """The hashes of the Services whose errors a retest has yet to rule out."""
        findings = self._list_unfixed()
        # A weakness that explains a failure stays open even after a calm kill. If its errors may be
        # chance, leave it out: `_callers_since_calm` has its Services, but only until such a kill.
        causes = {code for finding in findings for code in finding.explained_by}
        awaited = (it for it in findings if not (it.may_be_chance and it.code in causes))
        return self._callers_since_calm.union(*(finding.failed_callers for finding in awaited))

    @property
    def status(self) -> ServiceStatus:
        """The workload's status. Any finding that isn't settled outranks a pass."""
        certain, doubted = self._split_open()
        if certain:
            return ServiceStatus.NEEDS_FIX
        if doubted or self._unconfirmed or self._withdrawn:
            return ServiceStatus.CHANGED
        return ServiceStatus.UNJUDGED if self._doubted_kinds else self._setup_result

    @property
    def unjudged(self) -> Unjudged | None:
        """Why the workload has no clear result, if that is its status."""
        if self.status is not ServiceStatus.UNJUDGED:
            return None
        if self._doubted_kinds:
            return Unjudged.SLOW_PODS
        return why_unjudged(self._newest) if self._newest else None

    def _begin_setup(self, setup: Revision) -> None:
        """Move on to the workload's next setup, which starts without results."""
        # The change may have fixed what was open, but only a kill can confirm that.
        self._unconfirmed |= self._open
        self._open = {}
        self._unknown = {}
        self._setup_result = ServiceStatus.UNTESTED
        self._passed_kinds, self._doubted_kinds = set(), set()
        # A rollback brings back what that setup showed, unless it was fixed within that setup.
        for key, (finding, retest) in [*self._confirmed.items()]:
            is_back = has_same_setup(finding.assessment.revision, setup)
            if is_back and _has_needed_new_setup(finding, retest):
                self._open[key] = self._confirmed.pop(key)[0]
        for key, finding in [*self._unconfirmed.items()]:
            if has_same_setup(finding.assessment.revision, setup):
                self._open[key] = self._unconfirmed.pop(key)
        replaced = sorted([*self._replaced, *self._returning.values()], key=_rank_by_urgency)
        self._replaced, self._returning = [], {}
        for finding in replaced[-_MAX_REPLACED:]:
            if has_same_setup(finding.assessment.revision, setup):
                self._returning[finding.key] = finding
            else:
                self._replaced.append(finding)
        # Calm kills of other setups say nothing about the callers that failed in this one.
        for finding in (self._returning | self._open).values():
            self._callers_since_calm |= finding.failed_callers
        self._open_returning()

    def _open_returning(self) -> None:
        """Open the replaced findings that a rollback has brought back."""
        for key in [*self._returning]:
            # The newer finding may ask more of a retest, such as another port, so it goes first.
            if key not in self._unconfirmed:
                self._open_finding(self._returning.pop(key))

    def _keep_for_rollback(self, finding: Finding, successor: WorkloadAssessment) -> None:
        """Remember a finding that another setup's kill replaces. Its own setup still has it."""
        if has_new_setup(finding.assessment.revision, successor.revision):
            self._replaced.append(finding)

    def _withdraw(self) -> None:
        """Replay the next ``chaosd forgive``: withdraw failures, and their kills' weaknesses."""
        at = datetime.fromtimestamp(self._withdrawals.pop(0), UTC)
        self._callers_since_calm = set()
        self._replaced = [finding for finding in self._replaced if not finding.may_be_withdrawn]
        for findings in (self._returning, self._open, self._unconfirmed):
            for key, finding in [*findings.items()]:
                if finding.may_be_withdrawn:
                    self._withdrawn[key] = replace(findings.pop(key), is_intermittent=False)
                    if finding.assessment.has_own_failure:
                        self.withdrawn_kinds.add(finding.assessment.kind)
        self._open_returning()
        if self.changes and self.changes[-1].status is not self.status:
            self.changes.append(StatusChange(at, self.status))

    def _add(self, assessment: WorkloadAssessment) -> None:
        """Replay one kill: retest the earlier findings, open its own, and update the status."""
        if assessment.is_forgiven and self._withdrawals and not assessment.has_lost_data:
            # Forgiving has replaced the kill's verdict. But the replay hasn't reached that
            # withdrawal yet, and until then the workload had not recovered.
            assessment = replace(assessment, outcome=Outcome.FAILED, stayed_down=True)
        self._retest_withdrawn(assessment)
        # The findings of older setups have had their change, so they only need to be ruled out.
        in_doubt = self._list_causes_in_doubt(assessment)
        for key, finding in [*self._unconfirmed.items()]:
            if key not in in_doubt and finding.is_ruled_out_by(assessment):
                self._confirmed[key] = self._unconfirmed.pop(key), assessment
        # This kill also retests what returns now, which may put more causes in doubt.
        self._open_returning()
        self._retest_this_setup(assessment, self._list_causes_in_doubt(assessment))
        findings = [Finding(assessment, weakness) for weakness in assessment.stored_weaknesses]
        if assessment.has_own_failure:
            findings.append(Finding(assessment))
            self.withdrawn_kinds.discard(assessment.kind)
        # The front door is the load balancer through which chaosd sent test requests.
        if any(finding.facts.is_at_front_door for finding in findings):
            self._drop_front_door_findings()
        elif BALANCER_LAGS in self._open:
            # The balancer needs a long preStop sleep. Keep the open findings as they are: this
            # kill's findings would suggest the usual, shorter sleep instead.
            findings = [
                finding
                for finding in findings
                if finding.code not in self._open
                or finding.facts.explains is not Explains.FAILURES_AT_STOP
            ]
        if FAILS_CALLERS in assessment.shown.passed:
            self._callers_since_calm = set()
        for finding in findings:
            self._open_finding(finding)
            self._callers_since_calm |= finding.failed_callers
        self._unknown |= assessment.shown.unknown
        self._update_status(assessment)

    def _list_causes_in_doubt(self, retest: WorkloadAssessment) -> set[str]:
        """List the weaknesses that explain a failure which this kill doesn't rule out.

        Their fix isn't confirmed either: the report would call it fixed and still to be done.
        """
        # A kill that fails has a finding of its own, which is then the one to fix.
        findings = () if retest.failed else (*self._unconfirmed.values(), *self._open.values())
        remaining = (it for it in findings if it.explained_by and not it.is_ruled_out_by(retest))
        return {code for finding in remaining for code in finding.explained_by}

    def _update_status(self, assessment: WorkloadAssessment) -> None:
        """Note whether this setup has passed, and record a change of the status."""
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
        if is_first_of_setup or self.changes[-1].status is not self.status:
            self.changes.append(StatusChange(assessment.at, self.status))

    def _open_finding(self, finding: Finding) -> None:
        """Open a finding of the present setup, in place of any other with its key."""
        key = finding.key
        returning = self._returning.pop(key, None)
        earlier = returning or self._open.get(key)
        if replaced := self._unconfirmed.pop(key, earlier):
            self._keep_for_rollback(replaced, finding.assessment)
            is_established = earlier is not None and not earlier.may_be_withdrawn
            inherited = *replaced.failed_checks, *(returning.failed_checks if returning else ())
            finding = replace(finding, is_established=is_established, inherited=inherited)
        self._open[key] = finding
        self._withdrawn.pop(key, None)
        # The failure is back, so its earlier fix is void, even if no weakness explained it then.
        for void in (key, (finding.sort, frozenset())):
            if (fix := self._confirmed.pop(void, None)) and _has_needed_new_setup(*fix):
                self._keep_for_rollback(fix[0], finding.assessment)

    def _drop_front_door_findings(self) -> None:
        """Make room for a newer finding about the load balancer, which replaces them all."""
        # They aren't kept for a rollback: they may suggest a sleep that has since proved useless.
        for findings in (self._returning, self._open, self._unconfirmed):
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

    def _retest_this_setup(self, assessment: WorkloadAssessment, in_doubt: set[str]) -> None:
        """Close the open findings that this kill shows to be gone, and record confirmed fixes."""
        for code in assessment.shown.passed:
            self._unknown.pop(code, None)
        causes = {code for finding in self._open.values() for code in finding.explained_by}
        for key, finding in [*self._open.items()]:
            if key not in in_doubt and finding.is_fixed_in(assessment):
                self._confirmed[key] = self._open.pop(key), assessment
            # A survival alone ends no failure, since the same setup can fail one kill in two.
            elif finding.weakness is None and finding.is_ruled_out_by(assessment):
                self._open[key] = replace(finding, is_intermittent=True)
            # A weakness that disappears within one release leaves the list, but doesn't count as
            # fixed. If it explains an open failure, it stays, because it has that failure's fix.
            elif finding.weakness and key not in causes and finding.is_absent_from(assessment):
                del self._open[key]
                # After a change it may be fixed, but this kill had no result to confirm that.
                if finding.has_changed_by(assessment):
                    self._unconfirmed[key] = finding

    def weaknesses(self, zone: str) -> Iterator[Weakness]:
        """Word what needs a fix: lost data, other failures from the newest on, then weaknesses.

        Dates are in ``zone``.
        """
        certain, _ = self._split_open()
        failures = [finding for finding in certain.values() if not finding.weakness]
        failures.sort(key=_rank_by_urgency, reverse=True)
        # The same failure can be open with different explanations. It is told once.
        newest: dict[object, Finding] = {}
        for finding in failures:
            newest.setdefault(finding.sort, finding)
        for finding in newest.values():
            seen = f"it {describe_failure(finding.assessment, zone)}"
            if outage := finding.assessment.node_outage:
                seen += f". {as_sentence(outage.said).removesuffix('.')}"
            if finding.is_intermittent:
                seen += f". {FAILS_SOMETIMES}"
            yield Weakness(finding.code, seen, finding.remedy, finding.assessment.dependency)
        yield from (finding.weakness for finding in certain.values() if finding.weakness)

    @property
    def unknown(self) -> Mapping[str, str]:
        """Why a weakness could not be ruled out, by its key."""
        unknown = {key: why for key, why in self._unknown.items() if key not in self._open}
        _, doubted = self._split_open()
        weaknesses = filter(None, (finding.weakness for finding in doubted.values()))
        return unknown | {weakness.key: weakness.said for weakness in weaknesses}

    @property
    def to_fix(self) -> tuple[ToFix, ...]:
        """The causes of the open findings, unless they may be chance."""
        certain, _ = self._split_open()
        return _list_causes(certain)

    @property
    def to_retest(self) -> tuple[ToFix, ...]:
        """What an earlier setup showed, a person withdrew or may be chance, until its retest."""
        certain, doubted = self._split_open()
        # After a rollback, the same may need a fix already.
        waiting = {k: it for k, it in (self._unconfirmed | doubted).items() if k not in certain}
        withdrawn = (replace(cause, is_withdrawn=True) for cause in _list_causes(self._withdrawn))
        return *_list_causes(waiting), *withdrawn

    @property
    def fixed(self) -> tuple[Fixed, ...]:
        """The fixes that a kill has confirmed."""
        # A failure that weaknesses explain is only fixed through them.
        return tuple(
            Fixed(finding.code, finding.assessment.kind, retest.at, retest.kill_id)
            for finding, retest in self._list_fixes()
            if not finding.explained_by
        )


def _rank_by_urgency(finding: Finding) -> tuple[bool, datetime]:
    """Rank lost data above all else, and a newer finding above an older one."""
    return finding.assessment.has_lost_data, finding.assessment.at


def _has_needed_new_setup(finding: Finding, retest: WorkloadAssessment) -> bool:
    """Whether a finding was only fixed in another setup, so that its own setup still has it."""
    return not has_same_setup(finding.assessment.revision, retest.revision)


def _list_causes(findings: Mapping[object, Finding]) -> tuple[ToFix, ...]:
    """Turn findings, given by their keys, into what there is to fix, without duplicates."""
    if not findings:
        return ()  # as for most of a fleet
    with_failure: set[object] = set()
    intermittent: set[object] = set()
    for key, finding in findings.items():
        with_failure.update(finding.explained_by)
        if finding.is_intermittent:
            intermittent.update((key, *finding.explained_by))
    causes = (
        ToFix(
            code=finding.code,
            action=finding.assessment.kind,
            has_failed=finding.weakness is None or key in with_failure,
            remedy=finding.remedy or None,
            fails_sometimes=key in intermittent,
            may_be_chance=finding.may_be_chance and key not in with_failure,
            is_cluster_dns=finding.assessment.is_cluster_dns,
        )
        for key, finding in findings.items()
        # A failure that a listed weakness explains is no second cause. That weakness stands for it.
        if findings.keys().isdisjoint(finding.explained_by)
    )
    return tuple(dict.fromkeys(causes))
