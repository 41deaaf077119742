"""Whether the measurements of a kill are over. They are stored a little after its verdict."""

from __future__ import annotations

from datetime import datetime, timedelta

from chaosd.history.kinds import kind_of_failure
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.witness_rules import awaited_workloads, read_back_due, revisable_workloads

_SERVICE_CHECK_TIME = timedelta(seconds=90)
"""This long after a verdict, the Service check is stored, if there is one."""
_AFTERMATH_TIME = timedelta(seconds=45)
"""This long after a verdict the bystanders are stored, and after the deadline the failover."""
_STORE_TIME = timedelta(seconds=10)
"""This long after the last reading of a witness, its result is stored."""


def complete_by(intent: Intent, *, is_measured: bool = True) -> datetime:
    """When all measurements of an intent with a verdict are stored, or will never be.

    ``is_measured``: its policy has the Service check, so that is worth waiting for.
    """
    judged_at = intent.verdict_at or intent.recover_by
    if intent.is_abridged:
        return intent.reserved_at
    shown = intent.shown
    times = [intent.reserved_at]
    if intent.verdict and awaited_workloads(intent):  # a loss counts whatever the verdict is
        times.append(read_back_due(intent) + _STORE_TIME)
    if intent.verdict not in (Verdict.RECOVERED, Verdict.NOT_RECOVERED):
        return max(times)
    if is_measured and not shown.has_service_check:
        # The Service of a container that restarted while frozen is tried until the hold is over.
        held_until = intent.freeze.until if intent.freeze else judged_at
        if intent.cut:  # a restart is waited out
            held_until = intent.recover_by
        times.append(max(judged_at, held_until) + _SERVICE_CHECK_TIME)
    if shown.bystanders is None:
        times.append(judged_at + _AFTERMATH_TIME)
    if _is_of_leader(intent) and shown.failover is None:
        times.append(max(judged_at, intent.recover_by) + _AFTERMATH_TIME)
    return max(times)


def has_deciding_measurement(intent: Intent) -> bool:
    """Whether what decides its outcome is stored: its witnesses, and failover or Service check."""
    if awaited_workloads(intent):
        return False
    shown = intent.shown
    return shown.failover is not None if _is_of_leader(intent) else shown.has_service_check


def may_witness_report(intent: Intent, now: datetime) -> bool:
    """Whether the result of a witness may still come, or be revised."""
    if revisable_workloads(intent, now):
        return True
    return bool(awaited_workloads(intent)) and now < read_back_due(intent) + _STORE_TIME


def may_outcome_change(intent: Intent, now: datetime) -> bool:
    """Whether what decides its outcome is missing, and may still come."""
    return not has_deciding_measurement(intent) and now < complete_by(intent)


def _is_of_leader(intent: Intent) -> bool:
    return kind_of_failure(intent).extent is Extent.LEADER
