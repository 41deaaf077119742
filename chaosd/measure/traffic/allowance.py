"""Decides for how many seconds a kill may cost even a well-built workload all its requests.

The eviction of one pod of several should cost no request. But after the kill of a leader, for
example, requests fail until another pod has taken over. This allowance is stored with the errors
that a gateway or mesh counted (``Counted.unavoidable``), and only errors beyond it are held against
the workload. The functions are pure. They take the kill's *intent*, its record in chaosd's ledger.
"""

from chaosd.actions import facts_of
from chaosd.evidence.checks.failover import failover_limit
from chaosd.history.kinds import kind_of_failure
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Failover
from chaosd.ledger.traffic import AFTER

_SUDDEN_LOSS_SECONDS = 10.0
"""Added to each outage, for the requests in flight, and those that are sent until each gateway has
dropped the pod."""


def unavoidable_seconds(intent: Intent) -> float:
    """Return for how long all requests to the victim's workload may fail, without its fault.

    That is 0 if its pods got their grace period, and others were there to take over.
    """
    kind = kind_of_failure(intent)
    facts = facts_of(kind.action)
    outages = []
    # In a crash, freeze or cut, the pod fails without warning. A caller may stay on a frozen pod
    # for the whole hold, whatever the pod's probes do. A crash costs only the sudden loss.
    if facts.keeps_pod:
        outages.append(intent.hold if facts.lasts else 0.0)
    # A pod that was cut off from a dependency may fail until its time to come back is up.
    if facts.isolates and intent.fault:
        outages.append(intent.hold + intent.fault.tolerance)
    # Without a leader, requests may fail for as long as a failover may take.
    role = intent.role
    if kind.extent is Extent.LEADER and role:
        outages.append(failover_limit(Failover(lease=role.lease_seconds, tolerance=role.tolerance)))
    # All pods were killed, or a node went down with its pods still on it.
    if kind.extent is Extent.ALL or intent.is_without_drain:
        outages.append(_seconds_until_recovery(intent))
    if not outages:
        return 0.0
    return max(outages) + _SUDDEN_LOSS_SECONDS


def excused_seconds(intent: Intent, workload: str) -> float:
    """Return the allowance of a workload that the kill hit, including what its owner tolerates.

    A workload with data, such as a database, can have a *witness*: the owner's own client, which
    times outages, and says how long an outage the owner accepts.
    """
    seconds = unavoidable_seconds(intent)
    witnessed = intent.shown.witnesses.get(workload)
    # The gateway's errors must not fail a database for an outage that its owner accepts.
    if witnessed and witnessed.outage and intent.keeps_data(workload):
        tolerated = min(witnessed.outage, witnessed.tolerance)
        return max(seconds, tolerated + _SUDDEN_LOSS_SECONDS)
    return seconds


def unavoidable_seconds_of_callers(intent: Intent) -> float:
    """Return the allowance of the workloads that the kill didn't hit."""
    # They may call the victim's workload, and pass on its errors until it has recovered.
    return max(unavoidable_seconds(intent), _seconds_until_recovery(intent) + _SUDDEN_LOSS_SECONDS)


def _seconds_until_recovery(intent: Intent) -> float:
    """Return how long the recovery took. Without one, return all the time that is counted."""
    return AFTER if intent.recovery_seconds is None else intent.recovery_seconds
