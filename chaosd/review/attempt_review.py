"""What earlier kills and the measurements add to one attempt.

An attempt (:mod:`chaosd.kill.attempt`) asks whom to spare and whose turn it is, which the track
record answers. Right before it reserves a victim, it has the samplers started. They call the
workload for a few seconds first (the *baseline*), so that an error that was already there isn't
blamed on the kill.
"""

from collections.abc import Iterable, Sequence
from datetime import timedelta

from msgspec.structs import replace

from chaosd.actions import check_of_policy, skips_drain
from chaosd.config.model import TargetKind
from chaosd.k8s.meta import NODE
from chaosd.kill.admission import MAX_REDRAW_TIME
from chaosd.kill.context import Context
from chaosd.kill.measurement_plan import (
    BASELINE,
    MAX_MEASURED_PER_NODE,
    SHORTEST_BASELINE,
    MeasurementPlan,
    Subject,
    allows_measuring,
    drained_subjects,
    follows_shutdown,
    is_measured,
    measured_subject,
)
from chaosd.kill.review import NoBaseline
from chaosd.kill.state import MeterBusy, NamespaceBusy, NotWatching
from chaosd.ledger.ledger import UNKNOWN, Ledger, Revision
from chaosd.ledger.shown import Shown
from chaosd.reasons import Code, Reason, Reasons
from chaosd.review.candidate_checks import CandidateChecks
from chaosd.review.front_door import plan_front_door
from chaosd.review.possible_callers import choose_possible_callers
from chaosd.review.pretest import Pretest
from chaosd.review.sampling import describe_sampling
from chaosd.review.track_record import TrackRecords
from chaosd.schedule.times import EVERY_WORKLOAD, Slot, intent_id
from chaosd.victims.target import Candidate, Examined, Impact, Scope, Target

_MAX_SEARCH_FOR_CALLERS = timedelta(seconds=3)
"""It comes out of the time for the baseline."""


