"""Find what each workload is known not to survive, so that chaosd doesn't repeat that kill.

Repeating a failed test hurts users, and shows nothing new. For example, web didn't recover from a
crash on Monday. On Tuesday, that failure is still *open*, so a crash policy skips web.
Evictions go on, because they stop a pod in another way.

Before it draws a victim, the daemon builds :class:`KnownFailures` from the summaries of past kills.
Four things can be open: a failure, a queue worker's unclean exit, a client that stayed on a frozen
pod, and another workload that goes down with the victim. Each counts for 90 days, or until somebody
runs ``chaosd forgive``. The daemon then checks whether the workload has changed enough for a
retest: by a new *setup* (its probes, hooks, resources and so on), or once by a new release.

Only an open failure spares. The result of a workload that fails only sometimes isn't known, so its
kill is worth repeating, although the report still asks for a fix.
"""

from collections.abc import Iterator, Mapping
from datetime import datetime
from functools import cached_property

from msgspec import Struct, field
from msgspec.structs import replace

from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.selection.caller_retests import CallerRetests
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.selection.falls import FallsByVictim, find_sparing_falls
from chaosd.evidence.selection.past_kills import PastKill, PastKills, list_recent
from chaosd.evidence.selection.standings import Standings
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.ledger.ledger import workload_hash


class KnownFailures(Struct, frozen=True, dict=True):
    """What is open at one moment. Each answer is worked out when it is first needed."""

    past: PastKills
    forgiven: Mapping[str, int]
    """When ``chaosd forgive`` last ran for a workload, in Unix seconds, by ``workload_hash``."""
    now: datetime
    zone: str
    """The time zone for the dates in summaries."""
    standings: Standings = field(default_factory=Standings)

    def list_unforgiven(self) -> Iterator[tuple[str, Failure]]:
        """Yield each workload with all that may spare it. This is quick, and judges no retest."""
        for kill in self._recent:
            for failure in filter(None, (kill.failure, kill.unclean_exit)):
                if not self._is_forgiven(kill.workload, kill):
                    yield kill.workload, failure

    def list_open(self, workload: str) -> Iterator[Failure]:
        """Yield the failures that spare a workload in some revision, newest first."""
        kills = list_recent(self.past.of_workload(workload), self.now)
        by_id = {kill.id: kill for kill in kills if not self._is_forgiven(workload, kill)}
        unsettled = self.standings.judge(kills, self.past.withdrawals(workload))
        for tracked in reversed(unsettled.findings):
            kill = by_id.get(tracked.kill_id or "")
            if kill is None or tracked.standing_in(tracked.revision) is not Standing.OPEN:
                continue
            if tracked.is_failure and kill.failure:
                yield replace(kill.failure, tracked=tracked, is_retested=tracked.has_had_retest)
            elif tracked.is_unclean_exit and (unclean := kill.unclean_exit):
                yield replace(unclean, tracked=tracked, is_retested=tracked.has_had_retest)

    @cached_property
    def stuck_callers(self) -> CallerRetests:
        """The callers that stayed on frozen pods."""
        freezes = (kill.freeze for kill in self._recent if kill.freeze)
        return CallerRetests(StuckCallers(freezes), self.forgiven)

    @cached_property
    def falls(self) -> FallsByVictim:
        """The victims whose kills take other workloads down too."""
        return find_sparing_falls(self._recent, self._is_forgiven, self.zone)

    @cached_property
    def _recent(self) -> list[PastKill]:
        return list_recent(self.past.all, self.now)

    def _is_forgiven(self, workload: str, kill: PastKill) -> bool:
        return kill.at.timestamp() < self.forgiven.get(workload_hash(workload), 0)
