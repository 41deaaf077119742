"""Keeps chaosd from blaming workloads for the time in which cluster DNS was down.

For example, both CoreDNS pods were on the node that died. Each workload that resolves a name then
fails, however well it is built. CoreDNS is the finding, and the others are INCONCLUSIVE.

A failure stands if it outlasted the outage of DNS, or if the workload lost data or all its pods.
"""

from __future__ import annotations

from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.evidence.measurement import Measurement
from chaosd.ledger.shown import CheckCause, Served


def may_have_lacked_dns(measurement: Measurement) -> bool:
    """Whether the loss of cluster DNS can explain all the harm that a workload came to."""
    main, witnessed = measurement.checks.main, measurement.witnessed
    dns, dead = main.shown.cluster_dns, main.result.dead
    if dns is None or dns.workload == main.workload or (witnessed and witnessed.lost):
        return False
    if dead and not dead.others:
        return False
    if measurement.served is not Served.NO and main.result.cause is not CheckCause.BEYOND_SHARE:
        return False
    ends = [end for _, end in witnessed.outages] if witnessed else []
    last = max(filter(None, (*ends, dead.last_failure if dead else None)), default=0.0)
    return dns.back is None or last <= dns.back + SETTLE_SECONDS
