"""Why a service gets no kill, or no clear result, until somebody changes something.

"40 have no clear result" gives nobody anything to do. So the report groups such services by their
*obstacle*, and names the next step where there is one. For example, a database recovered from an
eviction, but nobody checked its data. It is counted under "not tested for data loss (run a
witness)". A *witness* is the owner's own test client.

``Unjudged`` is why a kill was neither a pass nor a failure, and :func:`why_unjudged` picks it from
a workload's newest kill. ``PHRASES`` words it for the
report's overview.
"""

from enum import StrEnum

from chaosd.evidence.coverage import Basis, BlindSpotKind
from chaosd.evidence.fleet.later_kills import has_doubtful_timeouts
from chaosd.evidence.other_services import has_failing_services
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.tested_container import Tested
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.ledger.shown import CheckCause, Served


class Unjudged(StrEnum):
    """Why a kill that counts as no failure is no pass either."""

    NO_SERVICE = "noService"
    NO_WITNESS = "noWitness"
    ONLY_ENDPOINTS = "onlyEndpoints"
    ONLY_PROXY = "onlyProxy"
    PROBE_FAILED = "probeFailed"
    NOT_MEASURED = "notMeasured"
    FORGIVEN = "forgiven"
    ONLY_RECOVERY = "onlyRecovery"
    STUCK_CALLER = "stuckCaller"
    WORKER = "worker"
    SLOW_PODS = "slowPods"
    OTHERS_FAILED = "othersFailed"


PHRASES: dict[Unjudged, str] = {
    Unjudged.NO_SERVICE: "without a Service to test (run a witness)",
    Unjudged.WORKER: "whose jobs weren't tested (run a witness)",
    Unjudged.NO_WITNESS: "not tested for data loss (run a witness)",
    Unjudged.ONLY_ENDPOINTS: "that got no test request (set chaosd.io/check-path)",
    Unjudged.ONLY_PROXY: "whose test may have reached only a proxy",
    Unjudged.PROBE_FAILED: "in whose test an alert fired, or one of chaosd's probes failed",
    Unjudged.NOT_MEASURED: "that chaosd couldn't measure",
    Unjudged.SLOW_PODS: "whose remaining pods timed out (check their load and dependencies)",
    Unjudged.OTHERS_FAILED: "in whose test other Services had errors (set chaosd.io/check-path)",
    Unjudged.FORGIVEN: "whose failed recovery was withdrawn with chaosd forgive",
    Unjudged.ONLY_RECOVERY: "only known to become Ready again",
    Unjudged.STUCK_CALLER: "waiting for a fix in a calling service",
}
"""Each obstacle in words that follow a number of services, as in "12 not opted in"."""
NEEDS_WITNESS = (Unjudged.NO_SERVICE, Unjudged.WORKER, Unjudged.NO_WITNESS)
"""The obstacles whose phrase says to run a witness, so that the report explains that word."""


def why_unjudged(assessment: WorkloadAssessment) -> Unjudged:
    """Say why a workload that didn't fail a kill didn't pass it either.

    ``assessment`` is what that kill proved of the workload. The first obstacle that applies wins.
    """
    if assessment.is_forgiven:
        return Unjudged.FORGIVEN
    # Its own tests saw no harm, but a query or URL that must stay healthy (a probe) failed.
    if assessment.has_withstood and assessment.has_failed_probe:
        return Unjudged.PROBE_FAILED
    if has_doubtful_timeouts(assessment):
        return Unjudged.SLOW_PODS
    if assessment.outcome is Outcome.UNMEASURED:
        return Unjudged.NOT_MEASURED
    return _why_no_pass(assessment)


def _why_no_pass(assessment: WorkloadAssessment) -> Unjudged:
    """Say why a measurement that worked could not show a pass."""
    coverage = assessment.coverage
    if not assessment.witnessed and any(
        spot.code is BlindSpotKind.DATA for spot in coverage.blind_spots
    ):
        return Unjudged.NO_WITNESS
    # A worker runs jobs. Even if it has a Service, requests to that don't test them.
    if assessment.worker and assessment.checks.result.service and not assessment.witnessed:
        return Unjudged.WORKER
    if has_failing_services(assessment.shown):
        return Unjudged.OTHERS_FAILED
    if assessment.measurement.served is Served.NO_SERVICE:
        return Unjudged.NO_SERVICE
    # The kill may not have tested the application's own container.
    if assessment.aim.tested is not Tested.APPLICATION:
        return Unjudged.ONLY_PROXY
    # Advise a path only if chaosd could then request it. For other causes, the workload's own
    # report has the step.
    result = assessment.checks.result
    causes = (None, CheckCause.OWNERS_PATH, CheckCause.TEMPORARY_ERROR)
    can_path_help = result.cause in causes and not result.lacks_http
    # When a node dies, connections prove nothing: a pod can accept them while its requests hang.
    has_only_connected = assessment.without_drain and coverage.basis is Basis.CONNECTIONS
    if (coverage.basis is Basis.ENDPOINTS or has_only_connected) and can_path_help:
        return Unjudged.ONLY_ENDPOINTS
    return Unjudged.ONLY_PROXY if result.stops_at_proxy else Unjudged.ONLY_RECOVERY
