"""One failure or weakness of a workload, and whether a later kill shows that it is fixed.

"Fixed" must not be said too early. A later kill may pass by luck, or because it didn't look in the
same place. For example, web lost writes in an eviction, which its witness (the owner's test client)
noticed. If the next eviction passes without that witness, nothing is confirmed.

So a ``Finding`` asks three ever stricter questions about a later kill:

1. ``is_absent_from``: did it look for the same thing, and not find it?
2. ``is_ruled_out_by``: did it also have a clear result, and see as much as the first kill?
3. ``is_fixed_in``: had the workload also changed in the way that the fix needs?

``progress`` asks them for each kill in turn.

A failure may be intermittent, so a new image fixes it only if its fix may lie in a release, or if
the weaknesses that explain it are gone too.

A failure that only a load balancer showed needs a pass at the same route, or at the only one that
is left. If there is no such route, a person has to withdraw the failure. If the kill also lost
data, nobody can, and it awaits a retest until it expires.

The releases of a custom kind without ReplicaSets are unknown, so any kill that rules out its
weakness confirms a fix.
"""

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.codes import (
    IGNORES_SIGTERM,
    KEEPS_FAILING,
    NOT_SERVED,
    READY_TOO_EARLY,
    Explains,
    FixPlace,
    WeaknessFacts,
    facts_of_weakness,
)
from chaosd.evidence.coverage import Basis, Blind
from chaosd.evidence.witness import is_too_long
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import MAX_UNCHECKED, CheckCause, Method, Routing, Served, Weakness
from chaosd.ledger.witnessed import Witnessed

_CAN_HIDE_A_FAILURE = frozenset({Blind.DATA, Blind.CALLERS, Blind.REQUESTS, Blind.RECONNECTING})
_MAX_INHERITED = 8  # a tenant can fail at a new route in every kill


