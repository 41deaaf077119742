"""Decide when a backend may be frozen again, after one of its real clients got stuck on it.

A *freeze* suspends one pod of a *backend*, as if it hung. A caller that keeps sending to that pod
has a real outage, so chaosd spares the backend from further freezes. Each such pair of caller and
backend is a *stay*. But only another freeze can confirm the caller's fix, and the backend itself
never changes. So before a freeze, the daemon asks here whether the caller is due for a *retest*.

For example, frontend stayed on frozen pods of pay and of cart, so both are spared. A new release of
frontend gets one retest, on one of them. If it disconnects in time, both may be frozen again. If
not, somebody has to run ``chaosd forgive``. docs/report.md has the rules for users.

A caller spares a backend by sending to a frozen HTTP or gRPC port, or by waiting at a gRPC port,
whether or not it has opted in. An inconclusive freeze spares nothing. Backends that were never
frozen aren't spared, because their callers are unknown.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime
from enum import Enum, auto

from msgspec import Struct, field

from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.stuck_callers import Stay, StuckCallers
from chaosd.history.revision import has_new_setup
from chaosd.ledger.ledger import UNKNOWN, Revision, workload_hash

_MAX_FREEZES_OUT_OF_TURN = 3
"""How many freezes of a backend may skip the queue without deciding anything. A caller may use only
one of the backend's pods, or none any more."""


class CallerRetest(Enum):
    """What a caller's one retest depends on."""

    GRANTED = auto()
    """Somebody has forgiven the caller."""
    NEEDS_RELEASE = auto()
    """A new release of the caller gets the retest."""
    RELEASE_UNKNOWN = auto()
    """chaosd doesn't know which release got stuck, so it couldn't recognize a new one."""
    USED_UP = auto()
    """A retest has confirmed no fix, so further releases get none."""


class CallerRetests(Struct, frozen=True):
    """Answers which backends are spared for a stuck caller, and what would allow a retest."""

    stuck: StuckCallers = field(default_factory=StuckCallers)
    forgiven: Mapping[str, int] = {}
    """When ``chaosd forgive`` last ran for a workload, in Unix seconds, by ``workload_hash``."""

    def sparing(self, backend: str, revision: Revision = UNKNOWN) -> Sequence[Stay]:
        """Return each caller's newest stay that spares a backend, unless a retest is due."""
        newest = {
            stay.caller: stay
            for stay in self.stuck.list_all_at(backend)
            if self.stuck.judge(stay) is Standing.OPEN
            if not has_new_setup(stay.backend_revision, revision)
            if not self._is_forgiven(backend, stay.last_seen)
        }
        return [*newest.values()]

    def retest(self, caller: str) -> CallerRetest:
        """Say what the retest depends on, for a caller with an open stay."""
        stays = self.stuck.of_caller(caller, Standing.OPEN)
        newest = max(stays, key=lambda stay: stay.last_seen)
        retests = [stay.retested_at for stay in stays if stay.retested_at]
        # Forgiving grants only one retest, so it must be newer than the last stay and retest.
        if self._is_forgiven(caller, max([newest.last_seen, *retests])):
            return CallerRetest.GRANTED
        if retests:
            return CallerRetest.USED_UP
        return CallerRetest.NEEDS_RELEASE if newest.seen.release else CallerRetest.RELEASE_UNKNOWN

    def is_retest_due(self, caller: str, release: Revision) -> bool:
        """Whether a caller with an open stay may meet a freeze again, with the release it runs."""
        if (retest := self.retest(caller)) is not CallerRetest.NEEDS_RELEASE:
            return retest is CallerRetest.GRANTED
        stays = self.stuck.list_all_of(caller)
        return all(
            stay.is_other_release(release) for stay in stays if self.stuck.judge(stay).needs_fix
        )

    def may_skip_queue(self, backend: str) -> bool:
        """Whether a backend should be frozen ahead of its turn, to confirm a caller's fix.

        That matters only for a backend that is no longer spared.
        """
        stays = self.stuck.at_backend(backend, Standing.OPEN, Standing.UNCONFIRMED)
        return any(stay.undecided_freezes < _MAX_FREEZES_OUT_OF_TURN for stay in stays)

    def is_held_up(self, caller: str) -> bool:
        """Whether forgiving this caller would allow a retest."""
        is_stuck = bool(self.stuck.of_caller(caller, Standing.OPEN))
        return is_stuck and self.retest(caller) is not CallerRetest.GRANTED

    def _is_forgiven(self, workload: str, since: datetime) -> bool:
        return since.timestamp() < self.forgiven.get(workload_hash(workload), 0)
