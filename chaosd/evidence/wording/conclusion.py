"""Tells a pipeline or an Event whether a test is over, and how it ended.

They need one final answer, and must not act on a doubtful pass. For example, a kill that passed
while one of the policy's probes failed is "inconclusive" here.
"""

from __future__ import annotations

from datetime import datetime

from msgspec import Struct

from chaosd.evidence.assessment import Assessment, assess_intent
from chaosd.evidence.checks.table import check_types
from chaosd.evidence.completeness import complete_by, has_deciding_measurement
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import Account, details_of, tell_intent
from chaosd.history.kinds import kind_of_failure
from chaosd.history.records import whole_record
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.shown import Shown

CONCLUDED_OUTCOMES = (Outcome.SURVIVED, Outcome.FAILED, Outcome.INCONCLUSIVE, Outcome.RECOVERED)
"""Those that a conclusion can have. A caveat or a missing measurement makes it inconclusive."""


class Conclusion(Struct, frozen=True, rename="camel"):
    """What one kill showed. Until ``is_final``, it can still change."""

    outcome: Outcome
    kind: FailureKind
    account: Account
    details: tuple[str, ...] = ()
    """More sentences: the figures, the weaknesses, and what else happened."""
    is_final: bool = True
    assessment: Assessment = Assessment(Outcome.INCONCLUSIVE)


def has_conclusion(kind: FailureKind, shown: Shown | None = None) -> bool:
    """Whether the conclusion of such a kill gets a log line and a metric of its own."""
    checks = check_types(kind, shown)
    return kind.extent is not Extent.ONE or any(check.histogram for check in checks)


def conclude(intent: Intent, now: datetime, *, is_measured: bool = True) -> Conclusion:
    """Describe what an intent proved, for all workloads that it hit together.

    ``is_measured``: its policy has the Service check, so its result is worth waiting for.
    """
    kind = kind_of_failure(intent)
    if intent.result not in (None, Result.KILLED):
        account = tell_intent(intent)
        return Conclusion(Outcome.INCONCLUSIVE, kind, account, is_final=not intent.owes_undo)
    assessment = assess_intent(intent)
    if intent.verdict is None and not assessment.losses:
        assessment = Assessment(Outcome.PENDING)
    is_final = intent.verdict is not None and now >= complete_by(intent, is_measured=is_measured)
    account = tell_intent(
        intent, is_measuring=not is_final and not has_deciding_measurement(intent)
    )
    kill = whole_record(intent)
    details = details_of(kill) if kill else ()
    return Conclusion(_concluded_outcome(assessment), kind, account, details, is_final, assessment)


def _concluded_outcome(assessment: Assessment) -> Outcome:
    """Return the outcome that a conclusion reports.

    Only a complete and clean test counts as survived or recovered.
    """
    if assessment.outcome is Outcome.FAILED:
        return Outcome.FAILED
    is_clean = assessment.outcome.has_passed and not assessment.caveats
    return assessment.outcome if is_clean else Outcome.INCONCLUSIVE
