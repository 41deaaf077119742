"""Reads what one eviction's record says about the errors of Services that it didn't hit.

Any of them may call the victim. :mod:`chaosd.evidence.cascades` compares several such records.
"""

from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.ledger.traffic import Counted, OtherServices


def find_other_services(shown: Shown, workload: str) -> OtherServices | None:
    """Return what was counted of other Services, if that judges the eviction of ``workload``."""
    return shown.traffic.get(workload, Counted()).others


def was_widespread(shown: Shown, workload: str) -> bool:
    """Whether most other Services had errors in an eviction of ``workload``."""
    others = find_other_services(shown, workload)
    return others is not None and others.is_widespread


def has_failing_services(shown: Shown) -> bool:
    """Whether other Services had errors that keep an eviction from its pass, named or not."""
    return any(counted.others and counted.others.failing for counted in shown.traffic.values())


def is_callers_fault(shown: Shown, workload: str) -> bool:
    """Whether an evicted workload has shown that it kept serving, so that its callers should."""
    # Most Services don't have the same fault.
    if was_widespread(shown, workload):
        return False
    check = shown.checks.get(workload, ServiceCheck())
    has_page = check.method is Method.PATH and not (check.is_health_check or check.stops_at_proxy)
    return (has_page and check.served is Served.YES) or workload in shown.witnesses
