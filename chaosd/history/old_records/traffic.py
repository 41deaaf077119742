"""Completes what releases before 0.3.0 stored of real traffic."""

from msgspec.structs import replace

from chaosd.ledger.shown import Shown
from chaosd.ledger.traffic import RealErrors

_TRAFFIC_WEAKNESSES = ("failsRequests", "keepsFailingRequests")


def with_real_errors(shown: Shown, own: str) -> Shown:
    """Record the errors behind a weakness that real traffic showed of the workload ``own``.

    Release 0.3.0 began to store ``realErrors``, and to allow for the outage that a store's witness
    saw. Before that, or after a rollback, there is only the weakness.
    """
    codes = {weakness.code for weakness in shown.weaknesses}
    if own in shown.real_errors or codes.isdisjoint(_TRAFFIC_WEAKNESSES):
        return shown
    errors = RealErrors(may_include_outage=True)
    return replace(shown, real_errors=shown.real_errors | {own: errors})
