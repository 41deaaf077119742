"""Does the restore drill pass? Only a recent good result does. Nothing here asks anybody."""

from datetime import datetime, timedelta

from msgspec import Struct

from chaosd.config.backup import RestoreDrill
from chaosd.config.model import Policy, TargetKind
from chaosd.duration import render
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped, one_line
from chaosd.victims.etcd.backups import MAX_READING_AGE
from chaosd.victims.etcd.drill.result import DrillResult, Outcome

CLOCK_SLACK = timedelta(minutes=5)
"""How far in the future a time from another machine's clock may be."""
_MAX_DETAIL_LENGTH = 500


class DrillReading(Struct, frozen=True):
    """What the CronJob had recorded ``at`` that time, or the ``error`` that left it unknown.

    ``due`` is the time by which a drill that has begun must record its result.
    """

    at: datetime
    result: DrillResult | None = None
    due: datetime | None = None
    error: str | None = None


class DrillStatus(Struct, frozen=True, rename="camel"):
    """Whether the restore drill passes now, and why not.

    ``gate`` says whether etcd and node policies depend on it. ``at`` is when the last result was
    recorded, and ``data_at`` the time of the data in that backup.
    """

    passed: bool
    outcome: Outcome
    detail: str
    gate: bool
    at: datetime | None = None
    data_at: datetime | None = None

    @property
    def reasons(self) -> Reasons:
        """Why the gate is closed."""
        if self.passed or not self.gate:
            return ()
        return (Reason(Code.RESTORE_DRILL, f"the restore drill has not passed. {self.detail}"),)


def judge_drill(
    settings: RestoreDrill | None, reading: DrillReading | None, now: datetime
) -> DrillStatus | None:
    """Judge the CronJob's record. None if no drill is configured."""
    if settings is None:
        return None
    result = reading.result if reading else None
    outcome, detail, passed = _conclude(settings, reading, now)
    return DrillStatus(
        passed=passed,
        outcome=outcome,
        detail=clipped(one_line(detail), _MAX_DETAIL_LENGTH),
        gate=settings.gate,
        at=result.at if result else None,
        data_at=result.data_at if result else None,
    )


def gate_reasons(drill: DrillStatus | None, policy: Policy) -> Reasons:
    """Why the drill keeps a policy from killing anything."""
    is_gated = policy.target in (TargetKind.ETCD, TargetKind.NODE)
    return drill.reasons if drill and is_gated else ()


def _conclude(
    settings: RestoreDrill, reading: DrillReading | None, now: datetime
) -> tuple[Outcome, str, bool]:
    """The outcome, a sentence about it, and whether the drill passes."""
    if reading is None or abs(now - reading.at) > MAX_READING_AGE:
        return Outcome.UNKNOWN, "Its result has not been read lately.", False
    if reading.error is not None:
        return Outcome.UNKNOWN, reading.error, False
    if reading.due is not None and now > reading.due:
        return Outcome.UNFINISHED, "A drill began, and did not report a result in time.", False
    result = reading.result
    if result is None:
        return Outcome.NEVER_RAN, "No drill has reported a result yet.", False
    age = now - result.at
    if age < -CLOCK_SLACK:
        return Outcome.UNKNOWN, f"Its result is {render(-age)} in the future.", False
    if result.passed and age > settings.max_age:
        limit = render(settings.max_age)
        return Outcome.STALE, f"The last result is {render(age)} old, and maxAge is {limit}.", False
    return result.outcome, result.detail, result.passed
