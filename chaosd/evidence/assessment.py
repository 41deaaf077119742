"""Judges a recorded kill: what did it prove of each workload that it hit, and of all together?

:func:`assess` takes the kill's record and returns an :class:`Assessment`. Commands, pages, metrics
and the report all read that, so no two of them can disagree. It is never stored, so an old kill is
judged by today's rules.

For example, a drain evicts pods of ``web`` and ``cart``. Both are Ready again, but test requests to
``cart`` failed for 9 s. Then ``web`` has survived, ``cart`` has failed, and the drain gets the
worse of the two outcomes.

Two parts of the record decide. The *verdict* says whether the pods were Ready again by the
deadline. The daemon stored it earlier, because safety depends on it. ``shown`` has the figures of
chaosd's test requests, and of any *witness* (the owner's own test client). ``kill.workload`` is
what the kill was aimed at, which can also be a node or an etcd cluster.
"""

from collections.abc import Iterator, Mapping
from enum import StrEnum
from math import ceil

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.checks.table import checks_of
from chaosd.evidence.coverage import BlindSpot
from chaosd.evidence.measurement import weigh
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.survival import find_other_cause, judge_survival
from chaosd.evidence.weakness_table import LOSES_DATA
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
    """A query or URL from chaosd's configuration failed during the kill, or an alert fired."""
    STOPPED_EARLY = "stoppedEarly"
    """Not all that the policy intended was done."""
    UNCLEAR_STEP = "unclearStep"
    """A request with an unknown outcome may have hit a workload that passed no Service check."""
    PODS_LEFT = "podsLeft"
    """Pods that a partial drain was to leave alone went too."""
    NODE_NOT_SEEN = "nodeNotSeen"
    """A rebooted node was removed, so its machine may never have come back."""


_CAVEATS_OF_NODE = frozenset({Caveat.PODS_LEFT, Caveat.NODE_NOT_SEEN})