class AttemptReview:
    """The :class:`chaosd.kill.review.Review` of one attempt. Creating it can raise CallFailed."""

    def __init__(
        self,
        context: Context,
        scope: Scope,
        slot: Slot,
        action_id: str,
        ledger: Ledger,
        records: TrackRecords,
    ) -> None:
        self._context = context
        self._configuration = configuration = scope.configuration
        self._policy = policy = scope.policy
        self._slot = slot
        self._action_id = action_id
        self._record = records.of(policy, ledger, configuration)
        self._with_refuted = records.refutations(ledger, configuration.windows.zone)
        self._is_drawn = slot.workload == EVERY_WORKLOAD
        self._pretest = Pretest(context, policy)

    def screen(self, ledger: Ledger, workload: Candidate) -> Reasons:
        """Return why a workload isn't eligible, its own reasons first. Its pods aren't read."""
        self._record.note(workload)
        if workload.reasons:
            return workload.reasons
        checks = CandidateChecks(
            policy=self._policy,
            ledger=ledger,
            forbidden_namespaces=self._context.preflight.forbidden_namespaces,
            record=self._record,
            spare_reasons=self._spare_now,
            is_drawn=self._is_drawn,
        )
        return checks.first_reasons(workload, self._context.clock.now())

    def draw(self, eligible: Iterable[Candidate], seed: str, depth: int) -> list[Candidate]:
        """Return the first ``depth`` workloads to try: by chance, or those whose turn it is."""
        return self._record.draw(eligible, seed, self._action_id, depth)

    def has_time_for(self, workload: Candidate) -> bool:
        """Whether a drawn workload is still worth trying. Each failed baseline has cost seconds."""
        if self._pretest.failures and self._context.clock.now() > self._slot.at + MAX_REDRAW_TIME:
            return False
        return self._pretest.has_time_for(workload)

    def spare_reasons(self, scope: Scope, workloads: Sequence[str], revision: Revision) -> Reasons:
        """Return a reason for each workload that is known not to survive the scope's policy."""
        return self._record.sparing.reasons(self._pods, scope, workloads, revision)

    def victim_reasons(self, workload: Candidate, examined: Examined) -> Reasons:
        """Return what earlier kills have against a victim that was just read in full."""
        return self._record.victim_reasons(workload, examined, self._spare_now)

    def take_baseline(
        self, workload: Candidate, pods: Sequence[Candidate], examined: Examined, seed: str
    ) -> Shown:
        """Measure for up to 5 s how the workloads serve. Raises NoBaseline.

        Returns what the intent must record: that sampling has started, or why it hasn't.
        """
        meter = self._context.instruments.kill_meter
        plan = self._plan_measurement(workload, pods, examined, seed) if meter else None
        if meter and plan:
            try:
                error = meter.begin(plan, max(BASELINE - plan.late, SHORTEST_BASELINE))
            except NamespaceBusy as busy:  # another namespace may still get a sampler
                raise NoBaseline(Reason(Code.TOO_SLOW, str(busy))) from None
            except NotWatching as late:
                if not isinstance(late, MeterBusy):
                    self._pretest.note_late_start(workload)
                raise NoBaseline(Reason(Code.TOO_SLOW, str(late)), ends_attempt=True) from None
            if error:
                raise NoBaseline(self._pretest.note_failure(workload, error))
        name = str(workload.workload)
        return describe_sampling(self._policy, name, workload.annotations, has_started=bool(plan))

    @property
    def _pods(self) -> Target:
        return self._context.targets[TargetKind.POD]

    def _scope(self) -> Scope:
        scope = Scope(self._configuration, self._policy, self._context.clock.now())
        return scope.with_ledger(self._context.store.newest().ledger)

    def _spare_now(self, workloads: Sequence[str], revision: Revision = UNKNOWN) -> Reasons:
        if self._record.sparing.is_empty:  # the usual case, asked once for each candidate
            return ()
        return self.spare_reasons(self._scope(), workloads, revision)

    def _plan_measurement(
        self, workload: Candidate, pods: Sequence[Candidate], examined: Examined, seed: str
    ) -> MeasurementPlan | None:
        """Decide what is measured of a kill. None if nothing is."""
        context = self._context
        victim = examined.victim
        if victim is None or not is_measured(self._policy):
            return None
        if victim.kind == NODE:
            subjects = self._choose_node_subjects(examined.impact, seed)
        elif allows_measuring(workload.annotations):
            subject = measured_subject(self._pods, self._scope(), workload, pods, victim.name)
            subjects = (replace(subject, revision=examined.revision),)
        else:
            subjects = ()
        if not subjects:
            return None
        subjects = tuple(map(self._with_refuted, subjects))
        # Earlier attempts of the same slot may have used up some of the time.
        late = (context.clock.now() - self._slot.at).total_seconds()
        shutdown = follows_shutdown(self._policy) and not self._slot.placebo
        door = plan_front_door(context, self._configuration, workload.workload)
        return MeasurementPlan(
            intent_id(self._action_id),
            victim,
            subjects,
            shutdown=shutdown,
            late=late,
            check=check_of_policy(self._policy),
            hold=self._policy.hold.total_seconds(),
            front_door=door if shutdown else None,
        )

    def _choose_node_subjects(self, impact: Impact, seed: str) -> tuple[Subject, ...]:
        """Choose the workloads of a node and, if it dies without a drain, their likely callers."""
        pods, scope = self._pods, self._scope()
        hit = drained_subjects(pods, scope, impact)
        places = MAX_MEASURED_PER_NODE - len(hit) if hit and skips_drain(self._policy) else 0
        draw = seed, self._action_id
        until = self._context.clock.now() + _MAX_SEARCH_FOR_CALLERS
        return hit + choose_possible_callers(
            pods, scope, impact, places, draw, lambda: self._context.clock.now() < until
        )
