"""Find the blind spots behind which a service that passed may still fail its users.

"Passed" must not promise more than was tested. For example, web answered every test request at its
Service during an eviction. But its users come through a load balancer, which chaosd didn't call,
and which may have kept sending to the old pod. The report counts web under "Passed, but not fully
tested". Its status stays the same.

Real clients count as not observed if the last kill of some kind checked none, or if a freeze
couldn't judge open gRPC channels.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum

from chaosd.evidence.coverage import Blind
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.evidence.fleet.tally import Tally
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import Method


class Unseen(StrEnum):
    """What the kills of a service that passed could not see."""

    BALANCER = "uncheckedBalancer"
    CALLERS = "unseenCallers"
    HEALTH_CHECK = "onlyHealthCheck"
    CONNECTIONS = "onlyConnections"


UNSEEN_PHRASES = {
    Unseen.BALANCER: "whose load balancer wasn't tested",
    Unseen.CALLERS: "whose real clients weren't observed",
    Unseen.HEALTH_CHECK: "whose test requested only a health check",
    Unseen.CONNECTIONS: "whose test only opened connections",
}
"""What follows a number of services."""


def find_unseen(service: Judgement) -> Iterator[Unseen]:
    """Yield what a service's pass leaves open. Other statuses claim nothing."""
    if service.status is not ServiceStatus.PASSED:
        return
    # Only an eviction can check the balancer, so a crash would keep it unchecked for ever.
    eviction = service.tally(FailureKind.EVICT)
    deciding = [eviction] if eviction and eviction.measured else service.by_action
    if _has_spot(deciding, Blind.LOAD_BALANCER):
        yield Unseen.BALANCER
    judged = (tally for tally in service.by_action if not tally.action.costs_an_outage)
    if _has_spot(judged, Blind.CALLERS, Blind.OPEN_CHANNELS):
        yield Unseen.CALLERS
    if stand_in := _find_stand_in([tally for tally in service.by_action if tally.survived]):
        yield stand_in


def _find_stand_in(passes: Sequence[Tally]) -> Unseen | None:
    """Name the best that a service's passes rest on, unless that is its own path or witness."""
    methods = {method for tally in passes for method in tally.methods}
    if Method.PATH in methods or any(tally.witnessed for tally in passes):
        return None
    if Method.PROBE_PATH in methods:
        return Unseen.HEALTH_CHECK
    return Unseen.CONNECTIONS if Method.CONNECTIONS in methods else None


def _has_spot(tallies: Iterable[Tally], *codes: Blind) -> bool:
    return any(spot.code in codes for tally in tallies for spot in tally.blind_spots)
