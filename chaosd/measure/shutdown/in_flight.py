"""Judges what an evicted pod did to the clients that were connected to it. Pure.

There are two questions, each with a weakness:

- ``cutsRequests``: did the pod finish its requests in flight? chaosd keeps requests for the *slow
  path* open, which the owner names in an annotation. One *trial* before the kill shows whether that
  path is fit for this (:mod:`chaosd.measure.shutdown.slow_path`).
- ``closesWithoutGoaway``: did it warn a gRPC client with GOAWAY before it closed the connection
  (:mod:`chaosd.measure.shutdown.goaway`)?

Those modules take the samples, and call this one. Each answer is a ``Shown``, in which the weakness
is found, ruled out (``passed``) or ``unknown``. Times are on the boot clock, in seconds.
"""

import math
from collections.abc import Sequence

from msgspec import Struct

from chaosd.evidence.weakness_table import CLOSES_WITHOUT_GOAWAY, CUTS_REQUESTS
from chaosd.evidence.wording.findings import open_connections as wording
from chaosd.k8s.owner_keys import SLOW_PATH
from chaosd.ledger.shown import Shown

MAX_TRIAL_SECONDS = 10.0
"""How long a slow path may take. The kill waits for its trial."""
_MIN_TRIAL_SECONDS = 1.0
_TIME_TO_EXIT = 3.0
"""So many seconds before the end of the grace period, chaosd has let go of the pod. Else it could
be the reason why the pod is killed."""


class Stop(Struct, frozen=True):
    """The schedule by which the kubelet stops a container after an eviction."""

    grace_seconds: float
    """From the eviction to SIGKILL."""
    sleep_seconds: float = 0.0
    """From the eviction to SIGTERM: its preStop sleep. 0 if its hook does something else."""
    sent_at: float = math.inf
    """When the eviction was sent; inf until then."""

    @property
    def sigterm_at(self) -> float:
        """The earliest time at which the container gets SIGTERM."""
        return self.sent_at + self.sleep_seconds

    @property
    def let_go_at(self) -> float:
        """By when chaosd must hold no request or connection."""
        return self.sent_at + self.grace_seconds - _TIME_TO_EXIT


class SlowRequest(Struct, frozen=True):
    """One request for the slow path."""

    sent: float
    ended: float = math.inf
    """inf while the request is in flight."""
    status: int | None = None
    """The status of its answer, if that was complete."""
    is_cut: bool = False
    """Whether the pod closed the connection before the answer was complete."""
    is_accepted: bool = False
    """Whether the pod answered a later request as usual while this one was in flight."""
    error: str | None = None

    @property
    def has_succeeded(self) -> bool:
        return self.status is not None and 200 <= self.status < 300

    @property
    def failure(self) -> str:
        return self.error or f"status {self.status}"


def why_unfit(trial: SlowRequest, stop: Stop) -> str | None:
    """Say why the slow path can't be used, given its trial; None if it can."""
    seconds = trial.ended - trial.sent
    path = f"the path in {SLOW_PATH}"
    if not trial.has_succeeded:
        return f"{path} failed before the kill ({trial.failure})"
    if seconds <= _MIN_TRIAL_SECONDS:
        return f"{path} took {seconds:.1f} s, and must take over a second"
    left = max(stop.grace_seconds - stop.sleep_seconds, 0)
    if seconds + _TIME_TO_EXIT > left:
        return (
            f"{path} took {seconds:.1f} s, and must end {_TIME_TO_EXIT:g} s before the {left:g} s"
            " that the pod has after SIGTERM"
        )
    return None


def evaluate_requests(
    requests: Sequence[SlowRequest], stop: Stop, stopping: float | None, why: str | None = None
) -> Shown:
    """Decide whether the pod finished its requests in flight.

    ``stopping`` is when it was seen to refuse or close connections: the kubelet doesn't say when it
    sends SIGTERM. ``why`` says why chaosd gave up, if it did.
    """
    last_success = max((slow.sent for slow in requests if slow.has_succeeded), default=-math.inf)
    # A request that crosses the start of a shutdown may be dropped by any server.
    accepted = [request for request in requests if request.is_accepted]
    for request in accepted:
        # A 5xx counts only if the pod was seen to stop.
        has_failed = request.is_cut or (stopping is not None and (request.status or 0) >= 500)
        # If it served as before afterwards, the failure had another cause.
        if has_failed and request.ended >= max(stop.sigterm_at, last_success):
            seconds = request.ended - stop.sent_at
            return Shown((wording.describe_cut_request(seconds, request.failure),))
    # A pass needs a request that was in flight when the pod began to stop, and then succeeded.
    if stopping is None or stopping < stop.sent_at:
        why = why or "the pod was not seen starting to shut down while a slow request was in flight"
        return Shown(unknown={CUTS_REQUESTS: why})
    held = [request for request in accepted if request.ended > stopping]
    if not held or not all(request.has_succeeded for request in held):
        why = "no slow request was both in flight when the pod began to stop, and seen to its end"
        return Shown(unknown={CUTS_REQUESTS: why})
    seconds = max(request.ended for request in held) - stopping
    seen = f"it finished a request in flight {seconds:.1f} s after it began to stop"
    return Shown(passed={CUTS_REQUESTS: seen})


class ChannelEnd(Struct, frozen=True):
    """When the pod ended a gRPC connection, and the error code of its GOAWAY if it sent one."""

    at: float
    goaway: int | None = None


def evaluate_channel(end: ChannelEnd | None, stop: Stop, why: str | None = None) -> Shown:
    """Decide whether the pod sent GOAWAY before it closed a connection.

    ``end`` is how the last connection ended. ``why`` says why there may be no such end.
    """
    if end is None or end.at < stop.sent_at:
        why = why or "no connection was open when the pod stopped"
        return Shown(unknown={CLOSES_WITHOUT_GOAWAY: why})
    seconds = end.at - stop.sent_at
    if end.goaway is None:
        return Shown((wording.describe_missing_goaway(seconds),))
    if end.goaway:
        why = f"its GOAWAY had the error code {end.goaway}, which may not be a graceful stop"
        return Shown(unknown={CLOSES_WITHOUT_GOAWAY: why})
    seen = f"it sent GOAWAY {seconds:.1f} s after it was told to stop"
    return Shown(passed={CLOSES_WITHOUT_GOAWAY: seen})
