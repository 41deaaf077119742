"""Find what the tests of a service that passed could not see, and where it may still fail users.

"Passed" must not promise more than was tested. For example, web answered every test request at its
Service during an eviction. But its users come through a load balancer, which chaosd didn't call,
and which may have kept sending to the old pod. The report's overview counts web under "Passed, but
not fully tested". Its status stays the same.

The input is the service's entry in the report. Its ``by_action`` has a *tally* for each kind of
failure (an *action*), with the *blind spots* of the newest measured kill. The overview has two
lines for them: one for load balancers, and one for *callers*, the service's real clients. Other
blind spots get none.
"""

from collections.abc import Iterable, Iterator
from enum import StrEnum

from chaosd.evidence.coverage import BlindSpotKind
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.evidence.fleet.tally import Tally
from chaosd.ledger.failure_kind import FailureKind


class Unseen(StrEnum):
    """What the kills of a service that passed could not see."""

    BALANCER = "uncheckedBalancer"
    CALLERS = "unseenCallers"


UNSEEN_PHRASES = {
    Unseen.BALANCER: "whose load balancer wasn't tested",
    Unseen.CALLERS: "whose real clients weren't observed",
}
"""Each gap in words that follow a number of services."""


def find_unseen(service: Judgement) -> Iterator[Unseen]:
    """Yield what a service's pass leaves open. Other statuses claim nothing."""
    if service.status is not ServiceStatus.PASSED:
        return
    # Only an eviction can check the balancer, so a crash would keep it unchecked for ever.
    eviction = service.tally(FailureKind.EVICT)
    deciding = [eviction] if eviction and eviction.measured else service.by_action
    if _has_spot(deciding, BlindSpotKind.LOAD_BALANCER):
        yield Unseen.BALANCER
    # The loss of a leader or of all pods must fail clients, so it doesn't matter who observed them.
    judged = (tally for tally in service.by_action if not tally.action.costs_an_outage)
    # The last kill of some kind checked no clients, or couldn't judge those that keep a connection
    # open, such as a gRPC channel to a frozen (paused) pod.
    if _has_spot(judged, BlindSpotKind.CALLERS, BlindSpotKind.OPEN_CHANNELS):
        yield Unseen.CALLERS


def _has_spot(tallies: Iterable[Tally], *codes: BlindSpotKind) -> bool:
    """Whether any of these kinds of failure was tested with one of these blind spots."""
    return any(spot.code in codes for tally in tallies for spot in tally.blind_spots)
