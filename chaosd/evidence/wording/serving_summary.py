"""Sums up in one phrase whether all workloads of a kill kept serving.

That is the field ``serving`` of the status and the log, and the "Result" in a kill's details. A
drain hits many workloads, so the phrase names the worst, and counts those with the same result. For
example: "shop/Deployment/cart (and 2 more workloads): did not keep serving: ...".

The phrase goes by the measurements alone: chaosd's *checks*, such as test requests to the Service,
and any *witness*, the owner's own test client. It needs no *verdict* on whether the pods are Ready
again, because the measurements may be stored first.
"""

from collections.abc import Collection

from chaosd.evidence.checks.base import Check
from chaosd.evidence.checks.table import checks_of, checks_of_intent
from chaosd.evidence.completeness import without_due_counts
from chaosd.evidence.lost_dependency import find_lost_dependency
from chaosd.evidence.measurement import WORST_SERVED_FIRST, Measurement, weigh
from chaosd.evidence.survival import find_other_cause, has_survived
from chaosd.evidence.wording.interference import describe_harm, describe_interference
from chaosd.evidence.wording.long_form import describe_measurement
from chaosd.history.kinds import kind_of_failure
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import Served
from chaosd.text import several


def sum_up_while_counting(intent: Intent) -> tuple[Served | None, str]:
    """Sum up a kill that awaits its counts of real traffic. Only a failure is certain by then."""
    served, text = sum_up_serving(without_due_counts(intent))
    return served if served is Served.NO else None, text


def sum_up_serving(intent: Intent) -> tuple[Served, str]:
    """Return the worst result of an intent (a kill's entry in the ledger), and a phrase for it.

    The result is ``yes`` only if each workload passed a test of what its users get. It is ``no``,
    whatever the phrase says, if a workload lost all its pods at once and didn't recover.
    """
    kind = kind_of_failure(intent)
    # `struck` is derived from the intent's steps, and a closed intent keeps only some of those.
    # `taken` is stored when it closes, but may lack the victim's own workload.
    workloads = dict.fromkeys((*intent.struck, *intent.taken))
    served, text = _sum_up(kind, {name: checks_of_intent(intent, name) for name in workloads})
    # The loss of all pods must cause an outage, so its check always passes. The recovery decides.
    stayed_down = kind.extent is Extent.ALL and intent.verdict is Verdict.NOT_RECOVERED
    return Served.NO if stayed_down else served, text


def describe_serving(kill: Kill) -> str:
    """Describe the worst result in a kill's record, in the words of :func:`sum_up_serving`."""
    return _sum_up(kill.kind, {name: checks_of(kill, name) for name in kill.workloads})[1]


def _sum_up(kind: FailureKind, checks: dict[str, tuple[Check, ...]]) -> tuple[Served, str]:
    """Return the worst result among the workloads, given their checks, and a phrase for it."""
    # `weigh` combines a workload's checks and its witness into one result.
    measured = {
        workload: weigh(checks[workload])
        for workload in checks
        # Skip what has no namespace, such as a node: it has no callers. But a leader of the control
        # plane is judged by its failover, and etcd or an API server by test reads of the API. All
        # checks of a workload share one `shown`, so the first will do.
        if WorkloadKey.parse(workload).namespace
        or kind.extent is Extent.LEADER
        or checks[workload][0].shown.kubernetes_api
    }
    if not measured:
        return Served.NOT_MEASURED, "has no Service to check"
    name = min(measured, key=lambda workload: _rank(measured[workload]))
    worst = measured[name]
    if cause := _describe_other_cause(worst):
        whose = "" if len(measured) == 1 else f"{name}: "
        clauses = filter(None, (cause, describe_harm(worst)))
        return Served.NOT_MEASURED, f"{whose}not judged: {'; '.join(clauses)}"
    served = worst.served
    figures = describe_measurement(worst)
    # A pass doesn't show that users were served if chaosd only called a health check, or only
    # opened connections.
    if served is Served.YES and not all(map(has_survived, measured.values())):
        served = Served.NOT_MEASURED
    if len(measured) == 1:
        return served, figures
    if worst.served in (Served.YES, Served.NO_SERVICE):
        # Nobody failed. A witness's figures are still worth giving.
        if worst.witnessed:
            return served, f"none of {len(measured)} workloads failed its checks; {name} {figures}"
        return served, _describe_without_failure(measured.values())
    others = sum(_judge_serving(other) is served for other in measured.values()) - 1
    more = f" (and {several(others, 'more workload')})" if others else ""
    return served, f"{name}{more}: {figures}"


def _describe_without_failure(measured: Collection[Measurement]) -> str:
    """Sum up several workloads of which none failed, without claiming that all were checked."""
    total = len(measured)
    unchecked = sum(measurement.served is Served.NO_SERVICE for measurement in measured)
    if unchecked == total:
        return f"none of {total} workloads has a Service to check"
    text = f"none of {total} workloads failed its Service check"
    return f"{text}, but {unchecked} had no Service" if unchecked else text


def _describe_other_cause(measurement: Measurement) -> str | None:
    """Name what may explain a measurement besides the kill, such as a rollout; else None."""
    if change := find_other_cause(measurement):
        return describe_interference(change)
    dependency = find_lost_dependency(measurement)
    return dependency and f"{dependency} had lost all its pods"


def _judge_serving(measurement: Measurement) -> Served:
    """Return a workload's result, which is "not measured" if something else may explain it."""
    is_excused = find_other_cause(measurement) or find_lost_dependency(measurement)
    return Served.NOT_MEASURED if is_excused else measurement.served


def _rank(measurement: Measurement) -> tuple[int, bool, bool]:
    """Return a sort key: the worst first. Among equals, lost data leads, and then any witness."""
    witnessed = measurement.witnessed
    has_lost_data = bool(witnessed and witnessed.lost)
    return (
        WORST_SERVED_FIRST.index(_judge_serving(measurement)),
        not has_lost_data,
        witnessed is None,
    )
