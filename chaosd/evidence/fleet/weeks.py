"""Add up the kills of each week: their outcomes, recovery times and failed test requests.

This shows over time how much chaosd has tested, and what that has cost. For example, one week may
have 80 kills, of which 3 weren't survived, and 120 failed test requests out of 20,000.

It counts kills. The weeks in ``overview`` count services by their status instead.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta
from zoneinfo import ZoneInfo

from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.judged_figures import judge_figures
from chaosd.evidence.outcome import EVIDENCE_SPAN, Outcome
from chaosd.history.kinds import TAINT
from chaosd.history.records import Kill
from chaosd.ledger.shown import Served, ServiceCheck


def request_checks(kill: Kill, workloads: Sequence[str]) -> list[ServiceCheck]:
    """The Service checks of these workloads that were measured with requests or connections.

    A workload that somebody else changed is left out: its failures may not be the kill's.
    """
    workloads = [name for name in workloads if name not in kill.shown.changes]
    checks = [*map(judge_figures(kill).checks.get, workloads)]
    if kill.workload in workloads:
        checks.append(kill.shown.outage)
    measured = (Served.YES, Served.NO)
    judged = (check for check in checks if check and check.tries and check.served in measured)
    return [*map(_with_excused, judged)]


def _with_excused(check: ServiceCheck) -> ServiceCheck:
    """Also count what a dead node cost until Kubernetes noticed it."""
    if (dead := check.dead) is None:
        return check
    return replace(check, tries=check.tries + dead.tries, failed=check.failed + dead.failed)


@dataclass(slots=True)
class Week:
    """The kills of one week. The requests are those of chaosd's own Service check."""

    outcomes: Counter[Outcome] = field(default_factory=Counter)
    recovery_seconds: list[int] = field(default_factory=list)
    requests: int = 0
    failed_requests: int = 0


def count_weeks(kills: Iterable[Kill], now: datetime, zone: str) -> dict[date, Week]:
    """Add up the kills by the Monday of their week, for the weeks that began in the last 90 days.

    Kills without an outcome yet, and those that chaosd may not have caused, are left out.
    """
    local = ZoneInfo(zone)
    too_old = (now - EVIDENCE_SPAN).astimezone(local).date()
    weeks: dict[date, Week] = {}
    for kill in kills:
        day = kill.at.astimezone(local).date()
        monday = day - timedelta(days=day.weekday())
        if monday <= too_old or kill.unclear or kill.action == TAINT:
            continue
        outcome = assess(kill).outcome
        if outcome is Outcome.PENDING:
            continue
        if monday not in weeks:
            weeks[monday] = Week()
        week = weeks[monday]
        week.outcomes[outcome] += 1
        if kill.seconds is not None:
            week.recovery_seconds.append(kill.seconds)
        if outcome is not Outcome.INCONCLUSIVE:  # something else may have failed them
            for check in request_checks(kill, kill.workloads):
                week.requests += check.tries
                week.failed_requests += check.failed
    return weeks
