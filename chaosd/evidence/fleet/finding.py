"""One failure or weakness of a workload, and whether a later kill shows that it is fixed.

"Fixed" must not be said too early. A later kill may pass by luck, or because it didn't look in the
same place. For example, web lost writes in an eviction, which its *witness* (the owner's test
client) noticed. If the next eviction passes without that witness, nothing is confirmed.

So a ``Finding`` asks three ever stricter questions about a later kill:

1. ``is_absent_from``: did it look for the same thing, and not find it?
2. ``is_ruled_out_by``: did it also have a clear result, and see as much as the first kill?
3. ``is_fixed_in``: had the workload also changed in the way that the fix needs?

``standing`` asks them for each later kill, to decide what has become of the finding. Kills
come as *assessments*: what one kill proved of this workload. A *failure* means that the workload
didn't survive, and a *weakness* is a problem that was seen, with or without a failure. A workload
changes by a new *setup* (probes, hooks, resources and the like) or a new *release* (any other
rollout, such as a new image).
"""

from collections.abc import Hashable, Iterator
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.other_services import OtherServicesCheck
from chaosd.evidence.coverage import Basis, BlindSpotKind
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.weakness_table import (
    FAILS_CALLERS,
    IGNORES_SIGTERM,
    KEEPS_FAILING,
    NOT_SERVED,
    READY_TOO_EARLY,
    Explains,
    FixPlace,
    WeaknessFacts,
    facts_of_weakness,
)
from chaosd.evidence.witness import is_outage_too_long
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import MAX_UNCHECKED, CheckCause, Method, Routing, Served, Weakness
from chaosd.ledger.witnessed import Witnessed

_CAN_HIDE_A_FAILURE = frozenset(
    {BlindSpotKind.DATA, BlindSpotKind.CALLERS, BlindSpotKind.REQUESTS, BlindSpotKind.RECONNECTING}
)
"""The blind spots of a test (what it can't see) behind which the same failure could go on."""


