"""Follows one workload through its kills: what they found, and which fixes they confirmed. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from enum import StrEnum

from msgspec import Struct

from chaosd.evidence.codes import (
    BALANCER_LAGS,
    NOT_SERVED,
    READY_TOO_EARLY,
    Explains,
    WeaknessFacts,
    facts_of_weakness,
)
from chaosd.evidence.coverage import Blind
from chaosd.evidence.fleet.obstacles import Unjudged, why_unjudged
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.workload_assessment import WorkloadAssessment, by_setup
from chaosd.history.revision import has_new_setup, has_same_setup, releases_since
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import MAX_UNCHECKED, Method, Served, Weakness

_CAN_HIDE_A_FAILURE = frozenset({Blind.DATA, Blind.CALLERS, Blind.REQUESTS, Blind.RECONNECTING})


class ServiceStatus(StrEnum):
    """What the kills of all kinds come to. Risks from the nightly scan don't count."""

    NEEDS_FIX = "needsFix"
    CHANGED = "changed"
    """Its setup has changed since a finding, and no kill has confirmed a fix yet."""
    PASSED = "passed"
    UNJUDGED = "unjudged"
    """It recovered, but no kill could show that it survives."""
    UNTESTED = "untested"
    FORGOTTEN = "forgotten"
    """Only of past weeks: the kills that counted then are now too old to be known."""


class StatusChange(Struct, frozen=True, gc=False):
    """A workload has had this status since ``at``."""

    at: datetime
    status: ServiceStatus


class ToFix(Struct, frozen=True, rename="camel"):
    """A weakness, or a failure that no weakness explains.

    ``action`` is the kind of failure that last showed it; None if another workload was killed.
    ``backend`` is the workload on whose frozen pod it stayed. ``has_failed``: the workload, or that
    backend, did not survive a kill that showed it.
    """

    code: str
    action: FailureKind | None = None
    has_failed: bool = False
    remedy: str | None = None
    backend: str | None = None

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


