"""Compares a Service's errors after a kill with those before it, in real traffic.

Callers that wait for timeouts produce few errors. So a kill with an allowance of a minute or less
also did harm if a fifth of its requests still fail in the fourth minute.

Harm is neither found nor ruled out if:

- there were too few errors to be sure, or over a third of requests were already failing
- the kill's allowance exceeds 2 minutes, or it has one and errors began in the minute before it
- two kills of the workload overlapped, and either has an allowance
- the eviction shortened the grace period, chaosd restarted, or Prometheus returned a warning

It can be found, but not ruled out, if:

- Linkerd counted unusually many requests without a response
- the source may have left errors without a Service's name: the Service had no Ready pod, or the
  source's counter of unrouted errors rose
"""

from __future__ import annotations

import math
from enum import Enum, auto

from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger.traffic import AFTER, BEFORE, JUST_BEFORE, TAIL, Counted, Requests, SourceCounts

MAX_UNAVOIDABLE = 120.0
"""If a kill must cost errors for more seconds, the counts can't tell those from others."""
_MIN_TAIL_SHARE = 0.2
"""If this share of requests still fails in the ``TAIL``, it doesn't matter how few they are."""
_COUNTING_DELAY = 120.0
"""Seconds until an error is in Prometheus: a gateway's usual timeout, and a scrape interval."""
_MIN_ERRORS = 5
"""Fewer errors than this are not a weakness."""
_MIN_REQUESTS = 100
"""With fewer requests than this, the check can't pass."""
_MAX_USUAL_SHARE = 1 / 3
"""If a larger share of requests usually fails, errors can't triple, so the check can't pass."""


class Level(Enum):
    """How much real traffic speaks against a workload, from least to most."""

    NOTHING = auto()
    """There is too little traffic to say anything."""
    CALM = auto()
    UNKNOWN = auto()
    SUSPECT = auto()
    """More requests went wrong than the kill may cost, but that may not be the workload's fault."""
    HARM = auto()


class Doubt(Enum):
    """Why the counts neither blame nor clear a workload."""

    UNREAD = auto()
    UNCLEAR = auto()
    COSTS_TOO_LONG = auto()
    FAILED_BEFORE = auto()
    EMPTIED = auto()
    UNROUTED = auto()
    UNANSWERED = auto()
    OTHER_KILL = auto()


class Reading(Struct, frozen=True, gc=False):
    """What one source's ``counts`` mean. ``extra``: how many requests the ``doubt`` is about."""

    counts: SourceCounts
    level: Level
    doubt: Doubt | None = None
    extra: float = 0.0


def judge_traffic(counted: Counted) -> Reading | None:
    """Judge a workload's real traffic; None without figures.

    Each source sees other callers, so the worst reading counts.
    """
    readings = (_judge_source(counts, counted) for counts in counted.sources)
    worst = max(readings, key=lambda reading: reading.level.value, default=None)
    if worst and worst.level is Level.HARM and counted.has_other_kill:
        return replace(worst, level=Level.SUSPECT, doubt=Doubt.OTHER_KILL)
    return worst


def _judge_source(counts: SourceCounts, counted: Counted) -> Reading:
    unavoidable, after = counted.unavoidable, counts.after
    if counts.why and not (after.total or counts.before.total):
        return Reading(counts, Level.UNKNOWN, Doubt.UNREAD)
    reading = compare_costly(counts, unavoidable) if unavoidable else _compare_graceful(counts)
    if reading.level is Level.HARM or reading.doubt:
        return reading
    if after.errors and reading.level is Level.NOTHING:
        is_more = after.errors >= _MIN_ERRORS and _is_above_usual(counts) and not unavoidable
        return Reading(counts, Level.SUSPECT if is_more else Level.UNKNOWN, Doubt.UNCLEAR)
    return _find_unrouted(counts, counted) or find_unanswered(counts, unavoidable) or reading


def _compare_graceful(counts: SourceCounts) -> Reading:
    """Look for clearly more errors than the share before the kill predicts."""
    if is_clearly_worse(counts.after, counts.before.share):
        return Reading(counts, Level.HARM)
    is_calm = _can_pass(counts) and not _is_above_usual(counts)
    return Reading(counts, Level.CALM if is_calm else Level.NOTHING)


