"""Tells a pipeline or a page what a kill has shown so far, and whether that is final.

The input is an *intent*, the ledger's record of one attempt to kill. Its parts arrive one by one:
first whether the kill happened, then the *verdict* (were the pods Ready again in time?), and then
measurements, such as chaosd's test requests and the errors in real traffic. So a command that waits
for a result, or a kill's page, calls :func:`conclude` until the answer is final.
"""

from datetime import datetime

from msgspec import Struct

from chaosd.evidence.assessment import Assessment, assess_intent
from chaosd.evidence.checks.table import check_types
from chaosd.evidence.completeness import (
    complete_by,
    has_deciding_measurement,
    is_counting_traffic,
    without_due_counts,
)
from chaosd.evidence.result import KillResult, result_of_intent
from chaosd.evidence.wording.account import Account, details_of, tell_intent
from chaosd.history.records import whole_record
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.shown import Shown


class Conclusion(Struct, frozen=True):
    """What one kill showed. Until ``is_final``, it can still change."""

    result: KillResult
    account: Account
    """The three lines for people: whether it passed, what happened, and what to do now."""
    details: tuple[str, ...]
    """More sentences: the figures, the weaknesses, and what else happened."""
    is_final: bool
    assessment: Assessment
    """What the kill proved of each workload that it hit."""


def has_conclusion(kind: FailureKind, shown: Shown | None = None) -> bool:
    """Whether the result of this kind of kill gets a log line and a metric of its own.

    That is so for the loss of a leader or of several or all pods, and for a kill whose check feeds
    a histogram, such as a freeze. ``shown`` has the kill's measurements, which can select the
    check.
    """
    checks = check_types(kind, shown)
    return kind.extent is not Extent.ONE or any(check.histogram for check in checks)


def conclude(intent: Intent, now: datetime, *, is_measured: bool = True) -> Conclusion:
    """Describe what an intent has proved by ``now``, for all workloads that it hit together.

    ``is_measured``: its policy sends test requests (the Service check), so their result is worth
    waiting for.
    """
    assessment = assess_intent(intent)
    # A kill that was refused, failed or is unclear gets no verdict. Only an undo, such as the thaw
    # of a frozen pod, can still be outstanding.
    if intent.result not in (None, Result.KILLED):
        result = result_of_intent(intent, assessment)
        return Conclusion(result, tell_intent(intent), (), not intent.owes_undo, assessment)
    is_final = intent.verdict is not None and now >= complete_by(intent, is_measured=is_measured)
    # A missing measurement keeps the result pending, but only until it can no longer come.
    is_missing = not has_deciding_measurement(intent) or is_counting_traffic(intent, now)
    is_measuring = is_missing and not is_final
    result = result_of_intent(intent, assessment, is_measuring=is_measuring)
    account = tell_intent(intent, is_measuring=is_measuring)
    kill = whole_record(without_due_counts(intent) if is_counting_traffic(intent, now) else intent)
    return Conclusion(result, account, details_of(kill) if kill else (), is_final, assessment)
