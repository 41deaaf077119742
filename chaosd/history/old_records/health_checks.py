"""Recognizes an owner's path that was a health check, which releases up to 0.4.0 didn't store."""

from __future__ import annotations

from msgspec.structs import replace

from chaosd.ledger.shown import Method, Shown


def with_health_checks(shown: Shown) -> Shown:
    """Only a readiness path has its 503s excused. Without any, the record has no sign of one."""
    probed = {
        workload: replace(check, is_health_check=True)
        for workload, check in shown.checks.items()
        if check.excused and check.method is Method.PATH
        if check.path not in (None, "/") and not check.is_health_check
    }
    return replace(shown, checks=shown.checks | probed) if probed else shown