def compare_costly(counts: SourceCounts, unavoidable: float) -> Reading:
    """Decide whether a Service that was sound until the kill failed for longer than it had to."""
    if unavoidable > MAX_UNAVOIDABLE:
        return Reading(counts, Level.UNKNOWN, Doubt.COSTS_TOO_LONG)
    after, just_before = counts.after, counts.just_before or Requests()
    harmless = Reading(counts, Level.CALM if _can_pass(counts) else Level.NOTHING)
    if not is_clearly_worse(after, counts.before.share):
        return harmless
    usual = max(counts.before.share, just_before.share)
    if not is_clearly_worse(after, usual):
        return Reading(counts, Level.UNKNOWN, Doubt.FAILED_BEFORE)
    # Traffic that began or grew lately is more than the average of the ten minutes.
    rate_before = max(counts.before.total / BEFORE, just_before.total / JUST_BEFORE)
    excess = after.errors - max(rate_before, after.total / AFTER) * unavoidable
    has_many = is_clearly_worse(replace(after, errors=excess), usual)
    # Callers that retry at once make many errors in a short time, and then miss few successes.
    if has_many and after.total - after.errors < rate_before * (AFTER - unavoidable):
        return Reading(counts, Level.HARM)
    # Callers that wait for a timeout make few errors, however long they fail.
    tail = counts.tail if unavoidable + _COUNTING_DELAY <= AFTER - TAIL else None
    if tail and is_clearly_worse(tail, usual) and tail.errors >= tail.total * _MIN_TAIL_SHARE:
        return Reading(counts, Level.HARM)
    return Reading(counts, Level.SUSPECT, Doubt.UNCLEAR) if has_many else harmless


def _find_unrouted(counts: SourceCounts, counted: Counted) -> Reading | None:
    """Look for errors that the source counts without the name of their Service."""
    if (unrouted := counts.unrouted) is None:
        return None
    if counted.was_emptied:
        return Reading(counts, Level.UNKNOWN, Doubt.EMPTIED)
    expected = unrouted.before * AFTER / BEFORE
    if _is_beyond_chance(unrouted.after, expected):
        return Reading(counts, Level.UNKNOWN, Doubt.UNROUTED, unrouted.after - expected)
    return None


def find_unanswered(counts: SourceCounts, unavoidable: float) -> Reading | None:
    """Look for more requests without a response than the kill must cost.

    They accuse nobody: a stream that is still open looks like a request that was given up on.
    """
    if (started := counts.started) is None:
        return Reading(counts, Level.UNKNOWN, Doubt.UNREAD) if counts.why else None
    usual = max(0.0, 1 - counts.before.total / started.before) if started.before else 0.0
    allowance = max(0.0, started.before / BEFORE * unavoidable - counts.after.errors)
    spans = [(started.after, counts.after.total, allowance)]
    if counts.tail:  # callers that wait for a timeout send few requests
        spans.append((started.tail, counts.tail.total, 0.0))
    for begun, answered, allowed in spans:
        excess = begun - answered - allowed
        if excess >= _MIN_ERRORS and _is_beyond_chance(excess, begun * usual):
            return Reading(counts, Level.SUSPECT, Doubt.UNANSWERED, begun - answered)
    return None


def is_clearly_worse(requests: Requests, usual: float) -> bool:
    """Whether there are enough errors for a weakness, and three times the ``usual`` share."""
    errors, expected = requests.errors, requests.total * usual
    return errors >= _MIN_ERRORS and errors > 3 * expected + 3 * math.sqrt(expected)


def _can_pass(counts: SourceCounts) -> bool:
    return counts.after.total >= _MIN_REQUESTS and counts.before.share <= _MAX_USUAL_SHARE


def _is_above_usual(counts: SourceCounts) -> bool:
    return _is_beyond_chance(counts.after.errors, counts.after.total * counts.before.share)


def _is_beyond_chance(count: float, expected: float) -> bool:
    return count > expected + 3 * math.sqrt(expected)
