"""Which of chaosd's other kills may have caused a workload's errors. Nothing here waits.

chaosd doesn't know who calls whom. For example, it evicts a pod of web, and one of web's database a
second later. The errors of web's users then say nothing about web.

A workload probably depends on its own namespace, and on the cluster's parts, so such a kill leaves
the errors in doubt. A workload of another namespace is only a *suspect*. It is cleared once the
harm comes without it, so that one tenant's kills don't hide the faults of all others.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from chaosd.config.model import TargetKind
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.traffic_rule import Level, judge_traffic
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent, Result, workload_hash
from chaosd.ledger.traffic import LATE, Counted
from chaosd.measure.traffic.cost import unavoidable_seconds


def with_other_kills(
    counted: Counted, intent: Intent, workload: WorkloadKey, others: Iterable[Intent]
) -> Counted:
    """Note the kills of other workloads that may explain the harm in a workload's traffic."""
    reading = judge_traffic(counted)
    if reading is None or reading.level is not Level.HARM:
        return counted
    failing = reading.counts.failing or (0.0, reading.counts.seconds)
    kills = [
        other
        for other in others
        if other.id != intent.id and other.workload != str(workload)
        if _is_during(other, intent, *failing) and _may_have_cost_errors(other)
    ]
    if near := [other.workload for other in kills if _is_near(other, workload)]:
        names = (it for it in near if WorkloadKey.parse(it).namespace in ("", workload.namespace))
        return replace(counted, has_other_kill=True, other_kill=min(names, default=None))
    return replace(counted, suspects=tuple(sorted({workload_hash(it.workload) for it in kills})))


def _is_during(other: Intent, intent: Intent, began: float, ended: float) -> bool:
    """Whether the ``other`` kill's errors can have come between these seconds after ``intent``."""
    if (other.reserved_at - intent.reserved_at).total_seconds() > ended:
        return False
    closed_at = other.closed_at
    return closed_at is None or (closed_at - intent.reserved_at).total_seconds() + LATE >= began


def _may_have_cost_errors(kill: Intent) -> bool:
    """Calm real traffic doesn't rule that out: callers in the cluster bypass a gateway."""
    if kill.dry_run or kill.result not in (None, Result.KILLED, Result.UNCLEAR):
        return False
    return bool(unavoidable_seconds(kill)) or assess_intent(kill).outcome is not Outcome.SURVIVED


def _is_near(kill: Intent, workload: WorkloadKey) -> bool:
    is_of_cluster = kill.target is not TargetKind.POD
    return is_of_cluster or WorkloadKey.parse(kill.workload).namespace == workload.namespace
