"""Decides the outcome of a kill, in one place, so that no two outputs can disagree about it.

For example, a drain evicts pods of ``web`` and ``cart``. Both are Ready again, but test requests to
``cart`` failed for 9 s. Then ``web`` has survived, ``cart`` has failed, and the drain gets the
worse of the two.

An assessment is never stored, so an old kill is judged by today's rules. Whether a workload
*recovered* is decided earlier, in :mod:`chaosd.kill.verdict`, because safety depends on that.
"""

from collections.abc import Iterator, Mapping
from enum import StrEnum

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.checks.table import checks_of
from chaosd.evidence.codes import LOSES_DATA
from chaosd.evidence.coverage import BlindSpot
from chaosd.evidence.measurement import weigh
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.survival import find_other_cause, judge_survival
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.changes import Change
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Revision, Verdict
from chaosd.ledger.shown import Served, Shown, Weakness

_WORST_FIRST = (
    Outcome.FAILED,
    Outcome.INCONCLUSIVE,
    Outcome.UNMEASURED,
    Outcome.RECOVERED,
    Outcome.SURVIVED,
)


class Caveat(StrEnum):
    """Why a kill was no clean and complete test. It doesn't change the outcome."""

    PROBE_FAILED = "probeFailed"
    STOPPED_EARLY = "stoppedEarly"
    """Not all that the policy intended was done."""
    UNCLEAR_STEP = "unclearStep"
    """It may have hit another workload too, which passed no Service check."""
    PODS_LEFT = "podsLeft"
    """Pods that a partial drain was to leave alone went too."""
    NODE_NOT_SEEN = "nodeNotSeen"
    """A rebooted node was removed, so its machine may never have come back."""


_CAVEATS_OF_NODE = frozenset({Caveat.PODS_LEFT, Caveat.NODE_NOT_SEEN})


class Assessment(Struct, frozen=True):
    """What a kill proved of each of its ``workloads``, and the worst ``outcome`` among them."""

    outcome: Outcome
    workloads: Mapping[str, WorkloadAssessment] = {}
    caveats: frozenset[Caveat] = frozenset()

    @property
    def failed_workloads(self) -> list[str]:
        """The workloads that are known not to have survived."""
        return [workload for workload, assessed in self.workloads.items() if assessed.failed]

    @property
    def interferences(self) -> dict[str, Change]:
        """The change that left each workload without a result, although it recovered."""
        changes = ((name, assessed.interference) for name, assessed in self.workloads.items())
        return {name: change for name, change in changes if change}

    @property
    def losses(self) -> list[WorkloadAssessment]:
        """The assessments of the workloads that lost data."""
        return [assessed for assessed in self.workloads.values() if assessed.has_lost_data]

    @property
    def weaknesses(self) -> list[tuple[str, Weakness]]:
        """Each weakness that the kill showed, with its workload. Lost data comes first."""
        assessments = self.workloads.values()
        pairs = (
            (assessed.workload, weakness)
            for assessed in assessments
            for weakness in assessed.weaknesses
        )
        return sorted(pairs, key=lambda pair: pair[1].code != LOSES_DATA)

    @property
    def deciding(self) -> WorkloadAssessment | None:
        """The assessment that explains the outcome best; None if the kill is no evidence."""
        if self.outcome is Outcome.INCONCLUSIVE:
            return None
        conclusive = (
            assessed for assessed in self.workloads.values() if assessed.outcome.is_conclusive
        )
        return min(
            conclusive,
            key=lambda assessed: (
                assessed.outcome is not self.outcome,
                not assessed.has_lost_data,
                not assessed.is_cluster_dns,
                -assessed.failed_seconds,
                not assessed.coverage.blind_spots,
            ),
            default=None,
        )

    @property
    def measured_by(self) -> str | None:
        """How the deciding workload was measured, in words that follow "checked by"."""
        return assessed.coverage.measured_by if (assessed := self.deciding) else None

    @property
    def blind_spots(self) -> tuple[BlindSpot, ...]:
        """What was not checked of each workload."""
        conclusive = (
            assessed for assessed in self.workloads.values() if assessed.outcome.is_conclusive
        )
        return tuple(spot for assessed in conclusive for spot in assessed.coverage.blind_spots)

    def caveats_of(self, workload: str) -> frozenset[Caveat]:
        """The caveats that concern one workload. A neighbor's lost pod doesn't spoil its test."""
        is_node = workload == next(iter(self.workloads), workload)
        return self.caveats if is_node else self.caveats - _CAVEATS_OF_NODE

    def of_workload(self, workload: str) -> Assessment:
        """What the kill proved of one of the workloads that it hit."""
        if assessed := self.workloads.get(workload):
            return Assessment(assessed.outcome, {workload: assessed}, self.caveats_of(workload))
        is_pending = any(
            assessed.outcome is Outcome.PENDING for assessed in self.workloads.values()
        )
        if is_pending or self.outcome is Outcome.PENDING:
            return Assessment(Outcome.PENDING)
        return Assessment(Outcome.INCONCLUSIVE)

    def describe_coverage(self, *, with_step: bool = True) -> str | None:
        """Say how the deciding workload was measured, what that can't see, and how to check that.

        Without the step it is a clause. None if no measurement decided, as after a missed deadline.
        """
        assessed = self.deciding
        if assessed is None or assessed.stayed_down or assessed.outcome is Outcome.UNMEASURED:
            return None
        text = assessed.coverage.sentences if with_step else assessed.coverage.clause
        is_own = assessed.workload == next(iter(self.workloads))
        return text if is_own else f"{assessed.workload}: {text[0].lower()}{text[1:]}"


