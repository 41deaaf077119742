"""Recognizes requests for a health check, where releases up to 0.4.0 stored no code for them."""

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


def with_odd_answers(shown: Shown) -> Shown:
    """Only the text said that a check by connections had requested the probe's path too."""
    requested = {
        workload: replace(check, has_odd_answers=True)
        for workload, check in shown.checks.items()
        if check.method is Method.CONNECTIONS and not check.has_odd_answers
        if check.why.startswith("the probe's path answers")
    }
    return replace(shown, checks=shown.checks | requested) if requested else shown
