"""Looks up a workload's earlier kills, for the count of its real clients' errors in this one.

They matter in two ways. The errors after a kill are compared with a *baseline*, the traffic before
it, which must leave out the times of earlier kills. And errors can have other causes, so they fail
a kill only if the last such kill that could be judged had them too. The functions are pure. The
counting of real traffic calls them with records from chaosd's ledger and history.
"""

from collections.abc import Iterable, Sequence
from datetime import timedelta

from chaosd.evidence.assessment import assess
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill
from chaosd.history.revision import has_same_setup
from chaosd.ledger.ledger import Intent
from chaosd.ledger.traffic import Counted
from chaosd.measure.traffic.count import MAX_LOOKBACK_SECONDS
from chaosd.measure.traffic.other_kills import MAY_HAVE_HIT


def time_earlier_kills(
    intent: Intent, workload: str, others: Iterable[Intent]
) -> list[tuple[float, float]]:
    """Return when the workload's recent kills began and ended, for the baseline to leave them out.

    Times are seconds since the kill ``intent``, so earlier ones are negative.
    """
    killed_at = intent.reserved_at
    spans = []
    for other in others:
        if other.reserved_at >= killed_at or other.dry_run or other.result not in MAY_HAVE_HIT:
            continue
        if workload not in other.struck:
            continue
        began = (other.reserved_at - killed_at).total_seconds()
        # A kill that is still open spoils all the time up to this one.
        ended = ((other.closed_at or killed_at) - killed_at).total_seconds()
        # No baseline reaches further back, so older kills are dropped, and long ones shortened.
        if ended > -MAX_LOOKBACK_SECONDS:
            spans.append((max(began, -2 * MAX_LOOKBACK_SECONDS), ended))
    return spans


def find_earlier_harm(
    kill: Kill, others: Iterable[Kill], withdrawals: Sequence[int]
) -> Counted | None:
    """Return the real traffic of the last kill like this one, if it showed harm that still counts.

    Kills whose traffic couldn't be judged are skipped, or noise would hide a fault for ever. But
    one that would have shown that harm ends it. ``withdrawals`` are the times at which a person ran
    ``chaosd forgive`` for the workload, in Unix seconds.
    """
    test = _identify_test(kill)
    alike = [other for other in others if _identify_test(other) == test and _was_over(other, kill)]
    unjudged: list[WorkloadAssessment] = []
    for earlier in sorted(alike, key=lambda other: other.at, reverse=True):
        is_expired = kill.at - earlier.at > EVIDENCE_SPAN
        is_forgiven = earlier.at.timestamp() < max(withdrawals, default=0)
        # The setup is the workload's settings that affect recovery. A change there may be the fix.
        if is_expired or is_forgiven or not has_same_setup(earlier.revision, kill.revision):
            return None
        # Unlike the bare counts, the assessment leaves out harm that somebody else's change, such
        # as a rollout, may have caused.
        assessed = assess(earlier).workloads.get(earlier.workload)
        if assessed and assessed.has_real_harm is not None:
            is_over = any(later.lacks_real_harm_of(assessed) for later in unjudged)
            has_harm = assessed.has_real_harm and not is_over
            return earlier.shown.traffic.get(earlier.workload) if has_harm else None
        if assessed:
            unjudged.append(assessed)
    return None


def _identify_test(kill: Kill) -> tuple[object, ...]:
    """Return what two kills must have in common to be the same test."""
    container = kill.shown.container
    return kill.workload, kill.kind, kill.dependency, container.name if container else None


def _was_over(earlier: Kill, kill: Kill) -> bool:
    """Whether the counted time of the ``earlier`` kill had ended before this ``kill`` began.

    If two kills count the same minute, one burst of errors would show in both.
    """
    counted = earlier.shown.traffic.get(earlier.workload, Counted())
    seconds = max((counts.seconds for counts in counted.sources), default=0)
    return earlier.at + timedelta(seconds=seconds) < kill.at
