"""Decides whether a kill harmed real clients, by a Service's errors before and after it.

The input is ``Counted``, from a kill's record. It has the requests and errors that each *source*, a
gateway or mesh, counted after the kill and in the *baseline*, the minutes before it.
:func:`judge_traffic` turns that into a :class:`Reading`, whenever the record is read. So a change
here also judges old kills. The reading becomes a weakness, or a doubt about a pass.

An eviction should cost no errors. It did *harm* if those beyond the usual share are at least 3, are
as many as one pod's requests of a second, and stand out from the noise. That is the limit of
chaosd's own test requests. It was *calm* only if such errors would have shown.

Other kills, such as a crash, have an *allowance*: the seconds for which even a well-built workload
may fail all requests. They did harm if clearly more requests failed. Callers that wait for timeouts
produce few errors, so a kill with an allowance of a minute or less also did harm if a fifth of its
requests still fail in the fourth minute.

Errors can have other causes, so harm fails a kill only if the last such kill that could be judged
did harm too, and no other workload was killed beside all of them. Some Services are never calm, so
harm that was seen once also ends with any kill that would have shown the same errors, and didn't.

The source's other Services are the control. If most of them failed too, it may have stalled. Such
*widespread* errors are harm only if they repeat, since the victim may be what they all call.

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
from collections.abc import Iterable
from enum import Enum, auto

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.limits import EVICTION_LIMIT_SECONDS
from chaosd.ledger.traffic import AFTER, JUST_BEFORE, TAIL, Counted, Requests, SourceCounts

_MAX_SHARE_OF_HARM = 1 / 4
"""A kill lacks an earlier one's harm only if its own extra errors are at most this part of that."""

# For a kill that should cost no errors.
_MIN_EXCESS_ERRORS = 3
"""Fewer errors beyond the usual share are no harm of an eviction."""
_MIN_BASELINE_SECONDS = 180.0
"""A shorter baseline says too little about the noise."""
_MAX_HIDDEN_SECONDS = 5.0
"""An eviction is only calm if the noise hides no more than so many seconds of a pod's requests."""

# For the control.
_MIN_CONTROLS = 5
MIN_CONTROL_REQUESTS = 50
"""A Service with fewer requests may have had none during a stall of some seconds."""

# For a kill with an allowance.
MAX_UNAVOIDABLE_SECONDS = 120.0
"""With a longer allowance, the counts can't tell the allowed errors from others."""
_MIN_ERRORS = 5
"""Fewer errors than this are no harm of a kill with an allowance."""
_MIN_TAIL_SHARE = 0.2
"""If this share of requests still fails in the last minute, it doesn't matter how few they are."""
_COUNTING_DELAY_SECONDS = 120.0
"""How long an error takes to reach Prometheus: a gateway's usual timeout, and a scrape interval."""
_MIN_REQUESTS = 100
"""With fewer requests than this, a kill with an allowance isn't calm."""
_MAX_USUAL_SHARE = 1 / 3
"""If a larger share of requests usually fails, errors can't triple. So no kill is calm then."""


class Level(Enum):
    """How much real traffic speaks against a workload, from least to most."""

    NOTHING = auto()
    """There is too little traffic to say anything."""
    CALM = auto()
    """Harm would have shown, and there was none."""
    UNKNOWN = auto()
    """A :class:`Doubt` keeps the counts from clearing the workload."""
    SUSPECT = auto()
    """More requests went wrong than the kill may cost, but that may not be the workload's fault."""
    HARM = auto()
    """Clearly more requests failed than the kill may cost."""


class Doubt(Enum):
    """Why the counts neither blame nor clear a workload."""

    UNREAD = auto()
    """Some or all figures could not be read. ``SourceCounts.why`` has the reason."""
    UNCLEAR = auto()
    """There were errors, but they aren't enough to be sure."""
    COSTS_TOO_LONG = auto()
    """The kill's allowance is too long."""
    FAILED_BEFORE = auto()
    """Requests had begun to fail in the minute before the kill."""
    EMPTIED = auto()
    """The Service had no Ready pod, and the source leaves out the errors of that time."""
    GAP = auto()
    """The gateway restarted, or wasn't scraped to the end."""
    NO_BASELINE = auto()
    """There is too little traffic from before the kill to compare with."""
    UNANSWERED = auto()
    """Unusually many requests began, and got no response."""
    OTHER_KILL = auto()
    """Another of chaosd's kills may have caused the errors."""
    WIDESPREAD = auto()
    """Most other Services of the source had errors too."""
    SHARED = auto()
    """The errors may be those of another Service with a similar name."""