class Finding(Struct, frozen=True):
    """A ``weakness`` that a kill showed of a workload, or else the workload's failure."""

    assessment: WorkloadAssessment
    weakness: Weakness | None = None
    is_intermittent: bool = False
    """Whether the workload has passed the same test since, without the change that a fix needs."""
    is_established: bool = False
    """Whether an earlier kill, which nobody can withdraw, has shown it too."""
    inherited: tuple[AdditionalCheck, ...] = ()
    """The ``failed_checks`` of the finding that it has replaced."""

    @property
    def failed_checks(self) -> tuple[AdditionalCheck, ...]:
        """The additional checks that a retest must clear."""
        if self.weakness:
            return ()
        main, witnessed = self.assessment.checks.main, self.assessment.witnessed
        failed = self.assessment.checks.with_effect(Effect.FAILS)
        own = [check for check in failed if not check.is_excused_by(witnessed)]
        # A check that failed alone asks more of a retest than one that failed with the Service.
        repeated = {(type(check), main.result.served) for check in own}
        others = [
            check
            for check in self.inherited
            if (type(check), check.main.result.served) not in repeated
            or not check.is_cleared_by(main, witnessed)
        ]
        return *others[:_MAX_INHERITED], *own

    @property
    def may_be_withdrawn(self) -> bool:
        """Whether ``chaosd forgive`` withdraws it. Nothing excuses lost data."""
        if self.is_established:
            return False
        is_failure = self.assessment.has_own_failure or self.is_unclean_exit
        return is_failure and not self.assessment.has_lost_data

    @property
    def is_unclean_exit(self) -> bool:
        """Whether the finding is that a worker's exit may have cut off its jobs."""
        worker = self.assessment.worker
        return self.facts.is_about_exit and worker is not None and worker.has_unclean_exit

    def may_be_hidden_in(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill may have missed the finding only because a worker was idle."""
        return self.facts.is_about_exit and later.worker is not None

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
        assessment = self.assessment
        # If a partial drain's failure replaced a full one's, a partial pass would clear both.
        # The same goes for a follower of etcd and its leader, and for a reboot with a drain.
        aim = assessment.aim
        extent = aim.is_etcd_leader, aim.is_partial_drain, aim.is_without_drain
        return assessment.kind, self.code, assessment.subject, extent

    @property
    def remedy(self) -> str:
        weaknesses = [self.weakness] if self.weakness else self.assessment.failures
        return next((each.remedy for each in weaknesses if each.code == self.code), "")

    @property
    def explained_by(self) -> frozenset[str]:
        """The weaknesses of the same kill that can explain why callers failed."""
        return frozenset(() if self.weakness else (cause.code for cause in self.assessment.causes))

    @property
    def _is_seen_at_port(self) -> bool:
        """Whether it is about what the callers of a Service meet."""
        return self.code == NOT_SERVED or self.facts.explains is not Explains.NOTHING

    @property
    def _needs_failover(self) -> bool:
        """Whether it showed when another pod had to lead. A quick restart would hide it."""
        earlier = self.assessment
        if not _has_timed_failover(earlier):
            return False
        return self.code == KEEPS_FAILING if self.weakness else self.code != earlier.recovery_code

    def is_repeated_by(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill caused the same kind of failure, in the same container."""
        earlier = self.assessment
        is_same_kind = (later.kind, later.subject) == (earlier.kind, earlier.subject)
        return is_same_kind and later.aim.retests(earlier.aim)

    def is_absent_from(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill looked for it, and didn't find it."""
        needs_path = (
            self.code == READY_TOO_EARLY and self.assessment.checks.result.method is Method.PATH
        )
        if needs_path and later.checks.result.method is not Method.PATH:
            return False
        if needs_path and _has_other_page(self.assessment, later):
            return False
        if self._is_seen_at_port and not _is_at_same_port(self.assessment, later):
            return False
        if self._needs_failover and not _has_timed_failover(later):
            return False
        if self.facts.is_at_front_door and _route_of(self.assessment) != _route_of(later):
            door = later.shown.front_door
            if door is None or door.other:  # the balancer that failed may still be there
                return False
        if self.is_unclean_exit:
            has_changed = _may_differ(self.assessment.revision, later.revision)
            is_repeated = any(weakness.code == self.code for weakness in later.weaknesses)
            return has_changed and _has_shown_exit(later) and not is_repeated
        if self.weakness:
            return later.rules_out(self.weakness, self.assessment)
        is_repeat = self.is_repeated_by(later)
        has_served = later.is_callers_fault and later.checks.main.result.served is Served.YES
        return is_repeat and (later.outcome.has_passed or has_served) and not later.has_failed_probe

    def is_fixed_in(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill rules it out, after the change that its fix needs."""
        earlier = self.assessment
        then, now = earlier.revision, later.revision
        if not self.is_ruled_out_by(later):
            return False
        if self._is_seen_at_port and _has_changed_around(earlier, later):
            return True
        if self.weakness:
            return _may_differ(then, now)
        if has_new_setup(then, now) or earlier.fix_place is FixPlace.CLUSTER:
            return True
        if causes := earlier.causes:  # chaosd sees these go, wherever the owner has put the fix
            return _may_differ(then, now) and all(later.rules_out(it, earlier) for it in causes)
        return earlier.fix_place is FixPlace.RELEASE and has_new_release(then, now)

    def is_ruled_out_by(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill confirms that the finding is fixed.

        Removing the witness, the path or the Service that showed something is no fix. Nor is
        raising the witness's tolerance.
        """
        if not (later.outcome.is_conclusive and self.is_absent_from(later)):
            return False
        earlier = self.assessment
        if self.weakness:
            return True
        retest = later.checks.main
        if not all(check.is_cleared_by(retest, later.witnessed) for check in self.failed_checks):
            return False
        if earlier.witness_failures:
            witnessed = later.witnessed
            if witnessed is None or _exceeds_old_tolerance(earlier, witnessed):
                return False
            return witnessed.lost == 0 or not earlier.has_lost_data
        if earlier.stayed_down:
            return True
        if later.measurement.served is Served.NO_SERVICE:
            return False
        if later.worker and _rank_method(later) >= _rank_method(earlier):
            return True  # its jobs were unchecked before too, even if it wasn't known as a worker
        return _repeats_failed_requests(earlier, later) and _sees_as_much(earlier, later)


def _exceeds_old_tolerance(earlier: WorkloadAssessment, later: Witnessed) -> bool:
    """Whether an outage that was too long has passed only because the tolerance was raised."""
    then = earlier.witnessed
    if then is None or not is_too_long(then, earlier.kind):
        return False
    return replace(later, tolerance=then.tolerance).is_beyond_tolerance


def _has_changed_around(earlier: WorkloadAssessment, later: WorkloadAssessment) -> bool:
    """Whether its Services have lost a harmful setting, or an overloaded workload has more pods."""
    then, now = earlier.checks.main.result, later.checks.main.result
    removed = {*then.routing} - {*now.routing, Routing.SESSIONS}
    has_grown = then.cause is CheckCause.OVERLOAD and now.pods > then.pods
    return has_grown or bool(removed and now.service)


def _repeats_failed_requests(earlier: WorkloadAssessment, later: WorkloadAssessment) -> bool:
    """Whether the later kill sent the requests that had failed, if any had."""
    then, now = earlier.checks.main, later.checks.main
    if then.result.served is not Served.NO:
        return True
    if then.basis is Basis.PROBE_PATH and now.basis is Basis.CONNECTIONS:
        return now.result.has_odd_answers
    return not _has_other_page(earlier, later)


def _has_other_page(earlier: WorkloadAssessment, later: WorkloadAssessment) -> bool:
    """Whether the owner has replaced the page that was tested. Old records have no path."""
    then, now = earlier.checks.main.result.path, later.checks.main.result.path
    return earlier.checks.main.basis is Basis.PATH and None not in (then, now) and then != now


def _sees_as_much(earlier: WorkloadAssessment, later: WorkloadAssessment) -> bool:
    """Whether the later kill has no new blind spot that can hide a failure."""
    was_blind = _blind_spots(earlier)
    if not earlier.checks.main.is_measured and earlier.coverage.basis is not Basis.PATH:
        # Another check saw the failure, and a Service check without a result omits this spot.
        was_blind |= {Blind.REQUESTS}
    if earlier.checks.main.basis is Basis.READINESS:  # a cut without requests omits it too
        was_blind |= {Blind.REQUESTS}
    then, now = earlier.checks.main.result, later.checks.main.result
    if then.method is now.method is Method.PATH and then.path in (None, now.path):
        was_blind |= {Blind.REQUESTS}  # the fix may be a probe that requests this path
    return Blind.CALLERS in was_blind or _blind_spots(later) <= was_blind


def _has_timed_failover(assessment: WorkloadAssessment) -> bool:
    main = assessment.checks.main
    return main.basis is Basis.FAILOVER and main.has_met_failure


def _rank_method(assessment: WorkloadAssessment) -> int:
    """Higher for a check that sees more."""
    return [None, *Method].index(assessment.checks.result.method)


def _has_shown_exit(assessment: WorkloadAssessment) -> bool:
    if assessment.worker:
        return assessment.worker.exit_code is not None
    return IGNORES_SIGTERM in assessment.shown.passed  # it has become a server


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


def _may_differ(then: Revision, now: Revision) -> bool:
    """Whether the setup or the release may have changed between two revisions.

    A weakness that goes away in the same release was not fixed, only not seen.
    """
    if UNKNOWN in (then, now):  # a custom kind
        return True
    return has_new_setup(then, now) or has_new_release(then, now)
