"""Reduce the samples of one kill to the few moments that its timeline shows. No I/O here."""

from collections.abc import Sequence

from msgspec.structs import replace

from chaosd.ledger.shown import Burst, Moments, Served, ServiceCheck
from chaosd.measure.freeze.check import Hold, start_at_first_failure
from chaosd.measure.service.check import (
    MIN_FAILURES,
    Observed,
    controlled_failures,
    find_over_limit,
    longest_outage,
)
from chaosd.measure.shutdown.check import Sample, Timeline

MAX_BURSTS = 5
_MIN_GAP = 1.0
"""Seconds without a failure that separate two bursts."""


def service_moments(
    observed: Observed, check: ServiceCheck, began: float, hold: Hold | None = None
) -> Moments:
    """What the samples of a Service show. ``began`` is when the kill began, on their clock."""
    hold = start_at_first_failure(hold, observed) if hold else None
    failures = [_since(began, at) for at in _counted_failures(observed, check, hold)]
    moments = Moments(
        hit=_since(began, hold.began if hold else observed.kills[0].known),
        tried=_since(began, observed.tries[-1].at) if check.tries else None,
        failures=group_failures(failures),
    )
    if check.served is Served.NO:
        at = _over_freeze_limit(observed, hold) if hold else find_over_limit(observed)
        moments = replace(moments, over_limit=None if at is None else _since(began, at))
    if outage := longest_outage(observed):
        start, seconds = outage
        moments = replace(moments, outage=(_since(began, start), _since(began, start + seconds)))
    return moments


def _over_freeze_limit(observed: Observed, hold: Hold) -> float | None:
    """Return when enough tries had failed after a freeze's limit, or enough reads had no pod."""
    empty = [snapshot.at for snapshot in observed.snapshots if not snapshot.serving]
    views = (
        [at for at in times if at > hold.limit] for times in (controlled_failures(observed), empty)
    )
    return min(
        (late[MIN_FAILURES - 1] for late in views if len(late) >= MIN_FAILURES), default=None
    )


def with_listing(moments: Moments, observed: Observed, began: float) -> Moments:
    """Add when the victim left its Service, and when it was in it again."""
    was_listed = False
    for snapshot in observed.snapshots:
        if snapshot.at < observed.sent:
            was_listed = snapshot.is_victim_ready
        elif moments.left is None and was_listed and not snapshot.is_victim_ready:
            moments = replace(moments, left=_since(began, snapshot.at))
        elif moments.left is not None and snapshot.is_victim_ready:
            return replace(moments, rejoined=_since(began, snapshot.at))
    return moments


def with_pods(moments: Moments, timeline: Timeline, began: float, *, is_blind: bool) -> Moments:
    """Add what was seen of the victim and its successor.

    ``is_blind``: connections to them prove nothing.
    """
    if timeline.successor_ready is not None:
        moments = replace(moments, successor=_since(began, timeline.successor_ready))
    if is_blind:
        return moments
    accepted = [tried.at for tried in timeline.victim if not tried.error]
    served = [tried.at for tried in timeline.successor if not tried.error]
    refused = timeline.refused_at
    return replace(
        moments,
        accepted=_since(began, accepted[-1]) if accepted else None,
        refused=None if refused is None else _since(began, refused),
        serving=_since(began, served[0]) if served else None,
    )


def with_proxy_errors(moments: Moments, errors: Sequence[Sample], began: float) -> Moments:
    """Add when the victim's proxy answered in place of its application."""
    if not errors:
        return moments
    burst = Burst(_since(began, errors[0].at), _since(began, errors[-1].at), len(errors))
    return replace(moments, stranded=burst)


def _since(began: float, at: float) -> float:
    return round(at - began, 1) or 0.0  # never -0.0


def _counted_failures(observed: Observed, check: ServiceCheck, hold: Hold | None) -> list[float]:
    """The times of the failures that the check's figure counts."""
    if not check.failed:
        return []
    if hold:
        failures = (tried.at for tried in observed.tries if tried.error)
        return [at for at in failures if hold.began <= at <= hold.ended]
    failed = [tried.at for tried in observed.during if tried.error]
    counts_all = check.served is Served.NO or check.failed == len(failed)
    return failed if counts_all else controlled_failures(observed)


def group_failures(times: Sequence[float]) -> tuple[Burst, ...]:
    """Split failures at their longest pauses."""
    if not times:
        return ()
    pauses = {index: times[index] - times[index - 1] for index in range(1, len(times))}
    longest = sorted(pauses, key=pauses.__getitem__, reverse=True)[: MAX_BURSTS - 1]
    cuts = sorted(index for index in longest if pauses[index] > _MIN_GAP)
    parts = zip([0, *cuts], [*cuts, len(times)], strict=True)
    return tuple(Burst(times[start], times[end - 1], end - start) for start, end in parts)
