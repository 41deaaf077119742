"""Decides whether a workload replaced its leader in time, and describes the result."""

from __future__ import annotations

from chaosd.evidence.figures import in_seconds
from chaosd.ledger.shown import Failover, Served, ServiceCheck

SLOW_FAILOVER = "slowFailover"
"""The code of the weakness of a workload that had no leader for too long."""
_SLACK = 5.0
"""Seconds. A candidate tries to take a Lease only every few seconds."""


def failover_limit(failover: Failover) -> float:
    """For how many seconds a workload may be without a leader."""
    return (2 * failover.lease if failover.lease else failover.tolerance) + _SLACK


def check_failover(failover: Failover | None) -> ServiceCheck:
    """Judge a failover. It fails only if the workload was seen without a leader for too long."""
    if failover is None:
        return ServiceCheck()
    if failover.why:
        return ServiceCheck(why=failover.why)
    limit = failover.kept + failover_limit(failover)
    if failover.seconds is not None:
        return ServiceCheck(Served.YES if failover.seconds <= limit else Served.NO)
    if failover.leaderless >= limit:
        return ServiceCheck(Served.NO)
    return ServiceCheck(why=f"it was watched for only {in_seconds(failover.leaderless)}")


def describe_failover(failover: Failover | None) -> str:
    """The result with its figures, in a phrase that follows the workload's name."""
    check = check_failover(failover)
    if failover is None or check.served is Served.NOT_MEASURED:
        return f"failover not measured: {check.why}" if check.why else "failover not measured"
    if failover.lease:
        allowed = f"its Lease lasts {failover.lease:g} s"
    else:
        allowed = f"the tolerance is {failover.tolerance:g} s"
    if failover.kept >= 1:
        allowed += f", and the old leader kept it for {in_seconds(failover.kept)}"
    if failover.seconds is None:
        return f"still had no leader after {in_seconds(failover.leaderless)} ({allowed})"
    leader = f"was led by {failover.successor}" if failover.successor else "had a leader again"
    if failover.is_victim:
        leader = "was led by the same pod again"
    only = "only " if check.served is Served.NO else ""
    return f"{leader} {only}after {in_seconds(failover.seconds)} ({allowed})"
