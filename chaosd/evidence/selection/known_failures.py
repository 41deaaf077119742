"""Find what each workload is known not to survive, so that chaosd doesn't repeat that kill.

Repeating a failed test hurts users, and shows nothing new. For example, web didn't recover from a
crash on Monday. On Tuesday, that failure is still *open*, so a crash policy skips web.
Evictions go on, because they stop a pod in another way.

Before it draws a victim, the daemon builds :class:`KnownFailures` from the summaries of past kills.
Four things can be open: a failure, a queue worker's unclean exit, a client that stayed on a frozen
pod, and another workload that goes down with the victim. Each counts for 90 days, or until somebody
runs ``chaosd forgive``. The daemon then checks whether the workload has changed enough for a
retest: by a new *setup* (its probes, hooks, resources and so on), or once by a new release.

Unlike in the report, a pass of the same test ends a failure without any fix. The result of a
workload that fails only sometimes isn't known, so its kill is worth repeating.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from datetime import datetime
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.selection.caller_retests import CallerRetests
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.selection.falls import FallsByVictim, find_sparing_falls
from chaosd.evidence.selection.past_kills import PastKill, group_by_failure, list_standing_failures
from chaosd.evidence.selection.unclean_exits import find_unclean_exits
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import workload_hash

type Failures = Mapping[tuple[str, FailureKind], Sequence[Failure]]
"""By workload and kind of failure: the newest failure of each harm, newest first."""


class KnownFailures(Struct, frozen=True, dict=True):
    """What is open at one moment. Each answer is worked out when it is first needed."""

    kills: Sequence[PastKill]
    forgiven: Mapping[str, int]
    """When ``chaosd forgive`` last ran for a workload, in Unix seconds, by ``workload_hash``."""
    now: datetime
    zone: str
    """The time zone for the dates in summaries."""

    @cached_property
    def open(self) -> Failures:
        """The failures that no later pass has ended."""
        failed = {kill.workload for kill in self.kills if kill.failure}
        of_failed = (kill for kill in self.kills if kill.workload in failed)
        return find_open_failures(filter(self._still_counts, of_failed))

    @cached_property
    def unclean_exits(self) -> Mapping[str, Failure]:
        """The workers that didn't exit cleanly."""
        of_workers = (kill for kill in self.kills if kill.worker)
        return find_unclean_exits(filter(self._still_counts, of_workers), self.zone)

    @cached_property
    def stuck_callers(self) -> CallerRetests:
        """The callers that stayed on frozen pods."""
        oldest = self.now - EVIDENCE_SPAN
        freezes = (kill.freeze for kill in self.kills if kill.freeze and kill.at > oldest)
        return CallerRetests(StuckCallers(freezes), self.forgiven)

    @cached_property
    def falls(self) -> FallsByVictim:
        """The victims whose kills take other workloads down too."""
        watched = [kill for kill in self.kills if kill.bystander_evidence and self._is_recent(kill)]
        return find_sparing_falls(watched, self._is_forgiven, self.zone)

    def _still_counts(self, kill: PastKill) -> bool:
        return self._is_recent(kill) and not self._is_forgiven(kill.workload, kill)

    def _is_recent(self, kill: PastKill) -> bool:
        return self.now - kill.at < EVIDENCE_SPAN

    def _is_forgiven(self, workload: str, kill: PastKill) -> bool:
        return kill.at.timestamp() < self.forgiven.get(workload_hash(workload), 0)


def find_open_failures(kills: Iterable[PastKill]) -> Failures:
    """Return the failures that no later pass has ended.

    The kills can come in any order, and twice. One whose serving was not measured ends nothing. Nor
    does a weaker test, a cut from another dependency, or a fault in a sidecar.
    """
    newest: dict[tuple[str, FailureKind], dict[Hashable, Failure]] = {}
    failures = [
        ((workload, kind), failure)
        for (workload, kind, _), series in group_by_failure(kills).items()
        for failure in _list_newest_failures(_since_last_pass(series))
    ]
    # Cuts from several dependencies share a key. The newest comes first, and so wins.
    for key, failure in sorted(failures, key=lambda pair: pair[1].at, reverse=True):
        newest.setdefault(key, {}).setdefault(failure.harm, failure)
    return {key: [*by_harm.values()] for key, by_harm in newest.items()}


def _since_last_pass(series: Sequence[PastKill]) -> list[PastKill]:
    """Drop the kills that a later pass has replaced. ``series`` is of one kind, oldest first."""
    open_ids = {kill.id for kill in list_standing_failures(series)}
    kept: list[PastKill] = []
    for kill in series:
        # A pass replaces the kills that it retests, as by hitting the same container. A failure
        # stays if the pass was too weak a test to end it.
        if kill.may_end_sparing:
            kept = [old for old in kept if old.id in open_ids or not kill.aim.retests(old.aim)]
        kept.append(kill)
    return kept


def _list_newest_failures(series: Sequence[PastKill]) -> list[Failure]:
    """Return the newest failure of each harm in a series, so that a milder one hides no other."""
    newest = {kill.failure.harm: kill.failure for kill in series if kill.failure}
    return [_mark_retested(failure, series) for failure in newest.values()]


def _mark_retested(newest: Failure, series: Sequence[PastKill]) -> Failure:
    """Mark a failure of this series with whether its one retest is used up."""
    failures = (kill.failure for kill in series if kill.failure)
    # The sparing began with the first failure of this setup whose release is known.
    of_setup = (old for old in failures if not has_new_setup(old.revision, newest.revision))
    first = next((failure for failure in of_setup if failure.revision.release), newest)
    # Any later kill of another release was the retest, even an unmeasured one: it did the harm.
    aim = next(kill.aim for kill in series if kill.failure is newest)
    retests = (kill for kill in series if kill.at > first.at and kill.aim.retests(aim))
    is_retested = any(has_new_release(first.revision, kill.revision) for kill in retests)
    return replace(newest, is_retested=is_retested)
