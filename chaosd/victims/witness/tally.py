"""Add up the samples of one witness during one kill. Pure."""

from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger.witnessed import MAX_OUTAGES, Baseline, Witnessed, WitnessFault
from chaosd.victims.witness.samples import Answer, NoAnswer, Sample, break_since

_CHECKS_AFTER_RECOVERY = 2
"""The first read-back that ends after the recovery may have begun before it."""
_SAME_OUTAGE_SECONDS = 2.0
_MAX_GAP = timedelta(seconds=10)
"""With samples further apart, chaosd wasn't watching."""


class Tally(Struct, frozen=True):
    """What a witness has shown since ``baseline``. ``began`` is when the intent was reserved."""

    baseline: Baseline
    began: datetime
    shown: Witnessed
    last: Answer | None = None
    sampled_at: datetime | None = None
    checks_at_recovery: int | None = None
    """Its read-backs when it was first seen to work again after the recovery."""


def begin_tally(baseline: Baseline, began: datetime, stored: Witnessed | None = None) -> Tally:
    """Begin at a baseline, or go on from what an earlier leader has ``stored``."""
    before = baseline.counters
    nothing = Witnessed(
        tolerance=before.tolerance,
        lost=None if before.lost is None else 0,
        checks_replicas=before.safe is not None,
        synchronous=before.synchronous,
    )
    return Tally(baseline, began, stored or nothing)


def add_sample(tally: Tally, sample: Sample, recovered_by: datetime | None = None) -> Tally:
    """Count a sample, unless it is old. ``recovered_by`` is None while the kill goes on."""
    if tally.shown.is_final or sample.at <= (tally.sampled_at or tally.began):
        return tally
    if isinstance(sample, NoAnswer):  # if it answers again, its counters fill the gap
        return replace(tally, shown=replace(tally.shown, fault=sample.fault), sampled_at=sample.at)
    earlier = tally.last.as_baseline(is_abrupt=False) if tally.last else tally.baseline
    fault = break_since(earlier, sample)
    shown = tally.shown if fault else _count(tally, sample)
    if shown.outage < tally.shown.outage or (shown.lost or 0) < (tally.shown.lost or 0):
        fault = WitnessFault.GARBLED  # below what an earlier leader saw
    if fault:
        return replace(tally, shown=replace(tally.shown, fault=fault, is_final=True))
    mark = None
    if recovered_by is not None and sample.at >= recovered_by and sample.is_up:
        checks = sample.counters.checks or 0
        mark = checks if tally.checks_at_recovery is None else tally.checks_at_recovery
        is_read_back = shown.lost is not None and checks >= mark + _CHECKS_AFTER_RECOVERY
        shown = replace(
            shown, is_read_back=is_read_back, is_final=is_read_back or shown.lost is None
        )
    return replace(tally, shown=shown, last=sample, sampled_at=sample.at, checks_at_recovery=mark)


def with_stopping(tally: Tally) -> Tally:
    """Note that all of the outage so far came before the evicted pod had stopped."""
    return replace(tally, shown=replace(tally.shown, outage_while_stopping=tally.shown.outage))


def end_tally(tally: Tally, due: datetime) -> Tally:
    """Stop waiting, because the time for a read-back was over at ``due``."""
    was_watched = tally.sampled_at is not None and due - tally.sampled_at <= _MAX_GAP
    fault = tally.shown.fault if was_watched else WitnessFault.UNWATCHED
    return replace(tally, shown=replace(tally.shown, fault=fault, is_final=True))


def _count(tally: Tally, answer: Answer) -> Witnessed:
    before = tally.baseline.counters
    now = answer.counters
    shown = tally.shown
    second = (answer.at - tally.began).total_seconds()
    outage = round(now.outage - before.outage, 3)
    # Read-backs that began only after the baseline can show a loss, but can't rule one out.
    lost = (now.lost or 0) - (before.lost or 0) or (None if before.lost is None else 0)
    unseen = answer.at - (tally.last.at if tally.last else tally.began) - _MAX_GAP
    rise = outage - shown.outage
    # An outage that fits anywhere into a gap between two samples has no known time.
    has_time = rise > 0 and rise >= unseen.total_seconds()
    return replace(
        shown,
        ok=now.ok - before.ok,
        failed=now.failed - before.failed,
        unknown=now.unknown - before.unknown,
        outage=outage,
        is_down=not answer.is_up,
        lost=lost,
        is_safe=now.safe,
        was_unsafe=shown.was_unsafe or now.safe is False,
        fault=None,
        outages=_with_outage(shown.outages, rise, second) if has_time else shown.outages,
        lost_at=round(second, 1) if lost and shown.lost_at is None else shown.lost_at,
    )


def _with_outage(
    outages: tuple[tuple[float, float], ...], seconds: float, until: float
) -> tuple[tuple[float, float], ...]:
    """Add ``seconds`` of outage that were seen by ``until``."""
    first = round(max(until - seconds, 0.0), 1)
    until = round(until, 1)
    if not outages:
        return ((first, until),)
    start, end = outages[-1]
    if first - end <= _SAME_OUTAGE_SECONDS:
        return (*outages[:-1], (start, round(min(end + seconds, until), 1)))
    return (
        (*outages, (first, until))
        if len(outages) < MAX_OUTAGES
        else (*outages[:-1], (start, until))
    )
