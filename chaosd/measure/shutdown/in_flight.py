"""The verdict on requests in flight: does a pod that stops finish them, and warn its channels?

:mod:`chaosd.measure.shutdown.slow_path` and :mod:`chaosd.measure.shutdown.goaway` take the samples.
Nothing here waits or does I/O. All times are on the boot clock.
"""

import math
from collections.abc import Sequence

from msgspec import Struct

from chaosd.evidence.codes import CLOSES_WITHOUT_GOAWAY, CUTS_REQUESTS
from chaosd.k8s.owner_keys import SLOW_PATH
from chaosd.ledger.shown import Shown, Weakness

MAX_TRIAL_SECONDS = 10.0
"""How long a slow path may take. The kill waits for its trial."""
_MIN_TRIAL_SECONDS = 1.0
_TIME_TO_EXIT = 3.0
"""So many seconds before the end of the grace period, chaosd has let go of the pod. Else it could
be the reason why the pod is killed."""
_FINISH_REQUESTS = (
    "On SIGTERM, stop listening, finish the requests in flight, and only then exit. A preStop sleep"
    " is not enough, because callers on open connections keep sending. Node.js: server.close(),"
    " answer with Connection: close, and under npm start, use exec node. Go: wait until"
    " Server.Shutdown returns. nginx: stop it with SIGQUIT. PHP-FPM: SIGQUIT and"
    " process_control_timeout. gunicorn and uvicorn: a graceful timeout that is longer than the"
    " slowest request."
)
_SEND_GOAWAY = (
    "On SIGTERM, stop the gRPC server gracefully, and exit when its calls have ended. Go:"
    " GracefulStop(). Python: stop(grace).wait(), with a grace that is longer than the slowest"
    " call. Node.js: tryShutdown(). Java: shutdown() and awaitTermination()."
)


class Stop(Struct, frozen=True):
    """How a container is stopped: SIGTERM after ``sleep`` seconds, SIGKILL after ``grace``.

    ``sleep`` is 0 if its preStop hook does something else. ``sent`` is when the kill was sent.
    """

    grace: float
    sleep: float = 0.0
    sent: float = math.inf

    @property
    def sigterm(self) -> float:
        """The earliest time at which it gets SIGTERM."""
        return self.sent + self.sleep

    @property
    def let_go(self) -> float:
        """By when chaosd must hold no request or connection."""
        return self.sent + self.grace - _TIME_TO_EXIT


class SlowRequest(Struct, frozen=True):
    """One request for the slow path. ``ended`` is inf while it is in flight.

    ``status`` is that of a complete answer. ``is_cut``: the pod closed the connection before that.
    ``is_accepted``: while it was in flight, the pod answered a later request as usual.
    """

    sent: float
    ended: float = math.inf
    status: int | None = None
    is_cut: bool = False
    is_accepted: bool = False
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
    if seconds + _TIME_TO_EXIT > (left := max(stop.grace - stop.sleep, 0)):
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
    last_success = max((each.sent for each in requests if each.has_succeeded), default=-math.inf)
    # A request that crosses the start of a shutdown may be dropped by any server.
    accepted = [request for request in requests if request.is_accepted]
    for request in accepted:
        has_failed = request.is_cut or (stopping is not None and (request.status or 0) >= 500)
        # If it served as before afterwards, the failure had another cause.
        if has_failed and request.ended >= max(stop.sigterm, last_success):
            seen = (
                f"a request in flight failed {request.ended - stop.sent:.1f} s after its pod was"
                f" told to stop ({request.failure}), so slow requests can fail at each deploy"
            )
            return Shown((Weakness(CUTS_REQUESTS, seen, _FINISH_REQUESTS),))
    if stopping is None or stopping < stop.sent:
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

    ``end`` is that of the last connection. ``why`` says why there may be none.
    """
    if end is None or end.at < stop.sent:
        why = why or "no connection was open when the pod stopped"
        return Shown(unknown={CLOSES_WITHOUT_GOAWAY: why})
    after = f"{end.at - stop.sent:.1f} s after it was told to stop"
    if end.goaway is None:
        seen = (
            f"a pod closed a gRPC connection without GOAWAY {after}, so calls on open channels can"
            " fail at each deploy"
        )
        return Shown((Weakness(CLOSES_WITHOUT_GOAWAY, seen, _SEND_GOAWAY),))
    if end.goaway:
        why = f"its GOAWAY had the error code {end.goaway}, which may not be a graceful stop"
        return Shown(unknown={CLOSES_WITHOUT_GOAWAY: why})
    return Shown(passed={CLOSES_WITHOUT_GOAWAY: f"it sent GOAWAY {after}"})
