"""Decides for how long to wait for a kill's measurements, which come after its *verdict*.

The verdict only says whether the pods were Ready again in time. For example, a pod is Ready after
10 s, but its *witness* (the owner's own client) is still reading its writes back. ``chaosd attempt
--verdict`` must not print a result yet. Nor may it wait forever if a restart has lost the samples,
so each measurement has a time by which it is due.

Commands, Events, notifications and metrics ask here before they publish a result. The functions are
pure. They take the kill's *intent*, its record in chaosd's ledger, whose ``shown`` has the
measurements that are stored so far.
"""

from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.checks.base import STORE_TIME
from chaosd.evidence.checks.table import check_types
from chaosd.evidence.outcome import Outcome
from chaosd.history.kinds import kind_of_failure
from chaosd.ledger.ledger import Intent, Ledger, Verdict
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.witness_rules import awaited_workloads, read_back_due, revisable_workloads

_BYSTANDERS_TIME = timedelta(seconds=45)
"""This long after a verdict, it is stored which other workloads were hurt."""
_SHORT_STORE_TIME = timedelta(seconds=10)
"""This long after the last reading of a witness or a Service, its result is stored."""


def complete_by(intent: Intent, *, is_measured: bool = True) -> datetime:
    """Return by when all measurements of a kill with a verdict are stored, or will never be.

    ``is_measured`` says whether its policy sends test requests to the Service. That is only used
    if the intent doesn't say so itself.
    """
    # The ledger was full and has dropped this kill's measurements, so none will come.
    if intent.is_abridged:
        return intent.reserved_at
    judged_at = intent.verdict_at or intent.recover_by
    shown = intent.shown
    if shown.sampling:
        is_measured = shown.sampling is Sampling.STARTED
    due_times = [intent.reserved_at]
    # A witness may find lost data, which counts whatever the verdict is.
    if intent.verdict and awaited_workloads(intent):
        due_times.append(read_back_due(intent) + _SHORT_STORE_TIME)
    # The test requests may have failed before anything interfered.
    if intent.verdict is Verdict.INCONCLUSIVE and is_measured and not shown.has_service_check:
        due_times.append(judged_at + _SHORT_STORE_TIME)
    # A stall of the Kubernetes API may be why chaosd missed the recovery.
    if intent.verdict is Verdict.INCONCLUSIVE and shown.awaits_api_reads:
        due_times.append(judged_at + STORE_TIME)
    # Without a clear verdict, no other measurement is worth waiting for.
    if intent.verdict not in (Verdict.RECOVERED, Verdict.NOT_RECOVERED):
        return max(due_times)

    # The test requests follow a pod that is slow to stop, until the kill's deadline.
    if shown.awaits_sampler:
        due_times.append(intent.recover_by + STORE_TIME)
    for check in check_types(kind_of_failure(intent), shown):
        due = check.stored_by(intent, judged_at, is_sampled=is_measured)
        if due and not check.is_stored(shown):
            due_times.append(due)
    traffic_due = _traffic_due(intent) if intent.verdict is Verdict.RECOVERED else None
    # The counts of real traffic can't undo a failure, so they must not delay the news of one.
    if traffic_due and assess_intent(intent).outcome is not Outcome.FAILED:
        due_times.append(traffic_due)
    if shown.bystanders is None:
        due_times.append(judged_at + _BYSTANDERS_TIME)
    return max(due_times)


def _traffic_due(intent: Intent) -> datetime | None:
    """Return by when Prometheus' counts of real traffic are stored; None if none are awaited."""
    seconds = intent.shown.traffic_due
    return None if seconds is None else intent.reserved_at + timedelta(seconds=seconds)


def is_counting_traffic(intent: Intent, now: datetime) -> bool:
    """Whether the errors that real callers met may still be stored. They can fail the kill."""
    due = _traffic_due(intent)
    return due is not None and now < due


def without_due_counts(intent: Intent) -> Intent:
    """Leave out the counts of real traffic that are awaited, to judge the other measurements."""
    if not intent.shown.traffic_due:
        return intent
    return replace(intent, shown=replace(intent.shown, traffic={}))


def is_complete(intent: Intent, now: datetime) -> bool:
    """Whether an intent was judged or closed, and no measurement of it is awaited."""
    decided_at = intent.verdict_at or intent.closed_at
    return decided_at is not None and now >= max(decided_at, complete_by(intent))


def has_deciding_measurement(intent: Intent) -> bool:
    """Whether what decides a kill's outcome is stored: its witnesses, and its main check."""
    if awaited_workloads(intent):
        return False
    main_check = check_types(kind_of_failure(intent), intent.shown)[0]
    return main_check.is_stored(intent.shown)


def awaits_outage(intent: Intent) -> bool:
    """Whether a witness's outage or a failover is still being timed."""
    has_lost_leader = intent.role is not None and intent.role.is_leader
    return bool(awaited_workloads(intent)) or (has_lost_leader and not intent.shown.failover)


def may_witness_report(intent: Intent, now: datetime) -> bool:
    """Whether the result of a witness may still come, or be revised."""
    if revisable_workloads(intent, now):
        return True
    return bool(awaited_workloads(intent)) and now < read_back_due(intent) + _SHORT_STORE_TIME


def may_api_reads_come(intent: Intent, now: datetime) -> bool:
    """Whether the process that measured the Kubernetes API may still store its result."""
    return intent.shown.awaits_api_reads and now < complete_by(intent)


def may_outcome_change(intent: Intent, now: datetime) -> bool:
    """Whether a measurement that decides a kill's outcome is missing, and may still come."""
    is_missing = not has_deciding_measurement(intent) or is_counting_traffic(intent, now)
    return is_missing and now < complete_by(intent)


def is_being_measured(intent: Intent, now: datetime) -> bool:
    """Whether the outcome of a kill may still change, or that of one of its workloads."""
    # A drain has failed once one workload has, but the others still await their counts.
    return may_outcome_change(intent, now) or is_counting_traffic(intent, now)


def kills_being_measured(ledger: Ledger, now: datetime) -> frozenset[str]:
    """Return the ids of the kills with an outcome that may change. The history doesn't tell."""
    intents = ledger.all_intents()
    return frozenset(intent.id for intent in intents if is_being_measured(intent, now))
