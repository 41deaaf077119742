"""Keeps chaosd from blaming workloads for the time in which a dead node took down what they need.

A node *dies* when chaosd reboots or terminates it without a drain. For example, both CoreDNS pods
were on that node. Each workload that resolves a name then fails, however well it is built. CoreDNS
is the finding, and the others are INCONCLUSIVE. chaosd doesn't know who calls whom, so the outage
of any workload of the same namespace is an excuse too. Tenants can't excuse each other.

``survival`` asks :func:`find_lost_dependency` about each workload's ``Measurement``: what chaosd's
test requests and the *witness* (the owner's own test client) saw. Times are seconds since the kill
began.
"""

from collections.abc import Iterator

from chaosd.evidence.checks.base import Check
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.evidence.measurement import Measurement
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.shown import CheckCause, Moments, Served, Shown

_ENDPOINTS_LAG_SECONDS = 5.0
"""For how long chaosd may still see a workload down, although a pod is Ready."""


def find_lost_dependency(measurement: Measurement) -> str | None:
    """Return another workload whose outage can explain all the harm to this one, if any."""
    main, witnessed = measurement.checks.main, measurement.witnessed
    dead_pods = main.result.dead
    # Only a dead node gives this excuse, and nothing excuses lost writes.
    if not main.shown.without_drain or (witnessed and witnessed.lost):
        return None
    # The failure is its own if it lost all its pods, or still failed when all others served.
    if main.workload in main.outages:
        return None
    if dead_pods and (dead_pods.is_stuck or not dead_pods.others):
        return None
    # There is nothing to excuse unless it failed, or lost more requests than its dead pods explain.
    if measurement.served is not Served.NO and main.result.cause is not CheckCause.BEYOND_SHARE:
        return None

    harm_ends = [dead_pods.last_failure if dead_pods else None]
    if main.moments.outage:
        harm_ends.append(main.moments.outage[1])
    if witnessed:
        # A witness may report how long an outage was, but not when. It can't have ended sooner.
        harm_ends += [witnessed.outage, *(end for _, end in witnessed.outages)]
    harm_ended = max(filter(None, harm_ends), default=0.0)
    for dependency in _list_lost_dependencies(main):
        # A failure stands if it outlasted the dependency's outage, and the time to settle.
        back = find_serving_again_time(main.shown, dependency, main.outages.get(dependency))
        if back is None or harm_ended <= back + SETTLE_SECONDS:
            return dependency
    return None


def find_serving_again_time(shown: Shown, workload: str, recovered: float | None) -> float | None:
    """Return by when a workload served again after its node died; None if that wasn't seen.

    ``shown`` has the kill's figures. ``recovered`` is when the workload's pods were Ready again.
    """
    check = shown.checks.get(workload)
    if check and check.dead and check.dead.back:
        return check.dead.back
    # Its endpoints were not read to the end, so go by its recovery. That is timed by its node's
    # clock, which must be wrong if chaosd saw the workload down much later.
    outage = shown.moments.get(workload, Moments()).outage
    seen_down = outage[1] if outage else 0.0
    if not recovered or recovered + _ENDPOINTS_LAG_SECONDS < seen_down:
        return None
    return max(recovered, seen_down)


def _list_lost_dependencies(main: Check) -> Iterator[str]:
    """Yield each workload that lost all its pods and that this one may need, cluster DNS first."""
    dns, namespace = main.shown.cluster_dns, WorkloadKey.parse(main.workload).namespace
    checks = main.shown.checks
    down = {name for name, check in checks.items() if check.dead and not check.dead.others}
    down.update(main.outages)
    for name in sorted(down - {main.workload}, key=lambda name: (name != dns, name)):
        # A workload with data is what its neighbors need, and not the other way round.
        may_be_needed = WorkloadKey.parse(name).namespace == namespace and not main.keeps_data
        has_served = name in checks and checks[name].served is Served.YES
        if name == dns or (may_be_needed and not has_served):
            yield name
