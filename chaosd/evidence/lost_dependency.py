"""Keeps chaosd from blaming workloads for the time in which a dead node took down what they need.

For example, both CoreDNS pods were on the node that died. Each workload that resolves a name then
fails, however well it is built. CoreDNS is the finding, and the others are INCONCLUSIVE. chaosd
doesn't know who calls whom, so the same goes for any workload of the same namespace. Tenants can't
excuse each other.

A failure stands if it outlasted that outage, or if the workload lost data or all its own pods.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

from chaosd.evidence.checks.base import Check
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.evidence.measurement import Measurement
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.shown import CheckCause, Served


def find_lost_dependency(measurement: Measurement) -> str | None:
    """Return a workload whose outage can explain all the harm that this one came to, if any."""
    main, witnessed = measurement.checks.main, measurement.witnessed
    dead = main.result.dead
    if not main.shown.without_drain or (witnessed and witnessed.lost) or (dead and not dead.others):
        return None
    if measurement.served is not Served.NO and main.result.cause is not CheckCause.BEYOND_SHARE:
        return None
    spans = (*(witnessed.outages if witnessed else ()), main.moments.outage)
    ends = (*(span[1] for span in spans if span), dead.last_failure if dead else None)
    last = max(filter(None, ends), default=0.0)
    lasting = (name for name, back in _list_outages(main) if last <= back + SETTLE_SECONDS)
    return next(lasting, None)


def _list_outages(main: Check) -> Iterator[tuple[str, float]]:
    """Yield each workload that this one may need and that was down, and when it served again."""
    dns, namespace = main.shown.cluster_dns, WorkloadKey.parse(main.workload).namespace
    for name in sorted(main.shown.checks, key=lambda name: name != dns):
        check = main.shown.checks[name]
        if name == main.workload or check.dead is None or check.dead.others:
            continue
        # A store is what others need, and not the other way round.
        is_neighbor = WorkloadKey.parse(name).namespace == namespace and not main.keeps_data
        if name == dns or (is_neighbor and check.served is Served.NO):
            yield name, math.inf if check.dead.back is None else check.dead.back