class Reading(Struct, frozen=True, gc=False):
    """What the ``counts`` of one source mean."""

    counts: SourceCounts
    level: Level
    doubt: Doubt | None = None
    unanswered_requests: float = 0.0
    """How many requests got no response. Only set with ``Doubt.UNANSWERED``."""


def judge_traffic(counted: Counted) -> Reading | None:
    """Judge a workload's real traffic in one kill. Returns None if there are no figures."""
    readings = [_judge_source(counts, counted) for counts in counted.sources]
    # Each source sees other callers, so the worst reading counts.
    worst = max(readings, key=lambda reading: reading.level.value, default=None)
    if worst and worst.level is Level.HARM and counted.has_other_kill:
        return replace(worst, level=Level.SUSPECT, doubt=Doubt.OTHER_KILL)
    if worst and worst.level is Level.HARM and counted.is_widespread and not counted.follows_harm:
        return replace(worst, level=Level.SUSPECT, doubt=Doubt.WIDESPREAD)
    return worst


def list_widespread_errors(services: Iterable[tuple[Requests, Requests]]) -> list[int]:
    """Return the errors of each Service that had extra ones, provided that most had.

    ``services`` are their requests before a kill and after it.
    """
    controls = [each for each in services if each[1].total >= MIN_CONTROL_REQUESTS]
    # One Service's few errors prove nothing, but those of most Services at once do.
    failed = [
        round(after.errors)
        for before, after in controls
        if after.errors > 1 + 2 * after.total * before.share
    ]
    return failed if len(controls) >= _MIN_CONTROLS and len(failed) > len(controls) / 2 else []


def has_extra_errors(counts: SourceCounts) -> bool:
    """Whether another Service's errors exceed its noise, in a kill that should cost none."""
    # Any small part of its requests may need the victim. So the limit is that of countless pods.
    return _judge_without_allowance(counts, pods=10**9).level in (Level.SUSPECT, Level.HARM)


def has_harm(counted: Counted | None) -> bool:
    """Whether a workload's real traffic was counted, and shows clear harm."""
    reading = judge_traffic(counted) if counted else None
    return reading is not None and reading.level is Level.HARM


def is_harm_repeated(counted: Counted) -> bool:
    """Whether this kill and the last one like it did harm. Only that fails a kill."""
    # A suspect is a workload of another namespace that chaosd killed during the errors each time.
    return counted.follows_harm and has_harm(counted) and not counted.suspects


def lacks_harm_of(later: Counted, earlier: Counted) -> bool:
    """Whether the harm of an ``earlier`` kill would have shown in a ``later`` one, and didn't."""
    reading = judge_traffic(later)
    if reading is None or reading.level in (Level.SUSPECT, Level.HARM):
        return False
    present = {counts.source: counts for counts in later.sources}
    harmed = [each for each in earlier.sources if _judge_source(each, earlier).level is Level.HARM]
    return bool(harmed) and all(
        then.source in present and _lacks_errors(present[then.source], later, then, earlier.pods)
        for then in harmed
    )


def _lacks_errors(
    counts: SourceCounts, counted: Counted, then: SourceCounts, pods_then: int
) -> bool:
    """Whether ``counts`` would be harm with the extra errors of ``then``, and have far fewer."""
    # Any other doubt, such as a gap, may hide errors.
    if _judge_source(counts, counted).doubt not in (None, Doubt.UNCLEAR):
        return False
    # With more pods, the victim fails a smaller share of the requests.
    scale = min(1, pods_then / counted.pods)

    def with_harm(requests: Requests, harmed: Requests) -> Requests:
        share = counts.before.share + max(0, harmed.share - then.before.share) * scale
        return replace(requests, errors=requests.total * min(1, share))

    repeated = replace(
        counts,
        after=with_harm(counts.after, then.after),
        soon=counts.soon and with_harm(counts.soon, then.soon or then.after),
        tail=counts.tail and with_harm(counts.tail, then.tail or then.after),
    )
    usual = counts.after.total * counts.before.share
    has_few = counts.after.errors - usual <= (repeated.after.errors - usual) * _MAX_SHARE_OF_HARM
    return has_few and _judge_source(repeated, counted).level is Level.HARM


