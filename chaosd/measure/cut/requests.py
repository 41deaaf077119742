"""Sends test requests straight to a pod while chaosd cuts it off from one of its dependencies.

They ask for the path that the workload's owner named in ``chaosd.io/check-path``, and show whether
the pod hangs or fails during the cut, and when it works again. The cut's sampler picks the port
with :func:`choose_request`, runs :class:`PathRequests` on a thread, and has its ``tries`` judged.

chaosd must not cause the hang that it looks for. A server keeps working on a request that its
client has given up, so such requests would use up its workers. So there is one request at a time,
at most one a second, and none is given up before the cut is over.
"""

import math
from http import HTTPStatus
from threading import Event

from chaosd.api_client.clock import ServerClock
from chaosd.k8s.owner_values import is_path
from chaosd.ledger.shown import CheckCause, Method
from chaosd.measure.client.dial import dial
from chaosd.measure.cut.recovery import HANG_SECONDS, Try
from chaosd.measure.service.containers import HTTP2_ONLY, TLS, ServingPod
from chaosd.measure.service.kept_serving import CLIENT_ERRORS
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import Sample
from chaosd.measure.why import Why, blame_path

_EVERY_SECONDS = 1.0
_POLL_SECONDS = 0.1
_PERMIT_SECONDS = 4.0
"""For how long a good read of the pod allows requests. Later, its IP may be another pod's."""


def choose_request(path: str, pod: ServingPod, serving: Serving) -> Route:
    """Return how to request ``path`` from a pod, or a route that says why that can't be done.

    The port is the one behind the pod's Service or, without a Service, the pod's first for
    HTTP/1.1.
    """
    if not is_path(path):
        return Route.unused(blame_path("must be a short path in ASCII, such as /orders"))
    # The owner has named a Service or port that can't be used.
    if serving.why_bad_choice:
        return Route.unused(Why(serving.why_bad_choice, CheckCause.UNSUITABLE_SERVICE))
    ports = [(serving.port, serving.protocol)]
    if not serving.service:
        ports = [port for container in pod.own_containers for port in container.protocols().items()]
    host = f"{serving.service}.{pod.namespace}.svc" if serving.service else "localhost"
    for port, protocol in ports:
        if port and protocol not in HTTP2_ONLY:
            request = Request(path, host, protocol in TLS, strict=True)
            return Route(Method.PATH, address=pod.status.pod_ip, port=port, request=request)
    return Route.unused(blame_path("needs a port that speaks HTTP/1.1"))


def lacks_http(pod: ServingPod, serving: Serving) -> bool:
    """Whether the pod has no port for HTTP/1.1, so that naming a path wouldn't help its owner."""
    if serving.service:
        return serving.lacks_http
    # "/" is a valid path, so only a missing port can be the cause.
    return choose_request("/", pod, serving).cause is CheckCause.OWNERS_PATH


class PathRequests:
    """The requests of one cut that is planned for ``hold`` seconds.

    :meth:`run` needs a thread of its own. Times are seconds on the boot clock.
    """

    def __init__(self, route: Route, clock: ServerClock, hold: float) -> None:
        self._route = route
        self._clock = clock
        self._hold = hold
        self._stopped = Event()
        self._permitted_until = -math.inf
        self.answers: tuple[Sample, ...] = ()
        """What the ``tries`` got. Replace the tuple; another thread reads it."""
        self.cut_ends = math.inf
        """When the cut ends or has ended, on the boot clock."""
        self.tries: tuple[Try, ...] = ()
        self.was_answered = False
        """Whether any request got an HTTP response, so that the pod can be reached."""
        self.was_limited = False
        """Whether a request got a 429, and so is missing from ``tries``."""

    def permit(self, read_at: float) -> None:
        """Allow requests for a moment: at ``read_at``, the pod still had its IP and consent."""
        self._permitted_until = read_at + _PERMIT_SECONDS

    def stop(self) -> None:
        """Send nothing more."""
        self._stopped.set()

    def run(self) -> None:
        """Send a request each second while that is permitted, until :meth:`stop` is called."""
        next_at = -math.inf
        while not self._stopped.wait(self._clock.real(_POLL_SECONDS)):
            now = self._clock.boot()
            if next_at <= now < self._permitted_until:
                next_at = now + _EVERY_SECONDS
                self._request(now)

    def _request(self, sent: float) -> None:
        """Send one request, wait for it, and add it to ``tries``. Only a 2xx is a success."""
        route = self._route
        # Wait for the rest of the cut, and then for long enough to count as a hang.
        timeout = math.ceil(min(max(self.cut_ends - sent, 0), self._hold) + HANG_SECONDS)
        answer = dial(sent, route.address, route.port, route.request, self._clock.real(timeout))
        self.was_answered |= bool(answer and answer.status)
        # Neither chaosd's own lack of resources nor a rate limit is the pod's failure.
        if answer is None:
            return
        if answer.status == HTTPStatus.TOO_MANY_REQUESTS:
            self.was_limited = True
            return
        self.answers = (*self.answers, answer)
        is_success = answer.status is not None and 200 <= answer.status < 300
        error = None if is_success else answer.error or f"status {answer.status}"
        # After a first answer of 4xx nothing can be shown, and a server may report each request.
        if answer.status in CLIENT_ERRORS and not self.tries:
            self.stop()
        self.tries = (*self.tries, Try(sent, self._clock.boot(), error))

    def baseline_problem(self, reserved_at: float) -> Why | None:
        """Say why the requests before the kill make later ones meaningless, if they do."""
        baseline = [tried for tried in self.tries if tried.ended <= reserved_at]
        for tried in baseline:
            if tried.error:
                return blame_path(f"failed before the cut, too ({tried.error})")
        return None if baseline else blame_path("had not answered when the cut was due")
