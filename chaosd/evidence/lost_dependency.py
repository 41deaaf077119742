"""Keeps chaosd from blaming workloads for the time in which a dead node took down what they need.

For example, both CoreDNS pods were on the node that died. Each workload that resolves a name then
fails, however well it is built. CoreDNS is the finding, and the others are INCONCLUSIVE. chaosd
doesn't know who calls whom, so the same goes for any workload of the same namespace. Tenants can't
excuse each other.

A failure stands if it outlasted that outage, or if the workload lost data or all its own pods.
"""

import math
from collections.abc import Iterator

from chaosd.evidence.checks.base import Check
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.evidence.measurement import Measurement
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.shown import CheckCause, Moments, Served, Shown

_ENDPOINTS_LAG = 5.0
"""Seconds for which chaosd may still see a workload down, although a pod is Ready."""


def find_lost_dependency(measurement: Measurement) -> str | None:
    """Return a workload whose outage can explain all the harm that this one came to, if any."""
    main, witnessed = measurement.checks.main, measurement.witnessed
    dead = main.result.dead
    if not main.shown.without_drain or (witnessed and witnessed.lost):
        return None
    if main.workload in main.outages or (dead and (dead.is_stuck or not dead.others)):
        return None
    if measurement.served is not Served.NO and main.result.cause is not CheckCause.BEYOND_SHARE:
        return None
    spans = (*(witnessed.outages if witnessed else ()), main.moments.outage)
    ends = (*(span[1] for span in spans if span), dead.last_failure if dead else None)
    # A witness may report how long an outage was, but not when. It can't have ended before that.
    last = max(filter(None, (*ends, witnessed.outage if witnessed else None)), default=0.0)
    lasting = (name for name, back in _list_outages(main) if last <= back + SETTLE_SECONDS)
    return next(lasting, None)


def find_return(shown: Shown, workload: str, recovered: float | None) -> float | None:
    """Return by when a workload served again; None if that wasn't seen.

    Its endpoints may not have been read to the end. Then the time by which it had ``recovered``
    counts. That is by its node's clock, which is wrong if chaosd saw the workload down much later.
    """
    check, outage = shown.checks.get(workload), shown.moments.get(workload, Moments()).outage
    if check and check.dead and check.dead.back:
        return check.dead.back
    seen_down = outage[1] if outage else 0.0
    if not recovered or recovered + _ENDPOINTS_LAG < seen_down:
        return None
    return max(recovered, seen_down)


def _list_outages(main: Check) -> Iterator[tuple[str, float]]:
    """Yield each workload that this one may need and that was down, and when it served again."""
    dns, namespace = main.shown.cluster_dns, WorkloadKey.parse(main.workload).namespace
    checks = main.shown.checks
    down = {*main.outages, *(name for name, it in checks.items() if it.dead and not it.dead.others)}
    for name in sorted(down - {main.workload}, key=lambda name: (name != dns, name)):
        # A store is what others need, and not the other way round.
        is_neighbor = WorkloadKey.parse(name).namespace == namespace and not main.keeps_data
        has_served = name in checks and checks[name].served is Served.YES
        if name == dns or (is_neighbor and not has_served):
            back = find_return(main.shown, name, main.outages.get(name))
            yield name, math.inf if back is None else back
