"""Compares a Service's errors after a kill with those before it, in real traffic.

An eviction should cost no errors. It did *harm* if those beyond the usual share are at least 3, are
as many as one pod's requests of a second, and stand out from the noise. That is the limit of
chaosd's own test requests. It was *calm* only if such errors would have shown.

Other kills have an allowance. Callers that wait for timeouts produce few errors, so a kill with an
allowance of a minute or less also did harm if a fifth of its requests still fail in the fourth
minute.

Errors can have other causes, so harm fails a kill only if the last such kill did harm too, and no
other workload was killed beside all of them.

Harm is neither found nor ruled out if:

- there were too few errors to be sure, or an eviction has less than 3 minutes of baseline
- the kill's allowance exceeds 2 minutes, or it has one and errors began in the minute before it
- two kills of the workload overlapped, and either has an allowance
- the errors came during another kill in its namespace, or of a part of the cluster
- the gateway may count another Service under the same name
- the eviction shortened the grace period, chaosd restarted, or Prometheus returned a warning

It can be found, but not ruled out, if:

- there were too few requests, or too many of them fail anyway
- a gateway restarted, which loses what it counted since its last scrape
- Linkerd counted unusually many requests without a response
- the Service had no Ready pod, and the source leaves out the errors of that time
"""

import math
from enum import Enum, auto

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.limits import EVICTION_LIMIT
from chaosd.ledger.traffic import AFTER, JUST_BEFORE, TAIL, Counted, Requests, SourceCounts

MAX_UNAVOIDABLE = 120.0
"""If a kill must cost errors for more seconds, the counts can't tell those from others."""
_MIN_TAIL_SHARE = 0.2
"""If this share of requests still fails in the ``TAIL``, it doesn't matter how few they are."""
_COUNTING_DELAY = 120.0
"""Seconds until an error is in Prometheus: a gateway's usual timeout, and a scrape interval."""
_MIN_EXCESS = 3
"""Fewer errors beyond the usual share are no harm of an eviction."""
_MIN_BASELINE = 180.0
"""Seconds. A shorter baseline says too little about the noise."""
_MAX_HIDDEN = 5.0
"""An eviction is only calm if the noise hides no more than so many seconds of a pod's requests."""
_MIN_ERRORS = 5
"""Fewer errors than this are no harm of a kill with an allowance."""
_MIN_REQUESTS = 100
"""With fewer requests than this, such a kill isn't calm."""
_MAX_USUAL_SHARE = 1 / 3
"""If a larger share of requests usually fails, errors can't triple, so it isn't calm."""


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
    GAP = auto()
    NO_BASELINE = auto()
    UNANSWERED = auto()
    OTHER_KILL = auto()
    SHARED = auto()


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


def has_harm(counted: Counted | None) -> bool:
    """Whether there are figures, and they show clear harm."""
    reading = judge_traffic(counted) if counted else None
    return reading is not None and reading.level is Level.HARM


def is_harm_repeated(counted: Counted) -> bool:
    """Whether this kill and the last one like it did harm, which no other kill explains."""
    return counted.follows_harm and has_harm(counted) and not counted.suspects


def _judge_source(counts: SourceCounts, counted: Counted) -> Reading:
    unavoidable, after = counted.unavoidable, counts.after
    if counts.why and not (after.total or counts.before.total):
        return Reading(counts, Level.UNKNOWN, Doubt.UNREAD)
    if unavoidable:
        reading = compare_costly(counts, unavoidable)
    else:
        reading = _compare_graceful(counts, counted.pods)
    if reading.level is Level.HARM and counts.may_be_shared:
        return Reading(counts, Level.SUSPECT, Doubt.SHARED)
    if reading.level in (Level.HARM, Level.SUSPECT):
        return reading
    if counts.has_gap:  # it also makes requests look unanswered
        return Reading(counts, Level.UNKNOWN, Doubt.GAP)
    if unanswered := find_unanswered(counts, unavoidable):
        return unanswered
    if counted.was_emptied and counts.lacks_unrouted and not reading.doubt:
        return Reading(counts, Level.UNKNOWN, Doubt.EMPTIED)
    if after.errors and reading.level is Level.NOTHING:
        return Reading(counts, Level.UNKNOWN, Doubt.UNCLEAR)
    return reading


class _Excess(Struct, frozen=True, gc=False):
    """The ``errors`` of some time beyond the usual share, and what chance makes of that number.

    ``sigma`` is its standard deviation if errors are independent. Up to ``noise``, it may be luck.
    """

    errors: float
    sigma: float
    noise: float

    @classmethod
    def of(cls, requests: Requests, usual: float, worst_burst: float) -> _Excess:
        expected = requests.total * usual
        sigma = math.sqrt(expected)
        # Real errors come in bursts, which sigma knows nothing of.
        return cls(requests.errors - expected, sigma, max(4 * sigma, 2 * worst_burst))


def _compare_graceful(counts: SourceCounts, pods: int) -> Reading:
    """Judge a kill that should cost no errors, in a short time and in a long one.

    The short one has less noise, and the long one has the requests that hung.
    """
    usual, rate_of_pod = counts.before.share, counts.usual_rate / pods
    if counts.baseline < _MIN_BASELINE or not rate_of_pod:
        if is_clearly_worse(counts.after, usual):
            return Reading(counts, Level.SUSPECT, Doubt.NO_BASELINE)
        return Reading(counts, Level.UNKNOWN, Doubt.NO_BASELINE)
    soon = _Excess.of(counts.soon or counts.after, usual, counts.bursts[0])
    both = (soon, _Excess.of(counts.after, usual, counts.bursts[1]))
    limit = rate_of_pod * EVICTION_LIMIT
    if any(each.errors >= max(_MIN_EXCESS, limit) and each.errors > each.noise for each in both):
        return Reading(counts, Level.HARM)
    would_show = limit >= 1 and soon.noise <= rate_of_pod * _MAX_HIDDEN
    is_calm = would_show and all(each.errors <= 2 * each.sigma for each in both)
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
    rate_before = max(counts.usual_rate, just_before.total / JUST_BEFORE)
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


def find_unanswered(counts: SourceCounts, unavoidable: float) -> Reading | None:
    """Look for more requests without a response than the kill must cost.

    They accuse nobody: a stream that is still open looks like a request that was given up on.
    """
    if (started := counts.started) is None:
        return Reading(counts, Level.UNKNOWN, Doubt.UNREAD) if counts.why else None
    usual = max(0.0, 1 - counts.before.total / started.before) if started.before else 0.0
    allowance = max(
        0.0, started.before / (counts.baseline or 1) * unavoidable - counts.after.errors
    )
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


def _is_beyond_chance(count: float, expected: float) -> bool:
    return count > expected + 3 * math.sqrt(expected)
