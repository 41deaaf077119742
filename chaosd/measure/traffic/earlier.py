"""What a workload's earlier kills mean for the traffic of this one. Nothing here waits."""

from collections.abc import Iterable, Sequence
from datetime import timedelta

from chaosd.evidence.assessment import assess
from chaosd.evidence.codes import FAILS, KEEPS_FAILING
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.history.records import Kill
from chaosd.history.revision import has_same_setup
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.traffic import Counted
from chaosd.measure.traffic.count import MAX_LOOKBACK


def time_earlier_kills(
    intent: Intent, workload: str, others: Iterable[Intent]
) -> list[tuple[float, float]]:
    """When the workload's recent kills began and ended, in seconds since this one."""
    now = intent.reserved_at
    spans = (
        (
            (other.reserved_at - now).total_seconds(),
            ((other.closed_at or now) - now).total_seconds(),
        )
        for other in others
        if other.reserved_at < now and not other.dry_run and workload in other.struck
        if other.result in (None, Result.KILLED, Result.UNCLEAR)
    )
    return [(max(began, -2 * MAX_LOOKBACK), end) for began, end in spans if end > -MAX_LOOKBACK]


def find_earlier_harm(
    kill: Kill, others: Iterable[Kill], withdrawals: Sequence[int]
) -> Counted | None:
    """Return the real traffic of the last kill like this one, if it had harm and the same setup.

    ``withdrawals`` are the times at which a person forgave the workload, in Unix seconds.
    """
    like = (other for other in others if _is_same_test(kill, other) and _was_over(other, kill))
    last = max(like, key=lambda other: other.at, default=None)
    if last is None or kill.at - last.at > EVIDENCE_SPAN:
        return None
    is_forgiven = last.at.timestamp() < max(withdrawals, default=0)
    if is_forgiven or not has_same_setup(last.revision, kill.revision):
        return None
    # The assessment leaves out harm that somebody else's change may have caused.
    has_harm = any(each.code in (FAILS, KEEPS_FAILING) for _, each in assess(last).weaknesses)
    return last.shown.traffic.get(last.workload) if has_harm else None


def _is_same_test(kill: Kill, other: Kill) -> bool:
    def describe(each: Kill) -> tuple[object, ...]:
        container = each.shown.container
        return each.workload, each.kind, each.dependency, container and container.name

    return describe(kill) == describe(other)


def _was_over(earlier: Kill, kill: Kill) -> bool:
    """If two kills count the same minute, one burst of errors would show in both."""
    counted = earlier.shown.traffic.get(earlier.workload)
    seconds = max((counts.seconds for counts in counted.sources), default=0) if counted else 0
    return earlier.at + timedelta(seconds=seconds) < kill.at
