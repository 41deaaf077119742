"""Reads what one eviction's record says about the errors of Services that it didn't hit.

Any of them may call the victim, so their errors make it a *suspect*.
:mod:`chaosd.evidence.cascades` compares several such records.
"""

from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.ledger.traffic import Counted, OtherServices

_NAME_PAGE = (
    "name a page that its callers request in this workload's annotation chaosd.io/check-path, and"
    " test again. chaosd then sees whether this workload fails requests itself"
)
_NAME_OTHER_PAGE = (
    "this workload kept serving its own test, so check that chaosd.io/check-path (or its witness)"
    " uses a page that its callers request. If so, check that they reconnect after an error. Then"
    " test again"
)
_RUN_WITNESS = (
    "it has no page that chaosd can request, so run a client that calls it as its callers do (a"
    " witness), name that in its annotation chaosd.io/witness, and test again"
)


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
    return _has_kept_serving(shown, workload)


def advise_suspect(shown: Shown, workload: str) -> str:
    """Give the next step for a workload whose eviction came with other Services' errors.

    A page of its own finds the cause in one kill, where those errors take three.
    """
    if _has_kept_serving(shown, workload):
        return _NAME_OTHER_PAGE
    check = shown.checks.get(workload, ServiceCheck())
    return _RUN_WITNESS if check.lacks_http else _NAME_PAGE


def _has_kept_serving(shown: Shown, workload: str) -> bool:
    check = shown.checks.get(workload, ServiceCheck())
    has_page = check.method is Method.PATH and not (check.is_health_check or check.stops_at_proxy)
    return (has_page and check.served is Served.YES) or workload in shown.witnesses
