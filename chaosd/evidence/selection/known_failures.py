"""Find what a workload is known not to survive, so that ``spareFailed`` doesn't repeat it.

Repeating a failed test hurts users, and shows nothing new. For example, web didn't recover from a
crash on Monday. On Tuesday, that failure is still open, so a crash policy skips web. Evictions go
on, because each kind of failure counts separately.

Four things can be open: a failure, a worker's unclean exit, a caller that stayed on a frozen pod,
and another workload that falls with the victim. Each counts for 90 days, or until somebody runs
``chaosd forgive``. Unlike in the report, a pass of the same test ends a failure without a fix:
:mod:`chaosd.evidence.fleet.later_kills` says why.
"""

from collections.abc import Iterable, Mapping, Sequence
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

type Failures = Mapping[tuple[str, FailureKind], Failure]
"""By workload and kind of failure."""


class KnownFailures(Struct, frozen=True, dict=True):
    """What is open at one moment. ``forgiven`` is the ledger's record of who was forgiven when."""

    kills: Sequence[PastKill]
    forgiven: Mapping[str, int]
    now: datetime
    zone: str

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
        """The victims with which other workloads fall."""
        watched = [kill for kill in self.kills if kill.beside and self._is_recent(kill)]
        return find_sparing_falls(watched, self._is_forgiven, self.zone)

    def _still_counts(self, kill: PastKill) -> bool:
        return self._is_recent(kill) and not self._is_forgiven(kill.workload, kill)

    def _is_recent(self, kill: PastKill) -> bool:
        return self.now - kill.at < EVIDENCE_SPAN

    def _is_forgiven(self, workload: str, kill: PastKill) -> bool:
        return kill.at.timestamp() < self.forgiven.get(workload_hash(workload), 0)


def find_open_failures(kills: Iterable[PastKill]) -> Failures:
    """The newest failure of each workload and kind, unless it passed a later one of that kind.

    The kills can come in any order, and twice. One whose serving was not measured clears nothing.
    Nor does a weaker test, a cut from another dependency, or a fault in a sidecar.
    """
    failures = [
        ((workload, kind), failure)
        for (workload, kind, _), series in group_by_failure(kills).items()
        if (failure := _newest_failure(_since_last_pass(series)))
    ]
    return dict(sorted(failures, key=lambda pair: pair[1].at))


def _since_last_pass(series: Sequence[PastKill]) -> list[PastKill]:
    """Keep the results from the last pass on, and the failures that no pass has ended."""
    standing = {kill.id for kill in list_standing_failures(series)}
    kept: list[PastKill] = []
    for kill in series:
        if kill.may_end_sparing:
            kept = [it for it in kept if it.id in standing or not kill.aim.retests(it.aim)]
        kept.append(kill)
    return kept


def _newest_failure(series: Sequence[PastKill]) -> Failure | None:
    """Find the newest failure. A retest that wasn't measured is used up too: it did the harm."""
    failures = [kill.failure for kill in series if kill.failure]
    if not failures:
        return None
    newest = failures[-1]
    of_setup = (each for each in failures if not has_new_setup(each.revision, newest.revision))
    first = next((each for each in of_setup if each.revision.release), newest)
    aim = next(kill.aim for kill in series if kill.failure is newest)
    later = (each.revision for each in series if each.at > first.at and each.aim.retests(aim))
    return replace(newest, is_retested=any(has_new_release(first.revision, each) for each in later))
