"""For how long a kill costs even a sound workload its requests. Nothing here waits."""

from collections.abc import Iterable
from datetime import timedelta

from chaosd.actions import facts_of
from chaosd.evidence.checks.failover import failover_limit
from chaosd.history.kinds import kind_of_failure
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.shown import Failover
from chaosd.ledger.traffic import AFTER

_SUDDEN_LOSS = 10.0
"""Seconds: the requests in flight, and those that are sent until each gateway has dropped a pod."""


def unavoidable_seconds(intent: Intent) -> float:
    """For how many seconds all requests to the victim's workload may fail, without a fault of it.

    0 if its pods got their grace period and others were there to take over.
    """
    kind = kind_of_failure(intent)
    facts = facts_of(kind.action)
    outages = []
    if facts.keeps_pod:
        # A caller may stay on a frozen pod for all the time, whatever the pod's probes do.
        outages.append(intent.hold if facts.lasts else 0.0)
    if facts.isolates and intent.fault:  # the pod may fail until its time to come back is up
        outages.append(intent.hold + intent.fault.tolerance)
    if kind.extent is Extent.LEADER and (role := intent.role):
        outages.append(failover_limit(Failover(lease=role.lease_seconds, tolerance=role.tolerance)))
    if kind.extent is Extent.ALL or intent.is_without_drain:
        outages.append(_seconds_down(intent))
    return max(outages) + _SUDDEN_LOSS if outages else 0.0


def excused_seconds(intent: Intent, workload: str) -> float:
    """Like :func:`unavoidable_seconds`, but a store may also fail while its witness saw it down."""
    witnessed = intent.shown.witnesses.get(workload)
    if not (witnessed and witnessed.outage and intent.keeps_data(workload)):
        return unavoidable_seconds(intent)
    tolerated = min(witnessed.outage, witnessed.tolerance)
    return max(unavoidable_seconds(intent), tolerated + _SUDDEN_LOSS)


def unavoidable_seconds_of_callers(intent: Intent) -> float:
    """The same for other workloads. They may pass on the victim's errors until that is back."""
    return max(unavoidable_seconds(intent), _seconds_down(intent) + _SUDDEN_LOSS)


def _seconds_down(intent: Intent) -> float:
    return AFTER if intent.recovery_seconds is None else intent.recovery_seconds


def seconds_until_next_kill(intent: Intent, others: Iterable[Intent]) -> float:
    """For how long no later kill could cause errors, up to ``AFTER``."""
    delays = (
        (other.reserved_at - intent.reserved_at).total_seconds()
        for other in others
        if not other.dry_run and other.result in (None, Result.KILLED, Result.UNCLEAR)
    )
    return min((delay for delay in delays if 0 < delay < AFTER), default=AFTER)


def is_mixed_with_another_kill(intent: Intent, workload: str, others: Iterable[Intent]) -> bool:
    """Whether the workload's errors may be those of a kill of another cost, at about that time."""
    span = timedelta(seconds=AFTER)
    return any(
        other.id != intent.id
        and other.result in (None, Result.KILLED, Result.UNCLEAR)
        and workload in other.struck
        and other.reserved_at < intent.reserved_at + span
        # Errors are scraped up to a minute late.
        and (other.closed_at or intent.reserved_at) > intent.reserved_at - timedelta(minutes=1)
        and (unavoidable_seconds(other) or unavoidable_seconds(intent))
        for other in others
    )
