"""Tells a pipeline or a page what a kill has shown so far, and whether that is final."""

from datetime import datetime

from msgspec import Struct

from chaosd.evidence.assessment import Assessment, assess_intent
from chaosd.evidence.checks.table import check_types
from chaosd.evidence.completeness import complete_by, has_deciding_measurement, is_counting_traffic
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
    details: tuple[str, ...]
    """More sentences: the figures, the weaknesses, and what else happened."""
    is_final: bool
    assessment: Assessment


def has_conclusion(kind: FailureKind, shown: Shown | None = None) -> bool:
    """Whether the conclusion of such a kill gets a log line and a metric of its own."""
    checks = check_types(kind, shown)
    return kind.extent is not Extent.ONE or any(check.histogram for check in checks)


def conclude(intent: Intent, now: datetime, *, is_measured: bool = True) -> Conclusion:
    """Describe what an intent proved, for all workloads that it hit together.

    ``is_measured``: its policy has the Service check, so its result is worth waiting for.
    """
    assessment = assess_intent(intent)
    if intent.result not in (None, Result.KILLED):
        result = result_of_intent(intent, assessment)
        return Conclusion(result, tell_intent(intent), (), not intent.owes_undo, assessment)
    is_final = intent.verdict is not None and now >= complete_by(intent, is_measured=is_measured)
    is_missing = not has_deciding_measurement(intent) or is_counting_traffic(intent, now)
    is_measuring = is_missing and not is_final
    result = result_of_intent(intent, assessment, is_measuring=is_measuring)
    account = tell_intent(intent, is_measuring=is_measuring)
    kill = whole_record(intent)
    return Conclusion(result, account, details_of(kill) if kill else (), is_final, assessment)
