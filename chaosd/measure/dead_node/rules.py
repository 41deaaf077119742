"""Rules for judging a Service after chaosd has rebooted or terminated a node without a drain.

Kubernetes needs about 50 s to *notice* a dead node. Until then, the Service sends the dead pods
their share of all new connections, and no setting of a workload prevents that. So if the Service
has a Ready pod elsewhere, failures are *excused* until 5 s after its dead pods have stopped serving
in its EndpointSlices. At least 15 s are then judged, by the limit of an eviction. If it has no such
pod, every failure counts. The node's own condition is no guide: a machine that is back within 50 s
is never NotReady.

:mod:`chaosd.measure.dead_node.lost_pods` cuts the excused time out of the samples (``Observed``),
and has the rest judged as after any kill. It then passes that result, a ``ServiceCheck``, through
the corrections here. *Tries* are chaosd's test connections and requests. Where it may send none, it
judges *by endpoints*, which is too kind, since they list dead pods as serving. No I/O here.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from chaosd.evidence.limits import EVICTION_LIMIT_SECONDS, SETTLE_SECONDS
from chaosd.ledger.dead_node import DeadPods
from chaosd.ledger.shown import CheckCause, Method, Served, ServiceCheck
from chaosd.measure.service.kept_serving import (
    BRIEFLY_EMPTY,
    ENDPOINTS_UNREAD,
    IN_FLIGHT_SECONDS,
    MIN_FAILURES,
    KillTimes,
    Observed,
    find_longest_outage,
    has_gap_in_reads,
    list_controlled_failures,
    was_ever_empty,
)
from chaosd.measure.service.traffic_choice import Route

ROUTING_SECONDS = 5.0
"""How long kube-proxy gets to follow the EndpointSlices."""
JUDGED_SECONDS = 15.0
"""For how long a Service is tried after the excused time, at least."""
STUCK_SECONDS = 5.0
"""For how long a workload is tried after ``SETTLE_SECONDS``, to see whether it is stuck."""
_SHARE_MARGIN = 0.05
_STANDARD_DEVIATIONS = 3  # kube-proxy chooses each pod by chance


class ReadOfOtherNodes(NamedTuple):
    """One read of the endpoints, and whether any that isn't on the dead node was serving."""

    at: float
    serves: bool


def without_excused(observed: Observed, noticed: float) -> Observed:
    """Drop the samples of the excused time, as if the kill had been sent at its end.

    ``noticed`` is when the dead pods had stopped serving in the EndpointSlices.
    """
    began, end = observed.sent - IN_FLIGHT_SECONDS, noticed + ROUTING_SECONDS
    return replace(
        observed,
        kills=[KillTimes(end, noticed)],
        tries=[tried for tried in observed.tries if not began <= tried.at < end],
        controls=[tried for tried in observed.controls if not began <= tried.at < end],
        snapshots=[each for each in observed.snapshots if not began <= each.at < end],
    )


def with_costs(
    dead: DeadPods, observed: Observed, noticed: float | None, back: float | None = None
) -> DeadPods:
    """Add the figures that the report shows, such as how many tries failed in the excused time.

    ``noticed`` is when Kubernetes noticed the dead pods, and ``back`` when the Service served
    without them. Either is None if it wasn't seen. ``observed`` must include the excused time.
    """

    def since_kill(at: float) -> float:
        return max(0.0, round(at - observed.sent, 1))

    failures = [tried.at for tried in observed.went_wrong]
    dead = replace(
        dead,
        noticed=None if noticed is None else since_kill(noticed),
        back=None if back is None else since_kill(back),
        last_failure=since_kill(failures[-1]) if failures else None,
    )
    excused_until = math.inf if noticed is None else noticed + ROUTING_SECONDS
    excused = [at for at in failures if at < excused_until]
    if not (dead.others and excused):  # without a pod elsewhere, nothing is excused
        return dead
    # A helper pod takes its time, and so does a cloud: the first failure dates the death best.
    tries = sum(excused[0] <= tried.at <= excused[-1] for tried in observed.tries)
    failing = (since_kill(excused[0]), since_kill(excused[-1]))
    return replace(dead, tries=tries, failed=len(excused), failing=failing)


