"""What ``spareFailed`` makes of some kills."""

from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.selection.known_failures import KnownFailures
from chaosd.evidence.selection.past_kills import PastKills, summarize_kills
from chaosd.ledger.ledger import UNKNOWN


def list_sparing(kills, present=None):
    """Yield each workload with a failure that spares it in a revision.

    Without one, yield the failures that no later kill has passed.
    """
    past = PastKills(summarize_kills(kills))
    known = KnownFailures(past, {}, max(kill.at for kill in kills), "UTC")
    for workload in dict.fromkeys(kill.workload for kill in past.all):
        for failure in known.list_open(workload):
            standing = failure.tracked.standing_in(UNKNOWN)
            is_unpassed = standing in (
                Standing.OPEN,
                Standing.UNCONFIRMED,
            )
            if not failure.may_be_fixed_in(present) if present else is_unpassed:
                yield workload, failure


def open_failures(kills, present=None):
    """The same by workload and kind of failure, newest first."""
    failures = {}
    for workload, failure in list_sparing(kills, present):
        failures.setdefault((workload, failure.kind), []).append(failure)
    return failures
