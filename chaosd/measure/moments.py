"""Reduces the samples of one kill to the few moments that its timeline shows. Pure.

A kill has hundreds of *tries* (test connections or requests) and many reads of the Service's
endpoints, which aren't stored. When it is over, the samplers call this module to pick the times
worth keeping, such as when tries failed, or when the victim left its Service. These ``Moments`` are
stored with the kill, and are shown as its timeline.

``began`` is always when the kill began, on the clock of the samples. Moments are seconds since
then, rounded to a tenth.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from chaosd.ledger.shown import Burst, Moments, Served, ServiceCheck
from chaosd.measure.freeze.time_in_service import Hold, start_at_first_failure
from chaosd.measure.service.kept_serving import (
    MIN_FAILURES,
    Observed,
    find_longest_outage,
    find_over_limit,
    list_controlled_failures,
)
from chaosd.measure.shutdown.stop_and_start import Sample, Timeline

MAX_BURSTS = 5
"""How many groups of failures are stored for one check."""
_MIN_GAP = 1.0
"""Seconds without a failure that separate two bursts."""


def service_moments(
    observed: Observed, check: ServiceCheck, began: float, hold: Hold | None = None
) -> Moments:
    """Pick the moments from the samples of a Service, which ``check`` has summed up.

    ``hold`` says when a container was frozen, if the kill was a freeze.
    """
    hold = start_at_first_failure(hold, observed) if hold else None
    failures = [_since(began, at) for at in _list_counted_failures(observed, check, hold)]
    moments = Moments(
        hit=_since(began, hold.began_at if hold else observed.kills[0].confirmed_at),
        tried=_since(began, observed.tries[-1].at) if check.tries else None,
        failures=group_failures(failures),
    )
    # For a failed check, add when it had seen enough to fail.
    if check.served is Served.NO:
        at = _find_over_freeze_limit(observed, hold) if hold else find_over_limit(observed)
        moments = replace(moments, over_limit=None if at is None else _since(began, at))
    if outage := find_longest_outage(observed):
        start, seconds = outage
        moments = replace(moments, outage=(_since(began, start), _since(began, start + seconds)))
    return moments


def _find_over_freeze_limit(observed: Observed, hold: Hold) -> float | None:
    """Return when enough tries had failed after a freeze's limit, or enough reads had no pod."""
    reads_without_pod = [
        snapshot.at for snapshot in observed.snapshots if not snapshot.serving_pods
    ]
    reached_at = []
    for times in (list_controlled_failures(observed), reads_without_pod):
        late = [at for at in times if at > hold.limit]
        if len(late) >= MIN_FAILURES:
            reached_at.append(late[MIN_FAILURES - 1])
    return min(reached_at, default=None)


def with_listing(moments: Moments, observed: Observed, began: float) -> Moments:
    """Add when the victim stopped being a ready endpoint of its Service, and when it came back."""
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
    """Add when the victim stopped accepting connections, and when the pod that replaces it started.

    ``is_blind`` says that connections to the pods prove nothing, as when a mesh's proxy accepts
    them all. Then only the time at which the new pod was Ready is added.
    """
    if timeline.successor_ready_at is not None:
        moments = replace(moments, successor=_since(began, timeline.successor_ready_at))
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
    """Convert a sample's time to seconds since the kill began, rounded to a tenth."""
    return round(at - began, 1) or 0.0  # never -0.0


def _list_counted_failures(
    observed: Observed, check: ServiceCheck, hold: Hold | None
) -> list[float]:
    """List the times of the failed tries that ``check`` counts, so that the timeline agrees."""
    if not check.failed:
        return []
    if hold:
        failures = (tried.at for tried in observed.tries if tried.error)
        return [at for at in failures if hold.began_at <= at <= hold.judged_until]
    failed = [tried.at for tried in observed.during if tried.error]
    counts_all = check.served is Served.NO or check.failed == len(failed)
    # Otherwise, only the failures count during which chaosd could reach the API server and
    # untouched pods.
    return failed if counts_all else list_controlled_failures(observed)


def group_failures(times: Sequence[float]) -> tuple[Burst, ...]:
    """Group the ordered times of failures into at most ``MAX_BURSTS``, at their longest pauses."""
    if not times:
        return ()
    pauses = {index: times[index] - times[index - 1] for index in range(1, len(times))}
    longest = sorted(pauses, key=pauses.__getitem__, reverse=True)[: MAX_BURSTS - 1]
    cuts = sorted(index for index in longest if pauses[index] > _MIN_GAP)
    parts = zip([0, *cuts], [*cuts, len(times)], strict=True)
    return tuple(Burst(times[start], times[end - 1], end - start) for start, end in parts)
