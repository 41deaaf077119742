"""Looks up a workload's earlier kills, for the count of its real clients' errors in this one.

They matter in three ways. The errors after a kill are compared with a *baseline*, the traffic
before it, which must leave out the times of earlier kills. Errors can have other causes, so they
fail a kill only if the last such kill that could be judged had them too. And only the callers that
failed then can show that a backend is fixed. The functions are pure. The counting of real traffic
calls them with records from chaosd's ledger and history.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from datetime import timedelta

from chaosd.evidence.assessment import assess
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill
from chaosd.history.revision import has_same_setup
from chaosd.ledger.ledger import Intent
from chaosd.ledger.traffic import Counted
from chaosd.measure.traffic.count import MAX_LOOKBACK_SECONDS
from chaosd.measure.traffic.other_kills import MAY_HAVE_HIT, is_under_way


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


def time_all_kills(intent: Intent, others: Iterable[Intent]) -> list[tuple[float, float]]:
    """Return when the earlier ones among some kills began and ended, in seconds since this one."""
    spans = []
    for other in others:
        if other.reserved_at < intent.reserved_at and is_under_way(other, intent, -math.inf, 0):
            # One workload that never recovers must not leave all others without a baseline.
            ended_at = min(other.closed_at or intent.reserved_at, other.recover_by)
            began = (other.reserved_at - intent.reserved_at).total_seconds()
            spans.append((began, (ended_at - intent.reserved_at).total_seconds()))
    return spans


def find_earlier_harm(
    kill: Kill, others: Iterable[Kill], withdrawals: Sequence[int]
) -> Counted | None:
    """Return the real traffic of the last kill like this one, if it showed harm that still counts.

    Kills whose traffic couldn't be judged are skipped, or noise would hide a fault for ever. But
    one that would have shown that harm ends it. ``withdrawals`` are the times at which a person ran
    ``chaosd forgive`` for the workload, in Unix seconds.
    """
    is_widespread = kill.shown.traffic.get(kill.workload, Counted()).is_widespread
    unjudged: list[WorkloadAssessment] = []
    for earlier in list_alike(kill, others, withdrawals):
        counted = earlier.shown.traffic.get(earlier.workload, Counted())
        # Harm while most other Services failed is no strike. Only the same again makes it one.
        if is_widespread and counted.is_widespread and not earlier.shown.changes:
            return counted
        # Unlike the bare counts, the assessment leaves out harm that somebody else's change, such
        # as a rollout, may have caused.
        assessed = assess(earlier).workloads.get(earlier.workload)
        if assessed and assessed.has_real_harm and is_widespread:
            continue
        if assessed and assessed.has_real_harm is not None:
            is_over = any(later.lacks_real_harm_of(assessed) for later in unjudged)
            has_harm = assessed.has_real_harm and not is_over
            return counted if has_harm else None
        if assessed:
            unjudged.append(assessed)
    return None


def list_alike(kill: Kill, others: Iterable[Kill], withdrawals: Sequence[int]) -> Iterator[Kill]:
    """Yield the earlier kills that were the same test and still count, newest first."""
    test = _identify_test(kill)
    alike = [other for other in others if _identify_test(other) == test and _was_over(other, kill)]
    for earlier in sorted(alike, key=lambda other: other.at, reverse=True):
        # The setup is the workload's settings that affect recovery. A change there may be the fix.
        has_changed = not has_same_setup(earlier.revision, kill.revision)
        if has_changed or _has_lapsed(earlier, kill, withdrawals):
            return
        yield earlier


def list_failed_callers(kill: Kill, others: Iterable[Kill], withdrawals: Sequence[int]) -> set[str]:
    """Return the hashes of the Services whose errors are a finding of this victim, not yet fixed.

    Kills with another setup count too, because this one may be the test of a fix.
    """
    earlier = (other for other in others if other.at < kill.at)
    # Forgiving ends the wait for a Service that is gone, even if it can't withdraw the finding.
    counting = (other for other in earlier if not _has_lapsed(other, kill, withdrawals))
    return Progress.of_kills(kill.workload, counting, kill.at, kill.revision).failed_callers


def _has_lapsed(earlier: Kill, kill: Kill, withdrawals: Sequence[int]) -> bool:
    """Whether an earlier kill had expired or been forgiven by the time of this one."""
    is_forgiven = earlier.at.timestamp() < max(withdrawals, default=0)
    return is_forgiven or kill.at - earlier.at > EVIDENCE_SPAN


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