class Finding(Struct, frozen=True, dict=True):
    """A ``weakness`` that a kill showed of a workload, or else the workload's failure."""

    assessment: WorkloadAssessment
    """The kill that showed the finding."""
    weakness: Weakness | None = None

    @cached_property
    def failed_checks(self) -> tuple[AdditionalCheck, ...]:
        """The checks besides the main one that failed, and that a retest must clear.

        A failure that only a load balancer showed needs a pass at the same route, or at the only
        one that is left. If there is no such route, a person has to withdraw the failure. If the
        kill also lost data, nobody can, and it awaits a retest until it expires.
        """
        if self.weakness:
            return ()
        failed = self.assessment.checks.with_effect(Effect.FAILS)
        return tuple(it for it in failed if not it.is_excused_by(self.assessment.witnessed))

    @property
    def failed_callers(self) -> set[str]:
        """The hashes of the other Services whose errors are part of the finding."""
        is_about_callers = self.code == FAILS_CALLERS
        checks = self.assessment.checks.additional if is_about_callers else self.failed_checks
        failed = (check.others for check in checks if isinstance(check, OtherServicesCheck))
        return {caller for others in failed for caller in others.callers}

    @property
    def may_be_chance(self) -> bool:
        """Whether the finding is harm in real traffic that only one kill has shown."""
        return self.assessment.may_be_chance(self.code)

    @property
    def may_be_withdrawn(self) -> bool:
        """Whether ``chaosd forgive`` withdraws the finding. Nothing excuses lost data."""
        is_harm = self.assessment.has_own_failure or self.is_unclean_exit or self.may_be_chance
        return is_harm and not self.assessment.has_lost_data

    @property
    def is_unclean_exit(self) -> bool:
        """Whether the finding is that a worker, which runs jobs, may have cut them off on exit."""
        worker = self.assessment.worker
        return self.facts.is_about_exit and worker is not None and worker.has_unclean_exit

    def may_be_hidden_in(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill may have missed the finding only because a worker was idle."""
        return self.facts.is_about_exit and later.worker is not None

    @cached_property
    def code(self) -> str:
        """The code under which the report lists the finding, such as ``dropsConnections``."""
        return self.weakness.code if self.weakness else self.assessment.failure_code

    @property
    def facts(self) -> WeaknessFacts:
        """What is known of all findings with this code, such as where their fix lies."""
        return facts_of_weakness(self.code)

    @cached_property
    def key(self) -> Hashable:
        """Equal for findings of the same problem, which the report lists only once."""
        return self.weakness.key if self.weakness else (self.sort, *sorted(self.explained_by))

    @cached_property
    def likeness(self) -> Hashable:
        """Equal for findings that repeat each other: the same would fix or forgive them."""
        kill, result = self.assessment, self.assessment.checks.result
        test = kill.aim, result.method, result.port, result.path, *map(type, self.failed_checks)
        setup = kill.revision.stable_setup or kill.revision.setup
        return self.key, setup, self.may_be_withdrawn, test

    @property
    def sort(self) -> Hashable:
        """What makes two failures the same failure, whichever weaknesses explain them."""
        assessment = self.assessment
        # If a partial drain's failure replaced a full one's, a partial pass would clear both.
        # The same goes for a follower of etcd and its leader, and for a reboot with a drain.
        aim = assessment.aim
        extent = aim.is_etcd_leader, aim.is_partial_drain, aim.is_without_drain
        return assessment.kind, self.code, assessment.dependency, extent

    @property
    def remedy(self) -> str:
        """The suggested fix, as a patch or a sentence; "" if there is none."""
        weaknesses = [self.weakness] if self.weakness else self.assessment.failures
        return next((weakness.remedy for weakness in weaknesses if weakness.code == self.code), "")

    @cached_property
    def explained_failure(self) -> Finding | None:
        """For a weakness, the failure of the same kill that it can explain, if any."""
        failure = Finding(self.assessment)
        return failure if self.weakness and self.code in failure.explained_by else None

    @cached_property
    def explained_by(self) -> frozenset[str]:
        """For a failure, the codes of the same kill's weaknesses that can explain it."""
        return frozenset(() if self.weakness else (cause.code for cause in self.assessment.causes))

    @property
    def _is_seen_at_port(self) -> bool:
        """Whether the finding is about what clients meet at one port of a Service."""
        return self.code == NOT_SERVED or self.facts.explains is not Explains.NOTHING

    @property
    def _needs_failover(self) -> bool:
        """Whether the finding showed when another pod had to lead, which a quick restart hides."""
        earlier = self.assessment
        if not _has_timed_failover(earlier):
            return False
        return self.code == KEEPS_FAILING if self.weakness else self.code != earlier.recovery_code

    def is_repeated_by(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill caused the same kind of failure, in the same container."""
        earlier = self.assessment
        is_same_kind = (later.kind, later.dependency) == (earlier.kind, earlier.dependency)
        return is_same_kind and later.aim.retests(earlier.aim)

    def is_absent_from(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill looked for the finding, and didn't find it."""
        earlier = self.assessment
        if not self._is_in_view_of(later):
            return False
        if self.is_unclean_exit:
            # An idle worker exits cleanly too, so a clean exit counts only after a change.
            then, now = earlier.revision, later.revision
            has_changed = has_new_setup(then, now) or has_new_release(then, now)
            is_repeated = any(weakness.code == self.code for weakness in later.weaknesses)
            is_unclean = is_repeated or (later.worker is not None and later.worker.has_unclean_exit)
            return has_changed and _has_shown_exit(later) and not is_unclean
        if self.weakness:
            return later.rules_out(self.weakness, earlier)
        if not self.is_repeated_by(later) or later.has_failed_probe:
            return False
        # A kill that failed only because a client stayed on the frozen pod is that client's
        # failure.
        has_served = later.is_callers_fault and later.checks.main.result.served is Served.YES
        return later.outcome.has_passed or has_served

    def _is_in_view_of(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill tested the page, port, failover or route at which it showed."""
        earlier = self.assessment
        # A pod that is Ready too early may fail only the owner's page, and no other request.
        if self.code == READY_TOO_EARLY and earlier.checks.result.method is Method.PATH:
            has_page = later.checks.result.method is Method.PATH
            if not has_page or _has_other_page(earlier, later):
                return False
        if self._is_seen_at_port and not _is_at_same_port(earlier, later):
            return False
        if self._needs_failover and not _has_timed_failover(later):
            return False
        # The front door is the load balancer or Ingress through which chaosd sent requests. Another
        # route will do only if it is the only one: else the one that failed may still be there.
        if self.facts.is_at_front_door and _route_of(earlier) != _route_of(later):
            door = later.shown.front_door
            return door is not None and not door.other
        return True

    def has_changed_by(self, later: WorkloadAssessment) -> bool:
        """Whether the workload may have had a new setup or release before a later kill."""
        return _may_differ(self.assessment.revision, later.revision)

    def is_fixed_in(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill rules the finding out, after the change that its fix needs."""
        earlier = self.assessment
        then, now = earlier.revision, later.revision
        if not self.is_ruled_out_by(later):
            return False
        # Some fixes change neither the setup nor the release.
        if self._is_seen_at_port and _has_changed_around(earlier, later):
            return True
        if self.weakness:
            return _may_differ(then, now)
        # A fix in the cluster, such as more nodes, shows in no revision, so the pass is enough.
        if has_new_setup(then, now) or earlier.fix_place is FixPlace.CLUSTER:
            return True
        # A failure may be intermittent, so a new image alone proves little. It counts if the
        # weaknesses that explain the failure are gone too, wherever the owner has put the fix.
        # Without such weaknesses, it counts only if this failure's fix may lie in a release.
        if causes := earlier.causes:
            return _may_differ(then, now) and all(
                later.rules_out(cause, earlier) for cause in causes
            )
        return earlier.fix_place is FixPlace.RELEASE and has_new_release(then, now)

    def is_ruled_out_by(self, later: WorkloadAssessment) -> bool:
        """Whether a later kill had a clear result, saw as much as the first, and lacks the finding.

        Removing the witness, the path or the Service that showed something is no fix. Nor is
        raising the witness's tolerance.
        """
        # A kill that wasn't measured asks for a repeat, so it can't also confirm a fix.
        has_result = later.outcome.is_conclusive and later.outcome is not Outcome.UNMEASURED
        if not (has_result and self.is_absent_from(later)):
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
            # `lost` is None for a witness that doesn't read its writes back, which rules out no
            # loss.
            return witnessed.lost == 0 or not earlier.has_lost_data
        # The failure was a missed deadline, and every kill sees the recovery.
        if earlier.stayed_down:
            return True
        if later.measurement.served is Served.NO_SERVICE:
            return False
        # A worker's jobs are a blind spot. They were unchecked before too, even if it wasn't known
        # as a worker then, so a method that is at least as good is enough.
        if later.worker and _rank_method(later) >= _rank_method(earlier):
            return True
        return _repeats_failed_requests(earlier, later) and _sees_as_much(earlier, later)


def list_findings(kill: WorkloadAssessment) -> Iterator[Finding]:
    """Yield the findings that the report lists for a kill: its weaknesses, then its failure."""
    yield from (Finding(kill, weakness) for weakness in kill.stored_weaknesses)
    if kill.has_own_failure:
        yield Finding(kill)


def _exceeds_old_tolerance(earlier: WorkloadAssessment, later: Witnessed) -> bool:
    """Whether an outage that was too long has passed only because the tolerance was raised."""
    then = earlier.witnessed
    if then is None or not is_outage_too_long(then, earlier.kind):
        return False
    return replace(later, tolerance=then.tolerance).is_beyond_tolerance


def _has_changed_around(earlier: WorkloadAssessment, later: WorkloadAssessment) -> bool:
    """Whether a Service has lost a harmful setting, or an overloaded workload has more pods."""
    then, now = earlier.checks.main.result, later.checks.main.result
    removed = {*then.routing} - {*now.routing, Routing.SESSIONS}
    has_grown = then.cause is CheckCause.OVERLOAD and now.pods > then.pods
    return has_grown or bool(removed and now.service)


def _repeats_failed_requests(earlier: WorkloadAssessment, later: WorkloadAssessment) -> bool:
    """Whether the later kill sent the requests that had failed, if any had."""
    then, now = earlier.checks.main, later.checks.main
    if then.result.served is not Served.NO:
        return True
    # Connections don't retest a failed health check, unless requests were sent after all, and only
    # count as connections because their answers weren't 2xx.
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
        was_blind |= {BlindSpotKind.REQUESTS}
    if earlier.checks.main.basis is Basis.READINESS:  # a cut without requests omits it too
        was_blind |= {BlindSpotKind.REQUESTS}
    then, now = earlier.checks.main.result, later.checks.main.result
    if then.method is now.method is Method.PATH and then.path in (None, now.path):
        was_blind |= {BlindSpotKind.REQUESTS}  # the fix may be a probe that requests this path
    # No test sees less than one that didn't check the workload's clients at all.
    return BlindSpotKind.CALLERS in was_blind or _blind_spots(later) <= was_blind


def _has_timed_failover(assessment: WorkloadAssessment) -> bool:
    """Whether a kill took the leader, and another pod had to take over."""
    main = assessment.checks.main
    return main.basis is Basis.FAILOVER and main.has_met_failure


def _rank_method(assessment: WorkloadAssessment) -> int:
    """Rank how a kill was checked: nothing, endpoints, connections, health check, a real page."""
    return [None, *Method].index(assessment.checks.result.method)


def _has_shown_exit(assessment: WorkloadAssessment) -> bool:
    """Whether a kill saw how the pod's process reacted to SIGTERM."""
    if assessment.worker:
        return assessment.worker.exit_code is not None
    return IGNORES_SIGTERM in assessment.shown.passed  # it has become a server


def _is_at_same_port(earlier: WorkloadAssessment, later: WorkloadAssessment) -> bool:
    """Whether two kills count as checks of the same Service port."""
    then, now = earlier.checks.result, later.checks.result
    # A kill that sent nothing names no port.
    if not (then.port and now.port):
        return True
    # If the Service's other ports are the same, this one was only renamed. A full list of other
    # ports may have been cut short, and proves nothing.
    has_same_others = set(then.unchecked) == set(now.unchecked)
    is_renamed = has_same_others and len(now.unchecked) < MAX_UNCHECKED
    return then.service == now.service and (then.port == now.port or is_renamed)


def _route_of(assessment: WorkloadAssessment) -> str | None:
    """Return the load balancer's route that a kill tested, such as "Ingress web", if any."""
    return assessment.shown.front_door.route if assessment.shown.front_door else None


def _blind_spots(assessment: WorkloadAssessment) -> frozenset[BlindSpotKind]:
    """Return what a kill's test could not see, as far as that can hide a failure."""
    return _CAN_HIDE_A_FAILURE.intersection(spot.code for spot in assessment.coverage.blind_spots)


def _may_differ(then: Revision, now: Revision) -> bool:
    """Whether the setup or the release may have changed between two revisions.

    A weakness that goes away in the same release was not fixed, only not seen.
    """
    # The releases of a custom kind without ReplicaSets are unknown, so any kill that rules out its
    # weakness confirms a fix.
    if UNKNOWN in (then, now):
        return True
    return has_new_setup(then, now) or has_new_release(then, now)
