"""Tells remaining pods that can't carry the load from a network that has failed chaosd.

Both make test requests time out. For example, two replicas each carry 70% of what they can. After
an eviction, requests queue up at the other one, and so do chaosd's own requests to that pod. Those
are its *controls*, whose failure usually excuses the workload. But this pod still accepts each
connection at once, so the network works, and the users' requests time out as well.

The kill stays NOT MEASURED if connections time out too, or if requests still hang long after the
recovery. It also does in a drain, which may have taken a dependency, and if chaosd's own sidecar
accepts every connection.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby

from msgspec.structs import replace

from chaosd.measure.shutdown.stop_and_start import Sample

_MIN_HANGS = 3
"""So many requests in a row must hang at one pod. One may have met a garbage collection."""
_BACKLOG_FACTOR = 2.0
"""A queue may take so many times longer to drain than it took to build up."""
_MIN_BACKLOG_SECONDS = 10.0


def mark_overload(
    controls: Mapping[str, Sequence[Sample]], sent: float, recovered_at: float | None
) -> list[Sample]:
    """Mark the controls that hung because of the kill, and return those of all pods.

    ``controls`` are by pod. The kill was ``sent`` then, and the workload had all its pods again at
    ``recovered_at``. A hang that long outlasts that has another cause, such as a dependency.
    """
    every = [tried for of_pod in controls.values() for tried in of_pod]
    last_hang = max((tried.at for tried in every if tried.has_hung), default=None)
    if last_hang is None:
        return every
    if recovered_at is not None:
        backlog = max(_MIN_BACKLOG_SECONDS, _BACKLOG_FACTOR * (recovered_at - sent))
        if last_hang > recovered_at + backlog:
            return every
    return [tried for of_pod in controls.values() for tried in _mark_pod(of_pod, sent)]


def as_sibling(tried: Sample) -> Sample:
    """Keep another workload's timeout from taking back this one's pass. It is still a failure."""
    return replace(tried, is_timeout=False)


def _mark_pod(controls: Iterable[Sample], sent: float) -> list[Sample]:
    in_order = sorted(controls, key=lambda tried: tried.at)
    first_failure = next((tried for tried in in_order if tried.error), None)
    has_served = bool(in_order) and in_order[0].is_served
    if first_failure is None or first_failure.at < sent or not has_served:
        return in_order
    runs = (list(run) for hung, run in groupby(in_order, lambda tried: tried.has_hung) if hung)
    if all(len(run) < _MIN_HANGS for run in runs):
        return in_order
    return [replace(tried, is_overloaded=tried.has_hung) for tried in in_order]
