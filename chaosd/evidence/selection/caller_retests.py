"""Decide when a backend with a stuck caller may be frozen again.

A caller that keeps sending to a frozen pod has a real outage, so chaosd doesn't repeat that freeze.
But only another freeze can confirm the caller's fix, and the backend itself never changes.

For example, frontend stayed on frozen pods of pay and of cart, so both are spared. A new release of
frontend gets one retest, on one of them. If it lets go, both may be frozen again. If not, somebody
has to run ``chaosd forgive``. docs/report.md has the rules for users.

Only a caller that has opted in spares a backend: by sending to a frozen HTTP or gRPC port, or by
waiting at a gRPC port. An inconclusive freeze spares nothing. Backends that were never frozen
aren't spared, because their callers are unknown.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime
from enum import Enum, auto

from msgspec import Struct, field

from chaosd.evidence.stuck_callers import Stay, StayState, StuckCallers
from chaosd.ledger.ledger import workload_hash

_MAX_TRIES_OUT_OF_TURN = 3
"""A caller may use only one of a backend's pods, or none any more."""
_MAX_REDIALING_RELEASES = 3
"""Each of their retests may have been an outage, and a caller may be released daily."""


class Retest(Enum):
    """What a caller's one retest depends on."""

    GRANTED = auto()
    """Somebody has forgiven the caller."""
    NEEDS_RELEASE = auto()
    RELEASE_UNKNOWN = auto()
    USED_UP = auto()


class CallerRetests(Struct, frozen=True):
    """The stuck callers, with the ledger's record of who was ``forgiven`` when."""

    stuck: StuckCallers = field(default_factory=StuckCallers)
    forgiven: Mapping[str, int] = {}

    def sparing(self, backend: str) -> Sequence[Stay]:
        """Return the stays that spare a backend, unless its setup is new or a retest is due."""
        stays = self.stuck.at_backend(backend, StayState.OPEN)
        return [stay for stay in stays if not self._is_forgiven(backend, stay.last_seen)]

    def retest(self, caller: str) -> Retest:
        """Say what the retest depends on, for a caller with an open stay."""
        stays = self.stuck.of_caller(caller, StayState.OPEN)
        newest = max(stays, key=lambda stay: stay.freeze.at)
        retests = [stay.retested for stay in stays if stay.retested]
        if self._is_forgiven(caller, max([*(stay.last_seen for stay in stays), *retests])):
            return Retest.GRANTED
        redialing = {release for stay in stays for release in stay.redialing_releases}
        if retests or len(redialing) >= _MAX_REDIALING_RELEASES:
            return Retest.USED_UP
        return Retest.NEEDS_RELEASE if newest.seen.release else Retest.RELEASE_UNKNOWN

    def is_new_release(self, caller: str, release: str | None) -> bool:
        """Whether this release is known, and was not seen to stay on any backend, or to redial."""
        stays = self.stuck.of_caller(caller, StayState.OPEN)
        if any(release in stay.redialing_releases for stay in stays):
            return False
        return bool(release) and all(stay.seen.release != release for stay in stays)

    def may_skip_queue(self, backend: str) -> bool:
        """Whether a backend that is no longer spared could confirm a caller's fix."""
        stays = self.stuck.at_backend(backend, StayState.OPEN, StayState.FREED)
        return any(stay.tries < _MAX_TRIES_OUT_OF_TURN for stay in stays)

    def is_held_up(self, caller: str) -> bool:
        """Whether forgiving this caller would allow a retest."""
        is_stuck = bool(self.stuck.of_caller(caller, StayState.OPEN))
        return is_stuck and self.retest(caller) is not Retest.GRANTED

    def _is_forgiven(self, workload: str, since: datetime) -> bool:
        return since.timestamp() < self.forgiven.get(workload_hash(workload), 0)