def _judge_source(counts: SourceCounts, counted: Counted) -> Reading:
    """Judge the counts of one source, and then whether they are complete enough to be trusted."""
    if counts.why and not (counts.after.total or counts.before.total):
        return Reading(counts, Level.UNKNOWN, Doubt.UNREAD)
    if counted.unavoidable:
        reading = judge_with_allowance(counts, counted.unavoidable)
    else:
        reading = _judge_without_allowance(counts, counted.pods)
    if reading.level is Level.HARM and counts.may_be_shared:
        return Reading(counts, Level.SUSPECT, Doubt.SHARED)
    # Errors that were counted stand even if others are missing. The checks below only keep
    # incomplete counts from clearing the workload.
    if reading.level in (Level.HARM, Level.SUSPECT):
        return reading
    # A gap comes first, because it also makes requests look unanswered.
    if counts.has_gap:
        return Reading(counts, Level.UNKNOWN, Doubt.GAP)
    if unanswered := find_unanswered(counts, counted.unavoidable):
        return unanswered
    if counted.was_emptied and counts.lacks_unrouted and not reading.doubt:
        return Reading(counts, Level.UNKNOWN, Doubt.EMPTIED)
    # NOTHING isn't reported, but errors should be, even if they prove nothing.
    if counts.after.errors and reading.level is Level.NOTHING:
        return Reading(counts, Level.UNKNOWN, Doubt.UNCLEAR)
    return reading


class _Excess(Struct, frozen=True, gc=False):
    """The ``errors`` of some time beyond the usual share, and how many of them chance explains."""

    errors: float
    sigma: float
    """The standard deviation of that number, if errors are independent of each other."""
    noise: float
    """Up to this number, the errors may be bad luck."""

    @classmethod
    def of(cls, requests: Requests, usual_share: float, worst_burst: float) -> _Excess:
        """``worst_burst`` is the largest excess in an equally long part of the baseline."""
        expected = requests.total * usual_share
        sigma = math.sqrt(expected)
        # Real errors come in bursts, which sigma knows nothing of.
        return cls(requests.errors - expected, sigma, max(4 * sigma, 2 * worst_burst))


def _judge_without_allowance(counts: SourceCounts, pods: int) -> Reading:
    """Judge a kill that should cost no errors, such as the eviction of one of several ``pods``."""
    usual_share = counts.before.share
    rate_per_pod = counts.usual_rate / pods
    # Without a baseline the noise is unknown, so even many errors are only a suspicion.
    if counts.baseline < _MIN_BASELINE_SECONDS or not rate_per_pod:
        level = Level.SUSPECT if is_clearly_worse(counts.after, usual_share) else Level.UNKNOWN
        return Reading(counts, level, Doubt.NO_BASELINE)
    # Two times are judged. The short one has less noise, and the long one has the requests that
    # hung until the gateway's timeout.
    short = _Excess.of(counts.soon or counts.after, usual_share, counts.bursts[0])
    long = _Excess.of(counts.after, usual_share, counts.bursts[1])
    error_limit = rate_per_pod * EVICTION_LIMIT_SECONDS
    for excess in (short, long):
        if excess.errors >= max(_MIN_EXCESS_ERRORS, error_limit) and excess.errors > excess.noise:
            return Reading(counts, Level.HARM)
    # No harm was seen. That only clears the workload if there were enough requests to hit a short
    # outage, and too little noise to hide it.
    would_harm_show = error_limit >= 1 and short.noise <= rate_per_pod * _MAX_HIDDEN_SECONDS
    if would_harm_show and all(excess.errors <= 2 * excess.sigma for excess in (short, long)):
        return Reading(counts, Level.CALM)
    return Reading(counts, Level.NOTHING)


