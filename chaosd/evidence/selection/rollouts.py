"""Tell whether a rollout has a failure too. By default, chaosd repeats no other.

A rollout stops and starts pods as an eviction does, so both lose the requests of a pod that stops
too soon, or is Ready too early. But a rollout adds a pod first, and an eviction takes one away. So
an outage or an overload is the eviction's own doing, and an unexplained failure may be.

For example, web has no preStop sleep. If its requests failed for 2 s after the eviction, each
deploy costs as much. If they failed for 40 s, the missing sleep doesn't explain that.
"""

import math

from chaosd.evidence.checks.service import follows_pod
from chaosd.evidence.traffic_findings import has_errors_between_pods
from chaosd.evidence.weakness_table import NOT_SERVED, READY_TOO_EARLY, facts_of_weakness
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.ledger.shown import Burst, Method, Served

_MAX_ROUTING_LAG = 7.0
"""Seconds for which a Service may still send requests to a pod that has left it. kube-proxy usually
needs one or two, and more on a busy node. A request that times out counts by when it began."""
_MAX_READY_LAG = 3.0
"""Seconds by which a new pod may get requests before chaosd has seen it Ready."""
_MAX_STRAY_FAILURES = 2


def is_in_rollouts(assessment: WorkloadAssessment) -> bool:
    """Whether a workload failed only by losing requests while a pod stopped or started."""
    if not (assessment.failed and assessment.recovered):
        return False
    # A kill that shows both kinds of weakness is not repeated.
    codes = {assessment.failure_code, *(weakness.code for weakness in assessment.weaknesses)}
    if not all(facts_of_weakness(code).is_in_rollouts for code in codes - {NOT_SERVED}):
        return False
    # Only a pod's own eviction looks for the cause. In a drain, the time of the failures decides.
    is_explained = assessment.failure_code != NOT_SERVED or bool(assessment.causes)
    if follows_pod(assessment.kind) and not is_explained:
        return False
    return not _has_failed_between_pods(assessment)


def _has_failed_between_pods(assessment: WorkloadAssessment) -> bool:
    """Whether a Service failed at a time when neither the old pod nor the new one can be why."""
    main = assessment.checks.main
    check, moments = main.result, main.moments
    if has_errors_between_pods(main.shown, assessment.workload):
        return True
    if check.served is not Served.NO:  # a load balancer or a kept connection failed
        return False
    if moments.outage or check.method is Method.ENDPOINTS:
        return True
    hit = moments.hit or 0.0
    old_pod_gone = max(hit, moments.left or 0.0) + _MAX_ROUTING_LAG
    new_pod_fails = math.inf
    if main.has_weakness(READY_TOO_EARLY):
        new_pod_fails = (moments.successor or hit) - _MAX_READY_LAG
    # A record without moments has only the length of the failures.
    bursts = moments.failures or (Burst(hit, hit + check.seconds, check.failed),)
    between = (
        burst.count
        for burst in bursts
        if max(burst.first, old_pod_gone) <= min(burst.last, new_pod_fails)
    )
    return sum(between) > _MAX_STRAY_FAILURES
