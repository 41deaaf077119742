"""Add up the recorded kills of each week: their outcomes, recovery times and failed test requests.

The daemon exports these sums as metrics. They show over time how much chaosd has tested, and what
that has cost. For example, one week may have 80 kills, of which 3 weren't survived, and 120 failed
test requests out of 20,000. Those are the *tries* of the *Service check*: the requests or
connections that chaosd itself sends to a workload's Service during a kill.

This module counts kills. The weeks in ``overview`` count services by their status instead.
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


def list_checks_with_tries(kill: Kill, workloads: Sequence[str]) -> list[ServiceCheck]:
    """List the Service checks of these workloads that sent tries and had a result."""
    # If somebody else changed a workload meanwhile, its failures may not be the kill's.
    workloads = [name for name in workloads if name not in kill.shown.changes]
    checks = [*map(judge_figures(kill).checks.get, workloads)]
    # The check of a kill that must cost an outage, such as the leader's, is stored apart.
    if kill.workload in workloads:
        checks.append(kill.shown.outage)
    counted = []
    for check in checks:
        if not (check and check.tries and check.served in (Served.YES, Served.NO)):
            continue
        # The time until Kubernetes noticed a dead node isn't judged, but it is part of the cost.
        if dead := check.dead:
            tries, failed = check.tries + dead.tries, check.failed + dead.failed
            counted.append(replace(check, tries=tries, failed=failed))
        else:
            counted.append(check)
    return counted


@dataclass(slots=True)
class Week:
    """The kills of one week. The requests are those of chaosd's own Service check."""

    outcomes: Counter[Outcome] = field(default_factory=Counter)
    recovery_seconds: list[int] = field(default_factory=list)
    requests: int = 0
    failed_requests: int = 0


def count_weeks(kills: Iterable[Kill], now: datetime, zone: str) -> dict[date, Week]:
    """Add up the kills by the Monday of their week in ``zone``, for the last 90 days."""
    local = ZoneInfo(zone)
    too_old = (now - EVIDENCE_SPAN).astimezone(local).date()
    weeks: dict[date, Week] = {}
    for kill in kills:
        day = kill.at.astimezone(local).date()
        monday = day - timedelta(days=day.weekday())
        # A week that began earlier is incomplete. An unclear kill may not be chaosd's doing, and a
        # node that was only tainted lost no pod.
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
            for check in list_checks_with_tries(kill, kill.workloads):
                week.requests += check.tries
                week.failed_requests += check.failed
    return weeks
