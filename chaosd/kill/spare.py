"""Spare a workload from a failure that it is known not to survive: repeating it teaches nothing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime

from msgspec import Struct, field
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.calls import CallFailed
from chaosd.config.model import BudgetMode, Policy, TargetKind
from chaosd.evidence.codes import FixPlace
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.selection.caller_retests import CallerRetests, Retest
from chaosd.evidence.selection.known_failures import (
    Failure,
    LastResult,
    failures_among,
    last_results,
)
from chaosd.evidence.selection.unclean_exits import PastExit, find_unclean_exits, summarize_exit
from chaosd.evidence.stuck_callers import PastFreeze, StuckCallers, summarize_freeze
from chaosd.history.kinds import intended_kind
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_setup
from chaosd.history.store import HistoryStore
from chaosd.interfaces import Clock
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.history_cache import HistoryCache, PieceCache
from chaosd.kill.measurement_plan import read_named_workload
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import UNKNOWN, Ledger, Revision, workload_hash
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.target import Scope, Target

Failures = Mapping[tuple[str, FailureKind], Failure]
_Summary = LastResult | PastFreeze | PastExit
_EXTENTS_OF_A_TAKE = (Extent.ONE, Extent.SEVERAL, Extent.ALL)
_ROLLING_OUT = (Code.ROLLOUT, Code.STATUS_STALE)
_CALLER_ADVICE = {
    Retest.NEEDS_RELEASE: "Roll out a fix of the caller, or run",
    Retest.RELEASE_UNKNOWN: "Fix the caller, then run",
    Retest.USED_UP: "Its retest has confirmed no fix. For another, run",
}


class Sparing(Struct, frozen=True):
    """What one policy spares its victims from, during one attempt."""

    failures: Failures = {}
    callers: CallerRetests = field(default_factory=CallerRetests)
    exits: Mapping[str, Failure] = {}
    """The workers that didn't exit cleanly. They are spared only from evictions."""
    _releases: dict[str, str | None] = field(default_factory=dict)

    @property
    def is_empty(self) -> bool:
        return not (self.failures or self.exits or self.callers.stuck.callers)

    def reasons(
        self,
        pod_target: Target,
        scope: Scope,
        workloads: Sequence[str],
        revision: Revision = UNKNOWN,
    ) -> Reasons:
        """Return why these workloads are spared. See :func:`spare_reasons`. Raises CallFailed."""
        stays = [stay for name in dict.fromkeys(workloads) for stay in self.callers.sparing(name)]
        reasons = spare_reasons(self.failures, pod_target, scope, workloads, revision)
        for name in dict.fromkeys(workloads) if _evicts_pods(scope.policy) else ():
            if (failure := self.exits.get(name)) and not failure.may_be_fixed_in(
                _read_revision(pod_target, scope, name, failure.revision, revision)
            ):
                reasons += (Reason(Code.UNCLEAN_EXIT, _explain(name, failure)),)
        for stay in stays:
            then = stay.freeze.revision
            if has_new_setup(then, _read_revision(pod_target, scope, stay.backend, then, revision)):
                continue
            if advice := self._advise_on_caller(pod_target, scope, stay.caller):
                seen = stay.describe(scope.configuration.windows.zone)
                reasons += (Reason(Code.STUCK_CALLER, f"{stay.caller} {seen}. {advice}"),)
        return reasons

    def _advise_on_caller(self, pod_target: Target, scope: Scope, caller: str) -> str | None:
        """Say how a stuck caller gets a retest; None if one is due."""
        retest = self.callers.retest(caller)
        if retest is Retest.GRANTED:
            return None
        if retest is Retest.NEEDS_RELEASE:
            if caller not in self._releases:
                self._releases[caller] = _read_release(pod_target, scope, caller)
            if self.callers.is_new_release(caller, self._releases[caller]):
                return None
        return f"{_CALLER_ADVICE[retest]} chaosd forgive {caller}"


def _evicts_pods(policy: Policy) -> bool:
    return policy.target is TargetKind.POD and facts_of(policy.action).removes_pod


def _read_release(pod_target: Target, scope: Scope, caller: str) -> str | None:
    """Read the release that all of a caller's pods run; None if there is none, or it is unknown."""
    try:
        candidates = read_named_workload(pod_target, scope, caller)
    except CallFailed:  # another tenant's workload must not stop the whole attempt
        return None
    settled = (
        each for each in candidates if all(it.code not in _ROLLING_OUT for it in each.reasons)
    )
    return next((candidate.release for candidate in settled), None)


class _Stored(Struct, frozen=True):
    results: Sequence[LastResult]
    freezes: Sequence[PastFreeze]
    exits: Sequence[PastExit]


def _summarize(kills: Iterable[Kill], zone: str) -> Sequence[_Summary]:
    """Summarize kills, which can be read only once."""
    others: list[_Summary] = []

    def noting_others() -> Iterator[Kill]:
        for kill in kills:
            if summary := summarize_freeze(kill) or summarize_exit(kill):
                others.append(summary)
            yield kill

    return [*last_results(noting_others(), zone), *others]


def _still_counts(result: LastResult | PastExit, ledger: Ledger, now: datetime) -> bool:
    """Whether a result is of the last 90 days, and nobody has forgiven it."""
    forgiven = ledger.forgiven.get(workload_hash(result.workload), 0)
    return now - result.at < EVIDENCE_SPAN and result.at.timestamp() >= forgiven


