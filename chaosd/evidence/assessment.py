"""Decides what a kill proved. Nothing else does: every output only translates an Assessment.

It is never stored, so an old kill is judged by today's rules. Whether a workload *recovered* is
decided earlier and apart, in :mod:`chaosd.kill.verdict`, because safety depends on that.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from enum import StrEnum

from msgspec import Struct

from chaosd.actions import facts_of
from chaosd.evidence.serving import check_of
from chaosd.evidence.trials import EVIDENCE_SPAN, Outcome, Trial
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.ledger import Intent, Revision, Verdict
from chaosd.ledger.shown import Served, ServiceCheck, Shown

_WORST_FIRST = (Outcome.FAILED, Outcome.UNMEASURED, Outcome.SURVIVED, Outcome.RECOVERED)


class Caveat(StrEnum):
    """Why a kill was no clean and complete test. It doesn't change the outcome."""

    PROBE_FAILED = "probeFailed"
    STOPPED_EARLY = "stoppedEarly"
    """Not all that the policy intended was done."""
    UNCLEAR_STEP = "unclearStep"
    """It may have hit another workload too, which isn't known to have kept serving."""


class Assessment(Struct, frozen=True):
    """What a kill proved: the worst ``outcome`` of all that it hit, and ``trials`` by workload."""

    outcome: Outcome
    trials: Mapping[str, Trial] = {}
    caveats: frozenset[Caveat] = frozenset()

    @property
    def failed_workloads(self) -> list[str]:
        """Those that are known not to have survived."""
        return [workload for workload, trial in self.trials.items() if trial.failed]


def assess(kill: Kill) -> Assessment:
    """Judge a kill. An unclear one proves nothing, and an inconclusive one blames no workload."""
    undecided = Outcome.INCONCLUSIVE if kill.verdict or kill.ended else Outcome.PENDING
    if kill.unclear:
        return Assessment(undecided)
    trials = dict(_trials_of(kill, undecided))
    outcomes = {trial.outcome for trial in trials.values()}
    worst = next((outcome for outcome in _WORST_FIRST if outcome in outcomes), undecided)
    return Assessment(worst, trials, frozenset(_caveats_of(kill)))


def assess_intent(intent: Intent) -> Assessment:
    """Judge what an intent has done so far. One without a record of a kill proves nothing."""
    if kill := Kill.of(intent):
        return assess(kill)
    # A full ledger drops the measurements, but a missed deadline needs none.
    if intent.is_abridged and intent.verdict is Verdict.NOT_RECOVERED:
        return Assessment(Outcome.FAILED)
    return Assessment(Outcome.INCONCLUSIVE if intent.closed_at else Outcome.PENDING)


def judge_check(check: ServiceCheck, *, has_callers: bool = True) -> Outcome:
    """The outcome for a workload that recovered, by its Service check or its failover."""
    if check.served is Served.NO:
        return Outcome.FAILED
    if check.served is Served.NOT_MEASURED:
        return Outcome.UNMEASURED if has_callers else Outcome.RECOVERED
    return Outcome.SURVIVED


def _trials_of(kill: Kill, undecided: Outcome) -> Iterator[tuple[str, Trial]]:
    recovered = kill.verdict == Verdict.RECOVERED
    stayed_down = kill.verdict == Verdict.NOT_RECOVERED
    shown = Shown() if kill.verdict == Verdict.INCONCLUSIVE.word else kill.shown

    check = check_of(shown, kill.kind, kill.workload, is_own=True)
    outcome = Outcome.FAILED if stayed_down else undecided
    if recovered:
        outcome = judge_check(check, has_callers=_has_callers(kill, kill.workload))
    trial = Trial(
        at=kill.at,
        kind=kill.kind,
        outcome=outcome,
        recovered=recovered,
        stayed_down=stayed_down,
        check=check,
        revision=kill.revision,
        seconds=kill.seconds,
        why=kill.why,
        shown=shown,
        policy=kill.policy,
        kill_id=kill.id,
        has_failed_probe=bool(kill.failed_probes),
    )
    yield kill.workload, trial

    for workload in kill.workloads[1:]:
        check = check_of(shown, kill.kind, workload, is_own=False)
        outcome = judge_check(check, has_callers=_has_callers(kill, workload))
        # The verdict doesn't say which workload of a drain stayed down. Its own check still counts.
        if recovered or (stayed_down and outcome is Outcome.FAILED):
            trial = Trial(
                at=kill.at,
                kind=kill.kind,
                outcome=outcome,
                recovered=recovered,
                check=check,
                revision=Revision(setup=check.setup),
                policy=kill.policy,
                kill_id=kill.id,
                has_failed_probe=bool(kill.failed_probes),
            )
            yield workload, trial


def _has_callers(kill: Kill, workload: str) -> bool:
    """Whether chaosd has anything to measure of a workload, besides its recovery.

    A node has no Service. Nor has an etcd cluster, or the owner of the member that was killed.
    """
    if kill.kind.extent is Extent.LEADER:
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
    doubted = (workload for workload in kill.maybe if workload not in kill.workloads)
    checks = (check_of(kill.shown, kill.kind, workload, is_own=False) for workload in doubted)
    if any(judge_check(check) is not Outcome.SURVIVED for check in checks):
        yield Caveat.UNCLEAR_STEP


def recent_trials(kills: Iterable[Kill], now: datetime) -> dict[str, list[Trial]]:
    """The trials of the last 90 days, by workload."""
    trials: dict[str, list[Trial]] = {}
    for kill in kills:
        if kill.at >= now - EVIDENCE_SPAN:
            for workload, trial in assess(kill).trials.items():
                trials.setdefault(workload, []).append(trial)
    return trials