class _Finding(Struct, frozen=True):
    """A ``weakness`` that a kill showed of a workload, or else the workload's failure."""

    assessment: WorkloadAssessment
    weakness: Weakness | None = None

    @property
    def code(self) -> str:
        return self.weakness.code if self.weakness else self.assessment.failure_code

    @property
    def facts(self) -> WeaknessFacts:
        return facts_of_weakness(self.code)

    @property
    def key(self) -> object:
        """The finding's identity. A newer finding with the same key replaces it."""
        return self.weakness.key if self.weakness else (self.sort, self.explained_by)

    @property
    def sort(self) -> object:
        return self.assessment.kind, self.code, self.assessment.subject

    @property
    def remedy(self) -> str:
        weaknesses = [self.weakness] if self.weakness else self.assessment.failures
        return next((each.remedy for each in weaknesses if each.code == self.code), "")

    @property
    def explained_by(self) -> frozenset[str]:
        """The weaknesses of the same kill that can explain why callers failed."""
        if self.weakness or self.code != NOT_SERVED:
            return frozenset()
        rows = (facts_of_weakness(weakness.code) for weakness in self.assessment.stored_weaknesses)
        return frozenset(row.code for row in rows if row.explains is not Explains.NOTHING)

    def is_absent_from(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill looked for it, and didn't find it."""
        needs_path = (
            self.code == READY_TOO_EARLY and self.assessment.checks.result.method is Method.PATH
        )
        if needs_path and later.checks.result.method is not Method.PATH:
            return False
        is_seen_at_port = self.code == NOT_SERVED or self.facts.explains is not Explains.NOTHING
        if is_seen_at_port and not _is_at_same_port(self.assessment, later):
            return False
        if self.facts.is_at_front_door and _route_of(self.assessment) != _route_of(later):
            door = later.shown.front_door
            if door is None or door.other:  # the balancer that failed may still be there
                return False
        if self.weakness:
            return later.rules_out(self.weakness, self.assessment)
        is_repeat = (later.kind, later.subject) == (self.assessment.kind, self.assessment.subject)
        has_served = later.is_callers_fault and later.checks.main.result.served is Served.YES
        return is_repeat and (later.outcome.has_passed or has_served) and not later.has_failed_probe

    def has_lost_its_causes(self, later: WorkloadAssessment) -> bool:
        """Whether weaknesses explain this failure, and a later kill has ruled out all of them."""
        codes = self.explained_by
        causes = (cause for cause in self.assessment.stored_weaknesses if cause.code in codes)
        return bool(codes) and all(later.rules_out(cause, self.assessment) for cause in causes)

    def is_ruled_out_by(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill confirms that the finding is fixed.

        Removing the witness, the path or the Service that showed something is no fix.
        """
        if not (later.outcome.is_conclusive and self.is_absent_from(later)):
            return False
        earlier = self.assessment
        if self.weakness:
            return True
        if earlier.witness_failures:
            witnessed = later.witnessed
            return witnessed is not None and (witnessed.lost == 0 or not earlier.has_lost_data)
        if earlier.stayed_down:
            return True
        if later.measurement.served is Served.NO_SERVICE:
            return False
        was_blind = _blind_spots(earlier)
        return Blind.CALLERS in was_blind or _blind_spots(later) <= was_blind


def _is_at_same_port(earlier: WorkloadAssessment, later: WorkloadAssessment) -> bool:
    """Whether two kills count as checks of the same Service port.

    A port may have been renamed. A kill that sent nothing names none.
    """
    then, now = earlier.checks.result, later.checks.result
    if not (then.port and now.port):
        return True
    has_same_others = set(then.unchecked) == set(now.unchecked)
    is_renamed = has_same_others and len(now.unchecked) < MAX_UNCHECKED
    return then.service == now.service and (then.port == now.port or is_renamed)


def _route_of(assessment: WorkloadAssessment) -> str | None:
    return assessment.shown.front_door.route if assessment.shown.front_door else None


def _blind_spots(assessment: WorkloadAssessment) -> frozenset[Blind]:
    return _CAN_HIDE_A_FAILURE.intersection(spot.code for spot in assessment.coverage.blind_spots)


class Progress:
    """Tracks a workload's findings and fixes, from its assessments and its present setup."""

    def __init__(
        self, assessments: Iterable[WorkloadAssessment], setup: Revision = UNKNOWN
    ) -> None:
        self._open: dict[object, _Finding] = {}
        self._unconfirmed: dict[object, _Finding] = {}
        self._confirmed: dict[object, tuple[_Finding, WorkloadAssessment]] = {}
        self._unknown: dict[str, str] = {}
        self._best = ServiceStatus.UNTESTED
        self._newest: WorkloadAssessment | None = None
        self.changes: list[StatusChange] = []
        """Oldest first. A new setup shows only with its first kill."""
        for each_setup, of_setup in reversed([*by_setup(assessments, setup)]):
            self._begin(each_setup)
            for assessment in reversed(of_setup):
                self._add(assessment)

    @property
    def status(self) -> ServiceStatus:
        if self._open:
            return ServiceStatus.NEEDS_FIX
        return ServiceStatus.CHANGED if self._unconfirmed else self._best

    @property
    def unjudged(self) -> Unjudged | None:
        """Why it can't be judged, if that is its status."""
        is_unjudged = self.status is ServiceStatus.UNJUDGED
        return why_unjudged(self._newest) if is_unjudged and self._newest else None

    def _begin(self, setup: Revision) -> None:
        self._unconfirmed |= self._open
        self._open = {}
        self._unknown = {}
        self._best = ServiceStatus.UNTESTED
        # A rollback brings back what that setup showed.
        for key, (finding, retest) in [*self._confirmed.items()]:
            then = finding.assessment.revision
            if has_same_setup(then, setup) and not has_same_setup(then, retest.revision):
                self._open[key] = self._confirmed.pop(key)[0]
        for key, finding in [*self._unconfirmed.items()]:
            if has_same_setup(finding.assessment.revision, setup):
                self._open[key] = self._unconfirmed.pop(key)

    def _add(self, assessment: WorkloadAssessment) -> None:
        self._retest_old_setups(assessment)
        self._retest_this_setup(assessment)
        findings = [_Finding(assessment, weakness) for weakness in assessment.stored_weaknesses]
        if assessment.has_own_failure:
            findings.append(_Finding(assessment))
        if any(finding.facts.is_at_front_door for finding in findings):
            self._forget_balancer()
        elif BALANCER_LAGS in self._open:
            # This kill's usual sleep would undo the longer one that the balancer needs.
            findings = [
                finding
                for finding in findings
                if finding.code not in self._open
                or finding.facts.explains is not Explains.FAILURES_AT_STOP
            ]
        for finding in findings:
            self._open[finding.key] = finding
            self._unconfirmed.pop(finding.key, None)
            self._confirmed.pop(finding.key, None)
            self._confirmed.pop((finding.sort, frozenset()), None)
        self._unknown |= assessment.shown.unknown
        withdraws_pass = assessment.is_forgiven and self._best is ServiceStatus.PASSED
        if not (assessment.outcome.is_conclusive or withdraws_pass):
            return
        self._newest = assessment
        is_first_of_setup = self._best is ServiceStatus.UNTESTED
        if assessment.outcome is Outcome.SURVIVED and not assessment.has_failed_probe:
            self._best = ServiceStatus.PASSED
        elif withdraws_pass or self._best is ServiceStatus.UNTESTED:
            self._best = ServiceStatus.UNJUDGED
        if is_first_of_setup or self.changes[-1].status is not self.status:
            self.changes.append(StatusChange(assessment.at, self.status))

    def _forget_balancer(self) -> None:
        for findings in (self._open, self._unconfirmed):
            for key, finding in [*findings.items()]:
                codes = finding.explained_by or {finding.code}
                if all(facts_of_weakness(code).is_at_front_door for code in codes):
                    del findings[key]

    def _retest_old_setups(self, assessment: WorkloadAssessment) -> None:
        for key, finding in [*self._unconfirmed.items()]:
            if finding.is_ruled_out_by(assessment):
                self._confirmed[key] = self._unconfirmed.pop(key), assessment

    def _retest_this_setup(self, assessment: WorkloadAssessment) -> None:
        """Close the open findings that this kill shows to be gone, and record confirmed fixes.

        A survival alone ends no failure, since the same setup can fail one kill in two.
        """
        for code in assessment.shown.passed:
            self._unknown.pop(code, None)
        for key, finding in [*self._open.items()]:
            is_changed = _may_differ(finding.assessment.revision, assessment.revision)
            is_fixed = is_changed and finding.is_ruled_out_by(assessment)
            if finding.weakness:
                is_gone = finding.is_absent_from(assessment)
            else:
                is_gone = is_fixed and finding.has_lost_its_causes(assessment)
            if is_gone:
                del self._open[key]
            if is_gone and is_fixed:
                self._confirmed[key] = finding, assessment

    def weaknesses(self, zone: str) -> Iterator[Weakness]:
        """Yield lost data, the other failures from the newest on, and then the weaknesses."""
        failures = [finding for finding in self._open.values() if not finding.weakness]
        failures.sort(
            key=lambda finding: (finding.assessment.has_lost_data, finding.assessment.at),
            reverse=True,
        )
        newest: dict[object, _Finding] = {}
        for finding in failures:
            newest.setdefault(finding.sort, finding)
        for finding in newest.values():
            seen = f"it {finding.assessment.failure(zone)}"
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
        """What an earlier setup showed, and no kill has found or ruled out since."""
        return _list_causes(self._unconfirmed)

    @property
    def fixed(self) -> tuple[Fixed, ...]:
        """The fixes that a kill has confirmed.

        A failure that weaknesses explain is only fixed through them.
        """
        return tuple(
            Fixed(finding.code, finding.assessment.kind, retest.at, retest.kill_id)
            for finding, retest in self._confirmed.values()
            if not finding.explained_by
        )


def _may_differ(then: Revision, now: Revision) -> bool:
    """Whether the setup or the release may have changed between two revisions.

    A weakness that goes away in the same release was not fixed, only not seen.
    """
    if UNKNOWN in (then, now):  # a custom kind
        return True
    return has_new_setup(then, now) or bool(releases_since(then.release, now.release))


def _list_causes(findings: Mapping[object, _Finding]) -> tuple[ToFix, ...]:
    if not findings:
        return ()  # as for most of a fleet
    with_failure = {key for finding in findings.values() for key in finding.explained_by}
    causes = (
        ToFix(
            code=finding.code,
            action=finding.assessment.kind,
            has_failed=finding.weakness is None or key in with_failure,
            remedy=finding.remedy or None,
        )
        for key, finding in findings.items()
        if findings.keys().isdisjoint(finding.explained_by)
    )
    return tuple(dict.fromkeys(causes))
