"""Request the owner's path from a pod that is cut off, without causing the hang that is looked for.

A server keeps working on a request that its client has given up. So there is one request at a
time, at most one a second, and none is given up before the cut is over.
"""

import math
from http import HTTPStatus
from threading import Event

from chaosd.api_client.clock import ServerClock
from chaosd.k8s.owner_values import is_path
from chaosd.ledger.shown import CheckCause, Method
from chaosd.measure.client.dial import dial
from chaosd.measure.cut.check import HANG_SECONDS, Try
from chaosd.measure.service.check import CLIENT_ERRORS
from chaosd.measure.service.containers import HTTP2_ONLY, TLS, ServingPod
from chaosd.measure.service.routes import Request, Route
from chaosd.measure.service.serving import Serving
from chaosd.measure.why import Why, blame_path

_EVERY_SECONDS = 1.0
_POLL_SECONDS = 0.1
_PERMIT_SECONDS = 4.0


def choose_request(path: str, pod: ServingPod, serving: Serving) -> Route:
    """Choose the port of the Service check or, without a Service, the pod's first for HTTP."""
    if not is_path(path):
        return Route.unused(blame_path("must be a short path in ASCII, such as /orders"))
    if serving.bad_choice:
        return Route.unused(Why(serving.bad_choice, CheckCause.UNSUITABLE_SERVICE))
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
    """Whether no path could be requested, whichever its owner named."""
    if serving.service:
        return serving.lacks_http
    return choose_request("/", pod, serving).cause is CheckCause.OWNERS_PATH


class PathRequests:
    """The requests of one cut of ``hold`` seconds. :meth:`run` needs a thread of its own."""

    def __init__(self, route: Route, clock: ServerClock, hold: float) -> None:
        self._route = route
        self._clock = clock
        self._hold = hold
        self._stopped = Event()
        self._permitted_until = -math.inf
        self.cut_ends = math.inf
        """When the cut ends or has ended, on the boot clock."""
        self.tries: tuple[Try, ...] = ()
        self.was_answered = False
        self.was_limited = False
        """Whether a request got a 429, and so is missing from ``tries``."""

    def permit(self, read_at: float) -> None:
        """Allow requests for a moment, since the pod still had its address and its consent."""
        self._permitted_until = read_at + _PERMIT_SECONDS

    def stop(self) -> None:
        """Send nothing more."""
        self._stopped.set()

    def run(self) -> None:
        """Send requests until it is stopped."""
        next_at = -math.inf
        while not self._stopped.wait(self._clock.real(_POLL_SECONDS)):
            if next_at <= (now := self._clock.boot()) < self._permitted_until:
                next_at = now + _EVERY_SECONDS
                self._request(now)

    def _request(self, sent: float) -> None:
        route = self._route
        timeout = math.ceil(min(max(self.cut_ends - sent, 0), self._hold) + HANG_SECONDS)
        answer = dial(sent, route.address, route.port, route.request, self._clock.real(timeout))
        self.was_answered |= bool(answer and answer.status)
        if answer is None or answer.status == HTTPStatus.TOO_MANY_REQUESTS:
            self.was_limited |= answer is not None
            return  # chaosd's own doing
        is_success = answer.status is not None and 200 <= answer.status < 300
        error = None if is_success else answer.error or f"status {answer.status}"
        if answer.status in CLIENT_ERRORS and not self.tries:
            self.stop()  # the baseline has failed, and a server may report each such request
        self.tries = (*self.tries, Try(sent, self._clock.boot(), error))

    def baseline_problem(self, reserved: float) -> Why | None:
        """Say why the requests before a cut make later ones meaningless; None if they are good."""
        baseline = [tried for tried in self.tries if tried.ended <= reserved]
        if error := next((tried.error for tried in baseline if tried.error), None):
            return blame_path(f"failed before the cut, too ({error})")
        return None if baseline else blame_path("had not answered when the cut was due")