def judge_with_allowance(counts: SourceCounts, allowed_seconds: float) -> Reading:
    """Judge a kill that may cost all requests of ``allowed_seconds``: did they fail for longer?

    Such a kill is counted for ``AFTER`` seconds, and the last minute of those is its ``tail``.
    """
    if allowed_seconds > MAX_UNAVOIDABLE_SECONDS:
        return Reading(counts, Level.UNKNOWN, Doubt.COSTS_TOO_LONG)
    after = counts.after
    would_harm_show = after.total >= _MIN_REQUESTS and counts.before.share <= _MAX_USUAL_SHARE
    harmless = Reading(counts, Level.CALM if would_harm_show else Level.NOTHING)
    if not is_clearly_worse(after, counts.before.share):
        return harmless
    # The errors aren't the kill's if the last minute before it was about as bad.
    just_before = counts.just_before or Requests()
    usual_share = max(counts.before.share, just_before.share)
    if not is_clearly_worse(after, usual_share):
        return Reading(counts, Level.UNKNOWN, Doubt.FAILED_BEFORE)
    # Traffic that began or grew lately is more than the average of the baseline's ten minutes.
    rate_before = max(counts.usual_rate, just_before.total / JUST_BEFORE)
    allowed_errors = max(rate_before, after.total / AFTER) * allowed_seconds
    excess = replace(after, errors=after.errors - allowed_errors)
    has_too_many_errors = is_clearly_worse(excess, usual_share)
    # Callers that retry at once make many errors in a short time, and then miss few successes. So
    # errors only show a long outage if successes are missing too.
    lacks_successes = after.total - after.errors < rate_before * (AFTER - allowed_seconds)
    if has_too_many_errors and lacks_successes:
        return Reading(counts, Level.HARM)
    # Callers that wait for a timeout make few errors, however long they fail. They show in the
    # tail, provided that all allowed errors have been counted before it begins.
    tail = counts.tail
    is_tail_late_enough = allowed_seconds + _COUNTING_DELAY_SECONDS <= AFTER - TAIL
    if tail and is_tail_late_enough:
        is_large_share = tail.errors >= tail.total * _MIN_TAIL_SHARE
        if is_large_share and is_clearly_worse(tail, usual_share):
            return Reading(counts, Level.HARM)
    return Reading(counts, Level.SUSPECT, Doubt.UNCLEAR) if has_too_many_errors else harmless


def find_unanswered(counts: SourceCounts, allowed_seconds: float) -> Reading | None:
    """Return a doubt if more requests got no response than the kill may cost, or may have.

    Linkerd counts responses, so it has no error for a request that its caller gave up on. Such
    requests only show as the difference to those that ``started``.
    """
    started = counts.started
    if started is None:
        # With a reason, the source has that metric, and it could not be read.
        return Reading(counts, Level.UNKNOWN, Doubt.UNREAD) if counts.why else None
    usual_share = max(0.0, 1 - counts.before.total / started.before) if started.before else 0.0
    # Errors have used up a part of the allowance.
    rate_before = started.before / (counts.baseline or 1)
    allowance = max(0.0, rate_before * allowed_seconds - counts.after.errors)
    spans = [(started.after, counts.after.total, allowance)]
    # Callers that wait for a timeout send few requests, so the last minute is judged by itself.
    if counts.tail:
        spans.append((started.tail, counts.tail.total, 0.0))
    for begun, answered, allowed in spans:
        excess = begun - answered - allowed
        expected = begun * usual_share
        if excess >= _MIN_ERRORS and excess > expected + 3 * math.sqrt(expected):
            # This is never HARM: a stream that is still open looks like an abandoned request.
            return Reading(counts, Level.SUSPECT, Doubt.UNANSWERED, begun - answered)
    return None


def is_clearly_worse(requests: Requests, usual_share: float) -> bool:
    """Whether some requests had at least 5 errors, and clearly over three times the usual share."""
    if requests.errors < _MIN_ERRORS:
        return False
    expected = requests.total * usual_share
    # The root is the standard deviation of the expected errors. Three of those allow for chance.
    limit = 3 * expected + 3 * math.sqrt(expected)
    return requests.errors > limit
