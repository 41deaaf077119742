"""Names the result of a kill as one code, so that metrics and headlines use the same list.

It is finer than an outcome. For example, the outcome ``failed`` is ``lostData``, ``notRecovered``
or ``notSurvived`` here, and a headline then begins with LOST DATA, and so on.
"""

from __future__ import annotations

from enum import StrEnum

from chaosd.evidence.assessment import Assessment
from chaosd.evidence.outcome import Outcome


class KillResult(StrEnum):
    """Finer than an :class:`Outcome`: it tells the failures apart, and shows a caveat."""

    SURVIVED = "survived"
    NOT_SURVIVED = "notSurvived"
    NOT_RECOVERED = "notRecovered"
    LOST_DATA = "lostData"
    RECOVERED = "recovered"
    SURVIVED_WITH_CAVEAT = "survivedWithCaveat"
    RECOVERED_WITH_CAVEAT = "recoveredWithCaveat"
    NOT_MEASURED = "notMeasured"
    INCONCLUSIVE = "inconclusive"
    PENDING = "pending"


FAILURES = (KillResult.LOST_DATA, KillResult.NOT_RECOVERED, KillResult.NOT_SURVIVED)
_OF_OUTCOME = {
    Outcome.SURVIVED: KillResult.SURVIVED,
    Outcome.RECOVERED: KillResult.RECOVERED,
    Outcome.FAILED: KillResult.NOT_SURVIVED,
    Outcome.UNMEASURED: KillResult.NOT_MEASURED,
    Outcome.INCONCLUSIVE: KillResult.INCONCLUSIVE,
    Outcome.PENDING: KillResult.PENDING,
}
_WITH_CAVEAT = {
    Outcome.SURVIVED: KillResult.SURVIVED_WITH_CAVEAT,
    Outcome.RECOVERED: KillResult.RECOVERED_WITH_CAVEAT,
}


def result_of(assessment: Assessment) -> KillResult:
    """Name the result of an assessment."""
    if assessment.losses:
        return KillResult.LOST_DATA
    if any(assessed.stayed_down for assessed in assessment.workloads.values()):
        return KillResult.NOT_RECOVERED
    if assessment.outcome.has_passed and assessment.caveats:
        return _WITH_CAVEAT[assessment.outcome]
    return _OF_OUTCOME[assessment.outcome]