class KnownFailures:
    """The failures in the history and in the ledger."""

    def __init__(self, history: HistoryStore, clock: Clock) -> None:
        self._history = history
        self._clock = clock
        self._stored = HistoryCache[_Stored](clock)
        self._pieces: dict[str, PieceCache[_Summary]] = {}  # by time zone

    def open(self, ledger: Ledger, zone: str) -> Failures:
        """Return the failures of the last 90 days that nobody has forgiven. Raises CallFailed."""
        stored = self._stored.get(ledger, lambda: self._read(zone)).results
        recent = last_results(filter(None, map(Kill.of, ledger.all_intents())), zone)
        now = self._clock.now()
        return failures_among(it for it in (*stored, *recent) if _still_counts(it, ledger, now))

    def unclean_exits(self, ledger: Ledger, zone: str) -> Mapping[str, Failure]:
        """Return the workers that didn't exit cleanly, as far as the history can be read."""
        try:
            stored = self._stored.get(ledger, lambda: self._read(zone)).exits
        except CallFailed:  # `draw: evidence` works without the history
            stored = self._stored.last.exits if self._stored.last else ()
        recent = filter(None, map(summarize_exit, filter(None, map(Kill.of, ledger.all_intents()))))
        now = self._clock.now()
        exits = (past for past in (*stored, *recent) if _still_counts(past, ledger, now))
        return find_unclean_exits(exits, zone)

    def stuck_callers(self, ledger: Ledger, zone: str) -> CallerRetests:
        """Return the callers that stayed on frozen pods in the last 90 days. Raises CallFailed."""
        stored = self._stored.get(ledger, lambda: self._read(zone)).freezes
        recent = map(summarize_freeze, filter(None, map(Kill.of, ledger.all_intents())))
        oldest = self._clock.now() - EVIDENCE_SPAN
        freezes = (freeze for freeze in (*stored, *recent) if freeze and freeze.at > oldest)
        return CallerRetests(StuckCallers(freezes), ledger.forgiven)

    def _read(self, zone: str) -> _Stored:
        pieces = self._pieces.get(zone) or PieceCache(lambda kills: _summarize(kills, zone))
        self._pieces = {zone: pieces}
        summaries = pieces.read(self._history)
        results = [each for each in summaries if isinstance(each, LastResult)]
        failed = failures_among(results)
        return _Stored(
            [result for result in results if (result.workload, result.kind) in failed],
            [each for each in summaries if isinstance(each, PastFreeze)],
            [each for each in summaries if isinstance(each, PastExit)],
        )

    def against(self, policy: Policy, ledger: Ledger, zone: str) -> Sparing:
        """Return what a policy spares its victims from. Raises CallFailed."""
        failures = self.open(ledger, zone) if policy.spare_failed else {}
        if policy.spare_failed and facts_of(policy.action).hangs:
            return Sparing(failures, self.stuck_callers(ledger, zone))
        if not (policy.spare_failed or policy.draw == "evidence"):
            return Sparing()
        exits = self.unclean_exits(ledger, zone)
        if policy.target is TargetKind.NODE:  # a drain reads no exit code, so it is no retest
            exits = {name: replace(each, fix_place=FixPlace.SETUP) for name, each in exits.items()}
        return Sparing(failures, exits=exits)


def spare_reasons(
    failures: Failures,
    pod_target: Target,
    scope: Scope,
    workloads: Iterable[str],
    revision: Revision = UNKNOWN,
) -> Reasons:
    """Return a reason for each workload that didn't survive this failure and hasn't changed.

    A workload is read unless its ``revision`` is given. Raises CallFailed.
    """
    return tuple(
        Reason(Code.NOT_SURVIVED, _explain(name, failure))
        for name in dict.fromkeys(workloads)
        for failure in _repeated_by(scope.policy, failures, name)
        if not failure.may_be_fixed_in(
            _read_revision(pod_target, scope, name, failure.revision, revision)
        )
    )


def _explain(workload: str, failure: Failure) -> str:
    return f"{workload} {failure.summary}. {_advise(workload, failure)}"


def _advise(workload: str, failure: Failure) -> str:
    """Say how a spared workload gets a retest. Without its old setup, chaosd sees no fix."""
    command = f"chaosd forgive {workload}"
    if failure.fix_place is FixPlace.CLUSTER and WorkloadKey.parse(workload).namespace:
        return f"Once a node has room for it, run {command}"
    if failure.fix_place is FixPlace.RELEASE and failure.is_retested:
        return f"The retest of a new release has confirmed no fix. For another, run {command}"
    return f"Fix it, {'or' if failure.revision.setup else 'then'} run {command}"


def _repeated_by(policy: Policy, failures: Failures, workload: str) -> Iterator[Failure]:
    """Yield the failures of a workload that a policy would cause again."""
    intended = intended_kind(policy)
    kinds = [intended]
    drains_first = policy.target is TargetKind.NODE and policy.pdb is not BudgetMode.BYPASS
    if drains_first and intended is not FailureKind.DRAIN:
        kinds.append(FailureKind.DRAIN)
    elif policy.target is TargetKind.CONTROL_PLANE:
        kinds.append(FailureKind.of(policy.action, Extent.LEADER))
    elif policy.take:
        extents = (extent for extent in _EXTENTS_OF_A_TAKE if extent is not intended.extent)
        kinds += [FailureKind.of(policy.action, extent) for extent in extents]
    for kind in kinds:
        failure = failures.get((workload, kind))
        # What a take came to depends on the workload, so its own earlier kills tell.
        if failure and (kind is intended or not policy.take or failure.policy == policy.name):
            yield failure


def _read_revision(
    pod_target: Target, scope: Scope, workload: str, failed: Revision, known: Revision
) -> Revision:
    """Read a workload's revision, unless it is ``known`` or can't be compared, as for a node."""
    if known.setup or not failed.setup or not WorkloadKey.parse(workload).namespace:
        return known
    candidates = read_named_workload(pod_target, scope, workload)
    return next((candidate.revision for candidate in candidates if candidate.setup), UNKNOWN)