def assess(kill: Kill) -> Assessment:
    """Judge a kill. An unclear one proves nothing.

    With the verdict ``inconclusive``, it shows only lost data, a failure before a change, or a
    stall of the Kubernetes API.
    """
    if kill.unclear:
        return Assessment(_undecided(kill))
    workloads = assess_workloads(kill)
    worst = _worst_outcome(kill, workloads, _undecided(kill))
    return Assessment(worst, workloads, frozenset(_caveats_of(kill)))


def _undecided(kill: Kill) -> Outcome:
    return Outcome.INCONCLUSIVE if kill.verdict or kill.ended else Outcome.PENDING


def assess_workloads(kill: Kill) -> dict[str, WorkloadAssessment]:
    """Judge each workload. Unless the kill is unclear, the one it was aimed at is included."""
    assessments = () if kill.unclear else _assess_each(kill, _undecided(kill))
    return {assessed.workload: assessed for assessed in assessments}


def assess_intent(intent: Intent) -> Assessment:
    """Judge what an intent has done so far. One without a record of a kill proves nothing."""
    if kill := Kill.of(intent):
        return assess(kill)
    # A full ledger drops the measurements, but a missed deadline needs none.
    if intent.is_abridged and intent.verdict is Verdict.NOT_RECOVERED:
        return Assessment(Outcome.FAILED)
    return Assessment(Outcome.INCONCLUSIVE if intent.closed_at else Outcome.PENDING)


def _worst_outcome(
    kill: Kill, workloads: Mapping[str, WorkloadAssessment], undecided: Outcome
) -> Outcome:
    """Return the worst outcome among the workloads.

    A node that recovered says nothing beside the workloads that it lost.
    """
    outcomes = {
        assessed.outcome
        for assessed in workloads.values()
        if assessed.outcome is not Outcome.RECOVERED or has_callers(kill, assessed.workload)
    } or {Outcome.RECOVERED}
    # A caller that hung changes no other workload's result, since nobody knows whom it calls.
    if (list_unproven(kill) or kill.shown.hung) and Outcome.SURVIVED in outcomes:
        outcomes.add(Outcome.RECOVERED)
    return next((outcome for outcome in _WORST_FIRST if outcome in outcomes), undecided)


def _assess_if_recovered(kill: Kill, workload: str, shown: Shown) -> WorkloadAssessment:
    """Judge a workload by what was measured of it, as if it had recovered."""
    is_own = workload == kill.workload
    measurement = weigh(checks_of(kill, workload, shown))
    check = measurement.checks.result
    fate = kill.fate_of(workload)
    verdict = kill.verdict_of(workload)
    own_verdict = verdict if kill.has_verdict_of(workload) else None
    why = (kill.why if verdict == kill.verdict else "") if is_own else fate.why
    return WorkloadAssessment(
        workload=workload,
        at=kill.at,
        kind=kill.kind_for(workload),
        outcome=judge_survival(measurement, has_callers=has_callers(kill, workload)),
        recovered=verdict == Verdict.RECOVERED,
        stayed_down=own_verdict == Verdict.NOT_RECOVERED,
        measurement=measurement,
        revision=kill.revision if is_own else Revision("", check.setup, check.stable_setup),
        seconds=kill.seconds if is_own else None,
        why=why,
        shown=measurement.checks.main.shown if is_own else Shown(),
        policy=kill.policy,
        kill_id=kill.id,
        has_failed_probe=bool(kill.failed_probes),
        keeps_data=measurement.checks.main.keeps_data,
        is_forgiven=own_verdict == Verdict.FORGIVEN,
        has_found_no_node=(
            fate.has_found_no_node if fate.verdict else is_own and kill.has_found_no_node
        ),
        last_pods_lost=kill.outages.get(workload, 0),
    )