class Assessment(Struct, frozen=True):
    """What a kill proved of each of its ``workloads``, and the worst ``outcome`` among them."""

    outcome: Outcome
    workloads: Mapping[str, WorkloadAssessment] = {}
    """By ``namespace/Kind/name``. What the kill was aimed at comes first."""
    caveats: frozenset[Caveat] = frozenset()

    @property
    def failed_workloads(self) -> list[str]:
        """The workloads that are known not to have survived."""
        return [workload for workload, assessed in self.workloads.items() if assessed.failed]

    @property
    def interferences(self) -> dict[str, Change]:
        """By workload, somebody else's change (such as a rollout) that left it without a result."""
        changes = ((name, assessed.interference) for name, assessed in self.workloads.items())
        return {name: change for name, change in changes if change}

    @property
    def losses(self) -> list[WorkloadAssessment]:
        """The assessments of the workloads that lost data."""
        return [assessed for assessed in self.workloads.values() if assessed.has_lost_data]

    @property
    def weaknesses(self) -> list[tuple[str, Weakness]]:
        """Each weakness that the kill showed, with its workload. Lost data comes first."""
        pairs: list[tuple[str, Weakness]] = []
        for assessed in self.workloads.values():
            pairs += [(assessed.workload, weakness) for weakness in assessed.weaknesses]
        return sorted(pairs, key=lambda pair: pair[1].code != LOSES_DATA)

    @property
    def _conclusive(self) -> list[WorkloadAssessment]:
        """The assessments of the workloads for which the kill counts as evidence."""
        return [assessed for assessed in self.workloads.values() if assessed.outcome.is_conclusive]

    @property
    def deciding(self) -> WorkloadAssessment | None:
        """The workload that explains the kill's outcome best; None if the kill is no evidence."""
        if self.outcome is Outcome.INCONCLUSIVE:
            return None
        # False sorts first. So take a workload with the kill's own outcome, and among those the
        # worst harm: lost data, then cluster DNS, then the longest failure. In a tie, take one
        # with something untested, so that the result mentions that.
        return min(
            self._conclusive,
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
        deciding = self.deciding
        return deciding.coverage.measured_by if deciding else None

    @property
    def blind_spots(self) -> tuple[BlindSpot, ...]:
        """All that the kill's checks couldn't see of its workloads, such as their data."""
        return tuple(
            spot for assessed in self._conclusive for spot in assessed.coverage.blind_spots
        )

    def caveats_of(self, workload: str) -> frozenset[Caveat]:
        """Return the kill's caveats that concern one workload."""
        is_aimed_at = workload == next(iter(self.workloads), workload)
        # What happened to the node, or to a neighbor's pod, doesn't spoil this workload's test.
        caveats = self.caveats if is_aimed_at else self.caveats - _CAVEATS_OF_NODE
        # Nor does a late alert in a neighbor's namespace.
        assessed = self.workloads.get(workload)
        is_clear = assessed and not assessed.has_failed_probe
        return caveats - {Caveat.PROBE_FAILED} if is_clear else caveats

    def of_workload(self, workload: str) -> Assessment:
        """Narrow the assessment down to one of the workloads that the kill hit."""
        if assessed := self.workloads.get(workload):
            return Assessment(assessed.outcome, {workload: assessed}, self.caveats_of(workload))
        # Nothing is known of this workload. That can only change while the kill is pending.
        outcomes = {self.outcome, *(other.outcome for other in self.workloads.values())}
        return Assessment(Outcome.PENDING if Outcome.PENDING in outcomes else Outcome.INCONCLUSIVE)

    def describe_coverage(self, *, with_step: bool = True) -> str | None:
        """Say how the deciding workload was measured, what that can't see, and how to check that.

        Without the step, the text is a clause. Returns None if no measurement decided, as after a
        missed deadline.
        """
        assessed = self.deciding
        if assessed is None or assessed.stayed_down or assessed.outcome is Outcome.UNMEASURED:
            return None
        text = assessed.coverage.sentences if with_step else assessed.coverage.clause
        is_aimed_at = assessed.workload == next(iter(self.workloads))
        return text if is_aimed_at else f"{assessed.workload}: {text[0].lower()}{text[1:]}"


def assess(kill: Kill) -> Assessment:
    """Judge each workload that a kill hit, and give the kill the worst of their outcomes."""
    # It isn't known whether chaosd caused what happened, so the kill proves nothing.
    if kill.unclear:
        return Assessment(_undecided_outcome(kill))
    workloads = assess_workloads(kill)
    # A node can't do better than recover. That must not hide that all its workloads survived.
    outcomes = {
        assessed.outcome
        for assessed in workloads.values()
        if assessed.outcome is not Outcome.RECOVERED or has_callers(kill, assessed.workload)
    }
    if not outcomes:
        outcomes.add(Outcome.RECOVERED)
    # The kill as a whole is no pass if it may have hit a workload that didn't pass, or if a
    # workload elsewhere hung on its dead node. Nobody knows whom that one calls, so the other
    # workloads keep their own results.
    if (list_unproven(kill) or kill.shown.hung) and Outcome.SURVIVED in outcomes:
        outcomes.add(Outcome.RECOVERED)
    worst = next((outcome for outcome in _WORST_FIRST if outcome in outcomes), None)
    return Assessment(worst or _undecided_outcome(kill), workloads, frozenset(_find_caveats(kill)))


def _undecided_outcome(kill: Kill) -> Outcome:
    """Return the outcome for a lack of evidence: pending until the kill has a verdict or ends."""
    return Outcome.INCONCLUSIVE if kill.verdict or kill.ended else Outcome.PENDING


def assess_workloads(kill: Kill) -> dict[str, WorkloadAssessment]:
    """Judge each workload that a kill hit, and leave out those of which nothing is known.

    An unclear kill gives none. Any other includes at least what it was aimed at.
    """
    if kill.unclear:
        return {}
    assessments = (_assess_workload(kill, workload) for workload in kill.workloads)
    return {assessed.workload: assessed for assessed in assessments if assessed}


def assess_intent(intent: Intent) -> Assessment:
    """Judge what an intent, the ledger's entry for one action, has done so far.

    An intent that touched nothing, such as a dry run, proves nothing.
    """
    if kill := Kill.of(intent):
        return assess(kill)
    # A full ledger drops the measurements, but a missed deadline needs none.
    if intent.is_abridged and intent.verdict is Verdict.NOT_RECOVERED:
        return Assessment(Outcome.FAILED)
    return Assessment(Outcome.INCONCLUSIVE if intent.closed_at else Outcome.PENDING)


def _assess_if_recovered(kill: Kill, workload: str, shown: Shown) -> WorkloadAssessment:
    """Judge a workload by the figures in ``shown``. The outcome assumes that it has recovered."""
    is_aimed_at = workload == kill.workload
    measurement = weigh(checks_of(kill, workload, shown))
    check = measurement.checks.result
    fate = kill.fate_of(workload)  # what became of its pods, if the victim was a node
    verdict = kill.verdict_of(workload)
    # A node's verdict may be about another of its workloads.
    own_verdict = verdict if kill.has_verdict_of(workload) else None
    why = fate.why
    if is_aimed_at:
        why = kill.why if verdict == kill.verdict else ""
    if own_verdict == Verdict.NOT_RECOVERED and kill.times and kill.times.healed is not None:
        why = _explain_late_recovery(why, kill.times.healed, kill.times.deadline)
    return WorkloadAssessment(
        workload=workload,
        at=kill.at,
        kind=kill.kind_for(workload),
        outcome=judge_survival(measurement, has_callers=has_callers(kill, workload)),
        recovered=verdict == Verdict.RECOVERED,
        stayed_down=own_verdict == Verdict.NOT_RECOVERED,
        measurement=measurement,
        revision=kill.revision if is_aimed_at else Revision("", check.setup, check.stable_setup),
        recovery_seconds=kill.seconds if is_aimed_at else None,
        why=why,
        shown=measurement.checks.main.shown if is_aimed_at else Shown(),
        policy=kill.policy,
        kill_id=kill.id,
        has_failed_probe=kill.has_failed_probe(workload),
        keeps_data=measurement.checks.main.keeps_data,
        is_forgiven=own_verdict == Verdict.FORGIVEN,
        has_found_no_node=(
            fate.has_found_no_node if fate.verdict else is_aimed_at and kill.has_found_no_node
        ),
        last_pods_lost=kill.outages.get(workload, 0),
        needs_longer_deadline=(fate if fate.verdict else kill).needs_longer_deadline,
    )


def _explain_late_recovery(seen: str, healed: float, deadline: float) -> str:
    """Say how late a recovery was. After a drain, ``healed`` is the time of the last workload."""
    clauses = []
    if healed > deadline:  # the test of a disruption budget can fail before its deadline
        clauses.append(f"it took up to {ceil(healed)} s, and the deadline was {deadline:.0f} s")
    if seen:  # it is in the present tense, as in "has not rebooted", and no longer true
        clauses.append(f'before its late recovery, chaosd last saw "{seen}"')
    return "; ".join(clauses)


def _assess_workload(kill: Kill, workload: str) -> WorkloadAssessment | None:
    """Combine a workload's verdict with its figures; None if nothing is known of the workload."""
    verdict = kill.verdict_of(workload)
    shown = kill.shown
    # Something else happened to the workload, so of its figures only lost writes count for sure.
    if verdict == Verdict.INCONCLUSIVE.word:
        losses = {name: witnessed for name, witnessed in shown.witnesses.items() if witnessed.lost}
        shown = Shown(witnesses=losses, without_drain=shown.without_drain)
    assessed = _assess_if_recovered(kill, workload, shown)

    # The pods are back, but something else may explain the figures. Keep only that cause and what
    # chaosd did, so that no output finds a weakness or a fix in them.
    if assessed.recovered and assessed.outcome is Outcome.INCONCLUSIVE:
        without_figures = Shown(cut=kill.shown.cut, without_drain=kill.shown.without_drain)
        blank = _assess_if_recovered(kill, workload, without_figures)
        change = find_other_cause(assessed.measurement)
        return replace(blank, outcome=assessed.outcome, recovered=False, interference=change)
    if assessed.recovered:
        return assessed
    if assessed.stayed_down:
        return replace(assessed, outcome=Outcome.FAILED)
    # It isn't known which workload of a drain stayed down. This one's own check still counts.
    if verdict == Verdict.NOT_RECOVERED:
        return assessed if assessed.failed else None
    # Whatever else happened, those writes are gone.
    if assessed.has_lost_data:
        return replace(assessed, is_only_loss_known=True)

    # Four failures stand although the recovery couldn't be judged: one that came before somebody
    # else's change, a stall of the Kubernetes API that hid the recovery, one of pods on a dead
    # node, where they can't recover, and one for which only the deadline was too short.
    is_on_dead_node = kill.shown.without_drain and workload in kill.shown.checks
    can_fail = (
        workload in kill.shown.changes
        or _is_judged_by_api(kill, workload)
        or is_on_dead_node
        or assessed.needs_longer_deadline
    )
    if verdict == Verdict.INCONCLUSIVE.word and can_fail:
        by_all_figures = _assess_if_recovered(kill, workload, kill.shown)
        if by_all_figures.failed:
            return by_all_figures
    if kill.has_verdict_of(workload):
        return replace(assessed, outcome=_undecided_outcome(kill))
    return None


def _assess_possibly_hit(kill: Kill) -> Iterator[WorkloadAssessment]:
    """Judge the workloads that only a request with an unknown outcome may have hit."""
    for workload in kill.maybe:
        if workload not in kill.workloads:
            yield _assess_if_recovered(kill, workload, kill.shown)


def list_unproven(kill: Kill) -> list[str]:
    """List the workloads that a kill may have hit, and that keep it from a pass."""
    possibly_hit = _assess_possibly_hit(kill)
    return [other.workload for other in possibly_hit if other.outcome is not Outcome.SURVIVED]


def _is_judged_by_api(kill: Kill, workload: str) -> bool:
    """Whether the workload is etcd or an API server, which reads of the Kubernetes API test."""
    return workload == kill.workload and kill.shown.kubernetes_api is not None


def has_callers(kill: Kill, workload: str) -> bool:
    """Whether chaosd has anything to measure of a workload, besides its recovery."""
    if _is_judged_by_api(kill, workload):
        return True
    if kill.kind.extent is Extent.LEADER or workload in kill.shown.witnesses:
        return True
    # Otherwise it takes a Service. A node has none, nor has an etcd cluster: their keys have no
    # namespace. The owner of a killed etcd member's pod counts as that cluster.
    is_of_node = kill.planned is not None
    victim_name = kill.victim.rpartition("/")[2]
    owns_victim = not is_of_node and kill.others.get(workload) == (victim_name,)
    return bool(WorkloadKey.parse(kill.workload if owns_victim else workload).namespace)


def _find_caveats(kill: Kill) -> Iterator[Caveat]:
    """Yield each reason why a kill was no clean and complete test."""
    if kill.has_failed_probe(kill.workload):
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
    if any(other.measurement.served not in passed for other in _assess_possibly_hit(kill)):
        yield Caveat.UNCLEAR_STEP