def withhold_if_excessive(check: ServiceCheck, dead: DeadPods, observed: Observed) -> ServiceCheck:
    """Turn a pass into "not measured" if the excused time cost more than the dead pods explain.

    It is no failure, because the workload may depend on another one that was on the same node.
    """
    if check.served is not Served.YES or not dead.others:
        return check
    if find_longest_outage(observed):
        harm = "its Service had no serving pod for a while"
    elif excess := _find_excess(dead, observed):
        harm = f"{excess} failed until Kubernetes noticed"
    elif check.method is Method.ENDPOINTS and was_ever_empty(observed):
        return _withhold(check, BRIEFLY_EMPTY, check.cause)  # only tries show how long it lasted
    else:
        return check
    why = f"{harm}, although the node had only {dead.pods:,} of its {dead.before:,} pods"
    return replace(check.with_why(why, CheckCause.BEYOND_SHARE), served=Served.NOT_MEASURED)


def withhold_if_reads_had_gap(
    check: ServiceCheck, reads: Sequence[ReadOfOtherNodes], sent: float
) -> ServiceCheck:
    """Give no result by endpoints if the ``reads`` since the kill was ``sent`` had a gap.

    A pod on another node may have served in that gap.
    """
    times = [sent, *(read.at for read in reads)]
    if not (_rests_on_endpoints(check) and has_gap_in_reads(times, sent)):
        return check
    return replace(_withhold(check, ENDPOINTS_UNREAD, None), was_slow=True)


def count_hidden_outage(check: ServiceCheck, route: Route, *, is_certain: bool) -> ServiceCheck:
    """Keep a Service that had all its pods on the node from passing by its endpoints alone.

    Dead pods count as serving until Kubernetes notices. After a quick reboot, that can be a moment
    before they serve again, so the endpoints hide the outage. The check fails if it ``is_certain``
    that no other pod stood in for them, and otherwise has no result.
    """
    if not _rests_on_endpoints(check):
        return check
    if is_certain:
        return replace(check.with_why(route.why, route.cause), served=Served.NO)
    why = "all its pods were on the node, and its endpoints don't show how long it was down"
    return _withhold(check, why, route.cause)


def withhold_if_others_lapsed(
    check: ServiceCheck, route: Route, reads: Sequence[ReadOfOtherNodes]
) -> ServiceCheck:
    """Give no result by endpoints if, for a while, only pods that may have been dead served."""
    if all(read.serves for read in reads) or not _rests_on_endpoints(check):
        return check
    why = "for a while, none of its pods on other nodes served"
    return _withhold(check, f"{why}, and those on this node may have been dead", route.cause)


def _rests_on_endpoints(check: ServiceCheck) -> bool:
    """Whether a check found no outage only because it took dead pods for serving."""
    if check.method is not Method.ENDPOINTS or check.served is Served.NO or check.was_slow:
        return False
    # A check that has no result for another cause keeps that cause.
    return check.served is Served.YES or check.cause in (None, CheckCause.UNPROBED)


def _withhold(check: ServiceCheck, why: str, cause: CheckCause | None) -> ServiceCheck:
    """Turn a check into "not measured".

    ``cause`` should say why no test requests were sent: it leads to the step that gets a result.
    """
    # The endpoints understate a failover too: they list the old primary after its death.
    return replace(check.with_why(why, cause), served=Served.NOT_MEASURED, is_failover=False)


def _find_excess(dead: DeadPods, observed: Observed) -> str | None:
    """Say how many tries failed in the excused time, if more did than went to the dead pods."""
    if dead.failing is None or dead.seconds < EVICTION_LIMIT_SECONDS:
        return None
    first, last = (observed.sent + at for at in dead.failing)
    excused_tries = [tried for tried in observed.tries if first <= tried.at <= last]
    failure_times = {tried.at for tried in observed.went_wrong}
    share = dead.pods / dead.before
    # Requests count apart, because four tries in five may only connect, and would hide them.
    for is_request, noun in ((True, "requests"), (False, "connections")):
        tries = [tried for tried in excused_tries if tried.is_request == is_request]
        failed = sum(tried.at in failure_times for tried in tries)
        by_chance = _STANDARD_DEVIATIONS * math.sqrt(share * (1 - share) * len(tries))
        if failed > (share + _SHARE_MARGIN) * len(tries) + by_chance:
            return f"{failed:,} of {len(tries):,} test {noun}"
    return None


def count_stuck_tries(observed: Observed, back: float) -> int:
    """Count the tries that still failed long after the node's workloads were all ``back``.

    Returns 0 if they were too few, or too brief, to show that the workload is stuck.
    """
    late = [at for at in list_controlled_failures(observed) if at >= back + SETTLE_SECONDS]
    is_stuck = len(late) >= MIN_FAILURES and late[-1] - late[0] >= EVICTION_LIMIT_SECONDS
    return len(late) if is_stuck else 0