def _assess_each(kill: Kill, undecided: Outcome) -> Iterator[WorkloadAssessment]:
    for workload in kill.workloads:
        verdict = kill.verdict_of(workload)
        shown = _only_losses(kill.shown) if verdict == Verdict.INCONCLUSIVE.word else kill.shown
        assessed = _assess_if_recovered(kill, workload, shown)
        if assessed.recovered and assessed.outcome is Outcome.INCONCLUSIVE:
            yield _without_measurements(kill, assessed)
        elif assessed.recovered:
            yield assessed
        elif assessed.stayed_down:
            yield replace(assessed, outcome=Outcome.FAILED)
        # It isn't known which workload of a drain stayed down. Its own check still counts.
        elif verdict == Verdict.NOT_RECOVERED:
            yield from [assessed] if assessed.failed else []
        elif assessed.has_lost_data:  # whatever else happened, those writes are gone
            yield replace(assessed, is_only_loss_known=True)
        elif failure := _failure_without_verdict(kill, workload):
            yield failure
        elif kill.has_verdict_of(workload):
            yield replace(assessed, outcome=undecided)


def _only_losses(shown: Shown) -> Shown:
    losses = {name: seen for name, seen in shown.witnesses.items() if seen.lost}
    return Shown(witnesses=losses, without_drain=shown.without_drain)


def _without_measurements(kill: Kill, assessed: WorkloadAssessment) -> WorkloadAssessment:
    """Keep only the change that explains a result, so that no output finds a weakness or a fix."""
    done = Shown(cut=kill.shown.cut, without_drain=kill.shown.without_drain)
    blank = _assess_if_recovered(kill, assessed.workload, done)
    change = find_other_cause(assessed.measurement)
    return replace(blank, outcome=assessed.outcome, recovered=False, interference=change)


def _failure_without_verdict(kill: Kill, workload: str) -> WorkloadAssessment | None:
    """Return a failure that stands although the recovery could not be judged.

    It came before somebody's change, or it is a stall of the API, which hid the recovery. Or its
    pods are on a dead node, where they can't recover.
    """
    has_evidence = workload in kill.shown.changes or _is_judged_by_api(kill, workload)
    has_evidence |= kill.shown.without_drain and workload in kill.shown.checks
    if kill.verdict_of(workload) != Verdict.INCONCLUSIVE.word or not has_evidence:
        return None
    assessed = _assess_if_recovered(kill, workload, kill.shown)
    return assessed if assessed.failed else None


def _assess_doubted(kill: Kill) -> Iterator[WorkloadAssessment]:
    """Judge the workloads that only a step with an unknown outcome may have hit."""
    doubted = (workload for workload in kill.maybe if workload not in kill.workloads)
    return (_assess_if_recovered(kill, workload, kill.shown) for workload in doubted)


def list_unproven(kill: Kill) -> list[str]:
    """List the workloads that a kill may have hit, and that keep it from a pass."""
    return [each.workload for each in _assess_doubted(kill) if each.outcome is not Outcome.SURVIVED]


def _is_judged_by_api(kill: Kill, workload: str) -> bool:
    return workload == kill.workload and kill.shown.kubernetes_api is not None


def has_callers(kill: Kill, workload: str) -> bool:
    """Whether chaosd has anything to measure of a workload, besides its recovery.

    A node has no Service. Nor has an etcd cluster, or the owner of the member that was killed.
    """
    if _is_judged_by_api(kill, workload):
        return True
    if kill.kind.extent is Extent.LEADER or workload in kill.shown.witnesses:
        return True
    is_of_node = kill.planned is not None
    owns_victim = not is_of_node and kill.others.get(workload) == (kill.victim.rpartition("/")[2],)
    return bool(WorkloadKey.parse(kill.workload if owns_victim else workload).namespace)


def _caveats_of(kill: Kill) -> Iterator[Caveat]:
    if kill.failed_probes:
        yield Caveat.PROBE_FAILED
    # Whether a freeze that ended early was long enough is up to its check.
    if kill.shortfall and not facts_of(kill.kind.action).lasts:
        yield Caveat.STOPPED_EARLY
    if kill.shown.partial_drain and kill.left:
        yield Caveat.PODS_LEFT
    is_unseen = kill.node_pods and kill.is_node_gone and not kill.node_pods.has_rebooted
    if kill.kind is FailureKind.REBOOT and is_unseen:
        yield Caveat.NODE_NOT_SEEN
    passed = (Served.YES, Served.NO_SERVICE)
    if any(assessed.measurement.served not in passed for assessed in _assess_doubted(kill)):
        yield Caveat.UNCLEAR_STEP
