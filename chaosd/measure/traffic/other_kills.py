"""Decides whether another of chaosd's kills may have caused the errors of a workload's clients.

chaosd doesn't know who calls whom. For example, it evicts a pod of web, and one of web's database a
second later. The errors that the gateway counts for web then say nothing about web.

A workload probably depends on its own namespace, and on nodes, etcd and the control plane. So a
kill of those leaves the errors in doubt. A killed workload of another namespace is only a
*suspect*. It is cleared once the harm comes without it, so that one tenant's kills don't hide the
faults of all others.

The functions are pure. They take this kill's *intent*, its record in chaosd's ledger, and all
``others`` from there. What they find is stored with the counts, which are judged later.
"""

from collections.abc import Iterable
from datetime import timedelta

from msgspec.structs import replace

from chaosd.config.model import TargetKind
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.completeness import without_due_counts
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.traffic_rule import Level, judge_traffic
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent, Result, workload_hash
from chaosd.ledger.traffic import AFTER, LATE, Counted
from chaosd.measure.traffic.allowance import unavoidable_seconds

MAY_HAVE_HIT = (None, Result.KILLED, Result.UNCLEAR)
"""The statuses of a kill that has reached its victim, or may have. None: it is still under way."""
_SCRAPE_DELAY = timedelta(minutes=1)
"""Errors usually reach Prometheus within this time."""


def with_other_kills(
    counted: Counted, intent: Intent, workload: WorkloadKey, others: Iterable[Intent]
) -> Counted:
    """Add to a workload's counts the kills of other workloads that may explain its errors."""
    reading = judge_traffic(counted)
    # Only clear harm is held against a workload, so nothing else needs an explanation.
    if reading is None or reading.level is not Level.HARM:
        return counted
    # If it isn't known when the errors came, they may have come at any time that was counted.
    began, ended = reading.counts.failing or (0.0, reading.counts.seconds)
    nearby_victims: dict[str, str] = {}  # each with its namespace
    suspects = set()
    for other in others:
        if other.id == intent.id or other.workload == str(workload):
            continue
        if not _may_have_caused_errors(other, intent, began, ended):
            continue
        namespace = WorkloadKey.parse(other.workload).namespace
        is_part_of_cluster = other.target is not TargetKind.POD
        if is_part_of_cluster or namespace == workload.namespace:
            nearby_victims[other.workload] = namespace
        else:
            suspects.add(workload_hash(other.workload))
    if nearby_victims:
        # Tenants read this name in the result, so it must not be from another namespace.
        visible = ("", workload.namespace)
        names = [name for name, namespace in nearby_victims.items() if namespace in visible]
        return replace(counted, has_other_kill=True, other_kill=min(names, default=None))
    return replace(counted, suspects=tuple(sorted(suspects)))


def _may_have_caused_errors(other: Intent, intent: Intent, began: float, ended: float) -> bool:
    """Whether the ``other`` kill may have caused errors between these seconds after ``intent``."""
    if not is_under_way(other, intent, began, ended):
        return False
    # Only a kill that should cost no errors, and was survived, is ruled out. Calm real traffic
    # wouldn't be enough: callers in the cluster bypass a gateway.
    other = without_due_counts(other)  # they come later than these, which is no sign of harm
    return unavoidable_seconds(other) != 0 or assess_intent(other).outcome is not Outcome.SURVIVED


def is_under_way(other: Intent, intent: Intent, began: float, ended: float) -> bool:
    """Whether the ``other`` kill reached into the time between these seconds after ``intent``."""
    if (other.reserved_at - intent.reserved_at).total_seconds() > ended:
        return False
    # Requests that hang fail only at the gateway's timeout, up to LATE seconds after a kill's end.
    if other.closed_at and (other.closed_at - intent.reserved_at).total_seconds() + LATE < began:
        return False
    return not other.dry_run and other.result in MAY_HAVE_HIT


def is_mixed_with_another_kill(intent: Intent, workload: str, others: Iterable[Intent]) -> bool:
    """Whether another kill hit the same workload at about that time, and either must cost errors.

    The errors that one kill is allowed could then be held against the other.
    """
    counted_until = intent.reserved_at + timedelta(seconds=AFTER)
    for other in others:
        if other.id == intent.id or other.result not in MAY_HAVE_HIT:
            continue
        if workload not in other.struck or other.reserved_at >= counted_until:
            continue
        if other.closed_at and other.closed_at <= intent.reserved_at - _SCRAPE_DELAY:
            continue
        if unavoidable_seconds(other) or unavoidable_seconds(intent):
            return True
    return False


def seconds_until_next_kill(intent: Intent, others: Iterable[Intent]) -> float:
    """Return for how long after a kill no later one could cause errors, up to ``AFTER``."""
    seconds = AFTER
    for other in others:
        delay = (other.reserved_at - intent.reserved_at).total_seconds()
        if delay > 0 and not other.dry_run and other.result in MAY_HAVE_HIT:
            seconds = min(seconds, delay)
    return seconds
