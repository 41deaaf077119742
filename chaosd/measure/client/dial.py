"""Sends chaosd's test traffic during a kill, and decides which answers are failures.

A *try* is one new connection, with at most one request: a GET or gRPC's health call. :func:`dial`
makes one, and returns a ``Sample``. A :class:`Dialer` keeps trying a Service from before the kill
until it is stopped, and collects the samples from which the Service check decides whether the
workload kept serving.

What fails a request depends on the ``Request``. If it is ``strict``, the workload's owner has named
its path, and a 4xx or 5xx other than 429 is a failure. Otherwise it is a health check, and any
answer of the application will do. If it ``is_proxied``, the errors of the proxy in front of the
application are failures too.
"""

import errno
import re
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from functools import partial
from http import HTTPStatus
from queue import SimpleQueue
from threading import Condition, Event

from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.evidence.noise_rule import MIN_STRETCH
from chaosd.http import Deadline, describe_os_error
from chaosd.ledger.shown import Method
from chaosd.measure.client.channel import Channel, GoAway, call_health
from chaosd.measure.client.first_request import settle_route
from chaosd.measure.client.http1 import NO_ANSWER, ClosedEarly, HttpConnection
from chaosd.measure.client.proxy_errors import (
    GATEWAY_ERRORS,
    GRPC_OF_APPLICATION,
    GRPC_OF_PROXY,
    has_envoy_mark,
    is_proxy_error,
    is_unrouted_call,
)
from chaosd.measure.client.wire import SYSTEM_SOCKETS, BadAnswer, Silence, Sockets
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import Sample

type StartThread = Callable[[Callable[[], None]], object]
"""Runs something on a thread of its own."""

SECONDS_BETWEEN_TRIES = 0.1
"""Seconds between two tries."""
TRY_TIMEOUT = 2.0
"""Real seconds for one try of a Service, from its connection to its answer."""
_MIN_SILENCE = 0.75
"""The share of a timeout that must be the peer's silence. A lost SYN alone costs a second."""
_RESET_WITHIN = 0.05  # real seconds: a proxy accepts first, and resets if its pod refuses
_TRIES_PER_REQUEST = 5
"""Only every fifth try requests a probe's path, whose handler often queries a database. Control
tries are as rare. Behind a proxy every try is a request, since connections show nothing."""
# With which of those five tries an untouched pod is tried, and with which another workload's pod.
_CONTROL_STEP = 2
_SIBLING_STEP = 4
_TRIES_PER_FREEZE_REQUEST = 2
"""In a freeze only requests show anything, so they are more frequent."""
_REDIRECTS = (301, 302, 303, 307, 308)
_LOCATION_PATH = re.compile(rb"\nlocation:[ \t]*(?:https?://[^/?#\s]*)?(\S*)", re.IGNORECASE)
LOCAL_ERRNOS = frozenset(
    {errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM, errno.EADDRNOTAVAIL}
)
"""The errors that mean that this process is out of files, memory or ports."""


def dial(
    at: float,
    address: str,
    port: int,
    request: Request | None,
    timeout: float,
    linger: float = 0.0,
    *,
    sockets: Sockets = SYSTEM_SOCKETS,
) -> Sample | None:
    """Make one try: open a connection, and send the request if there is one.

    ``at`` is the time that the sample gets. Without a request, it waits ``linger`` seconds for a
    reset. Returns None if the try says nothing about the other side: this process is out of
    resources, or a gRPC server asked its callers to go elsewhere.
    """
    deadline = Deadline(timeout)
    try:
        if request is not None and request.grpc:
            channel, status = call_health(address, port, request.host, deadline, sockets)
            channel.close()
            return judge_call(at, status, channel, request)
        if request is not None:
            tls_host = request.host if request.tls else None
            with closing(HttpConnection(address, port, deadline, tls_host, sockets)) as http:
                return _get(at, http, request, deadline)
        with sockets.connect(address, port, timeout) as connection:
            if linger:
                connection.settimeout(linger)
                with suppress(TimeoutError):
                    connection.recv(1024)
    except GoAway as goaway:  # after a graceful one, a client would call another pod
        return Sample(at, f"GOAWAY with error code {goaway.code}") if goaway.code else None
    except OSError as error:
        return judge_error(at, error, timeout)
    return Sample(at)


def judge_error(at: float, error: OSError, timeout: float) -> Sample | None:
    """Describe a try that got no response; None if this process was out of resources."""
    if isinstance(error, TimeoutError):
        # It is a hang only if the peer accepted quickly and then was silent. Any other timeout may
        # be the network's, or a pause of this process.
        has_hung = isinstance(error, Silence) and error.seconds >= _MIN_SILENCE * timeout
        return Sample(at, f"no answer within {timeout:g} s", has_hung=has_hung, is_timeout=True)
    if error.errno in LOCAL_ERRNOS:
        return None
    refused = isinstance(error, ConnectionRefusedError)
    return Sample(at, describe_os_error(error).lower(), is_refused=refused)


def judge_answer(at: float, status: int, head: bytes, body: bytes, request: Request) -> Sample:
    """Turn an HTTP response into a sample, which has an ``error`` if it is a failure.

    ``head`` is the status line with the headers, and ``body`` the first bytes of the body.
    """
    has_mark = has_envoy_mark(head)
    is_from_proxy = (
        is_proxy_error(status, body, is_proxied=request.is_proxied)
        or (request.is_proxied and status in GATEWAY_ERRORS)
        # Envoy marks what it passes on. If earlier answers had that mark, this 503 is its own.
        or (request.expects_mark and not has_mark and status == HTTPStatus.SERVICE_UNAVAILABLE)
    )
    # A proxy without its routes or rules answers 404 or 403. Only a rate limit is chaosd's doing.
    has_failed = request.strict and status >= 400 and status != HTTPStatus.TOO_MANY_REQUESTS
    error = f"status {status}" if has_failed or (request.is_proxied and is_from_proxy) else ""
    # Notice a redirect from /path to /path/. Only the path is compared, since a server behind a
    # proxy rarely knows its scheme and host. chaosd never follows those.
    location = _LOCATION_PATH.search(head) if status in _REDIRECTS else None
    wants_slash = location is not None and location[1] == request.with_slash().path.encode()
    return Sample(
        at, error, status, is_from_proxy=is_from_proxy, has_mark=has_mark, wants_slash=wants_slash
    )


def judge_call(at: float, status: int, channel: Channel, request: Request) -> Sample:
    """Turn the last gRPC health call on a channel into a sample. ``status`` is its HTTP status.

    gRPC sends its errors with status 200, so the sample may get an HTTP status that stands for one.
    """
    # Envoy has no route for the call, so it never reached the application.
    if request.is_proxied and is_unrouted_call(channel.headers):
        return Sample(at, status=HTTPStatus.NOT_FOUND.value)
    grpc_status = channel.grpc_status
    if not request.is_proxied and grpc_status in GRPC_OF_PROXY:
        # An unknown proxy may have sent it. Like a 503, it accuses nobody, but is no success.
        return Sample(at, status=HTTPStatus.SERVICE_UNAVAILABLE.value, grpc_status=grpc_status)
    # The application has answered, even if only that it has no health service.
    if not request.is_proxied or grpc_status in GRPC_OF_APPLICATION:
        return Sample(at, status=status)
    if grpc_status in GRPC_OF_PROXY:
        return Sample(at, f"gRPC status {grpc_status}", status, is_from_proxy=True)
    if status in (*GATEWAY_ERRORS, HTTPStatus.SERVICE_UNAVAILABLE):  # UNAVAILABLE to a client
        return Sample(at, f"status {status}", status, is_from_proxy=True)
    # Any other gRPC status may be a proxy's denial, which is neither a failure nor a success.
    is_denied = status == HTTPStatus.OK and grpc_status is not None
    return Sample(at, status=HTTPStatus.FORBIDDEN.value if is_denied else status)


def _get(at: float, connection: HttpConnection, request: Request, deadline: Deadline) -> Sample:
    """Send a GET, and judge its answer. Raises OSError."""
    try:
        status = connection.get(request.host, request.path, deadline, proto=request.headers.proto)
    except BadAnswer, ClosedEarly:
        return Sample(at, NO_ANSWER)
    body = connection.discard_rest(deadline)
    return judge_answer(at, status, connection.head_so_far, body, request)


class Dialer:
    """Tries a Service ten times a second, and keeps the samples. :meth:`run` needs its own thread.

    ``route`` says where and what to send. Now and then, it also tries a pod that the kill leaves
    alone, at ``pod_port``. If such a *control* fails too, the network may be at fault.

    No try waits for another, so that one that hangs can't hide later failures. But threads are
    reused: on a busy node, starting one blocks until the kernel runs it. Times are on the boot
    clock. ``is_permitted`` is asked right before each try. ``send`` replaces the tries of the
    Service, and gets the time.
    """

    def __init__(
        self,
        route: Route,
        pod_port: int,
        clock: ServerClock,
        start: StartThread,
        is_permitted: Callable[[], bool] = lambda: True,
        *,
        send: Callable[[float], Sample | None] | None = None,
        sockets: Sockets = SYSTEM_SOCKETS,
        controls_only_connect: bool = False,
    ) -> None:
        self.controls: Mapping[str, str] = {}
        """The addresses of untouched pods, by UID. Replace the mapping; never mutate it."""
        self.victim: str | None = None
        """The address of the pod whose application is hit behind its proxy. It gets the request
        too, until it clearly fails, which proves that the request reaches the application."""
        self._victim_tries: list[Sample] = []
        self._has_victim_failed = False
        self.siblings: Mapping[str, str] = {}
        """Like ``controls``, for other workloads behind the Service. They have their own turns."""
        self.first_failure: Sample | None = None
        """Of the tries of the Service that have failed, the one that began first."""
        self.trial: Sample | None = None
        """The request that settled the route behind a proxy. It is not among the tries."""
        self.timeout = TRY_TIMEOUT
        """Real seconds for each try that begins from now on."""
        self._durations: dict[float, float] = {}
        self._route = route
        self._pod_port = pod_port
        self._clock = clock
        self._start = start
        self._is_permitted = is_permitted
        self._send = send
        self._controls_only_connect = controls_only_connect
        self._sockets = sockets
        self._stopped = Event()
        self._changed = Condition()
        self._in_flight = 0
        self._threads = 0
        self._waiting: SimpleQueue[Callable[[], None] | None] = SimpleQueue()  # None ends a thread
        # Each sample has the UID of its control pod, or None if it is of the Service.
        self._tries: list[tuple[str | None, Sample]] = []

    @property
    def route(self) -> Route:
        """The route, with what the answers so far have shown about its proxy."""
        return self._route

    def reroute(self, route: Route) -> None:
        """Go on with a route that sends less, or stop if it sends nothing."""
        with self._changed:
            self._route = route
        if route.method is Method.ENDPOINTS:
            self.stop()

    def run(self) -> None:
        """Keep beginning tries until :meth:`stop` is called."""
        try:
            self._settle_route()
            self._keep_trying()
        finally:
            for _ in range(self._threads):
                self._waiting.put(None)

    def _dial(
        self, at: float, address: str, port: int, request: Request | None, linger: float = 0.0
    ) -> Sample | None:
        return dial(at, address, port, request, self.timeout, linger, sockets=self._sockets)

    def _settle_route(self) -> None:
        """If the route's request is a guess, try it once, and fall back if a proxy rejects it."""
        route = self._route

        def send(request: Request) -> Sample | None:
            if not (self.is_running and self._is_permitted()):
                return None
            self.trial = self._dial(self._clock.boot(), route.address, route.port, request)
            return self.trial

        while (settled := settle_route(route, send)) is None:
            if self._stopped.wait(self._clock.real(SECONDS_BETWEEN_TRIES)):
                return
        self._route = settled
        # The fallback only reads the Service's endpoints, so there is nothing to send.
        if route.fallback and settled.method is Method.ENDPOINTS:
            self.stop()

    def _keep_trying(self) -> None:
        """Begin the tries that are due in each round: of the Service, a control and the victim."""
        number = 0
        while not self._stopped.is_set():
            route = self._route
            if self._send is None and not route.address:  # it has just been rerouted
                return
            turn, step = divmod(number, _TRIES_PER_REQUEST)
            if not route.only_requests:
                request = route.request if route.is_all_requests or step == 0 else None
                self._begin(None, route.address, route.port, request)
            elif number % _TRIES_PER_FREEZE_REQUEST == 0:
                self._begin(None, route.address, route.port, route.request)
            # In two of five rounds, one untouched pod is tried too. The pods take turns.
            pods = {_CONTROL_STEP: self.controls, _SIBLING_STEP: self.siblings}.get(step, {})
            if controls := sorted(pods.items()):
                uid, address = controls[turn % len(controls)]
                request = None if self._controls_only_connect else route.request
                self._begin(uid, address, self._pod_port, request)
            # A crash can be over within a second, so its victim is asked in each round.
            if self.victim and (step == 0 or not route.only_requests):
                self._submit(self._ask_victim)
            number += 1
            self._stopped.wait(self._clock.real(SECONDS_BETWEEN_TRIES))

    def _begin(self, control: str | None, address: str, port: int, request: Request | None) -> None:
        self._submit(partial(self._try, control, address, port, request))

    def _submit(self, try_once: Callable[[], None]) -> None:
        """Hand a try to an idle thread, and start another thread if all are busy."""
        with self._changed:
            self._in_flight += 1
            are_all_busy = self._in_flight > self._threads
        if are_all_busy:
            try:
                self._start(self._work)
            except RuntimeError:  # no more threads: the gap in the tries keeps it from passing
                self._end(None, None)
                return
            with self._changed:
                self._threads += 1
        self._waiting.put(try_once)

    def _work(self) -> None:
        """Run the waiting tries, one after the other, on one of the reused threads."""
        try:
            while try_once := self._waiting.get():
                try_once()
        finally:  # after an unexpected error, another thread takes its place
            with self._changed:
                self._threads -= 1

    def _try(self, control: str | None, address: str, port: int, request: Request | None) -> None:
        """Try the Service, or the pod with the UID ``control``, and record the sample."""
        tried = None
        try:
            if not self._is_permitted():
                return
            if self._send and control is None:
                tried = self._send(self._clock.boot())
            else:
                if request and control is not None:
                    request = request.to_pod(address)
                began = time.monotonic()
                tried = self._dial(self._clock.boot(), address, port, request, linger=_RESET_WITHIN)
                if tried and tried.is_served and control is None:
                    with self._changed:
                        self._durations[tried.at] = time.monotonic() - began
                tried = tried and replace(tried, is_request=request is not None)
        finally:
            self._end(control, tried)

    def _ask_victim(self) -> None:
        """Send the request to the victim's proxy, unless the victim has clearly failed already."""
        try:
            address, route = self.victim, self._route
            if not (address and route.request and route.is_aimed_at_application):
                return
            if self._has_victim_failed or not self._is_permitted():
                return
            if tried := self._dial(0.0, address, self._pod_port, route.request):
                with self._changed:
                    # Timed by its end: a proxy may hold a request until the application is back.
                    self._victim_tries.append(replace(tried, at=self._clock.boot()))
                    # A healthy application fails some requests too. Of that kind, it takes several
                    # in a row.
                    is_noise = route.request.strict and tried.may_be_noise
                    is_run = all(last.error for last in self._victim_tries[-MIN_STRETCH:])
                    self._has_victim_failed |= is_run or (bool(tried.error) and not is_noise)
        finally:
            self._end(None, None)

    def _end(self, control: str | None, tried: Sample | None) -> None:
        """Count a try as finished, and record its sample if it has one."""
        with self._changed:
            self._in_flight -= 1
            self._changed.notify_all()  # waiters wake up only once the lock is released
            if tried is None:
                return
            self._tries.append((control, tried))
            if control is not None:
                return
            # Envoy marks the answers that it passes on. From here on, an unmarked 503 is its own.
            request = self._route.request
            if tried.has_mark and request and request.is_proxied and not request.expects_mark:
                self._route = replace(self._route, request=replace(request, expects_mark=True))
            if tried.error and (self.first_failure is None or tried.at < self.first_failure.at):
                self.first_failure = tried

    @property
    def is_running(self) -> bool:
        """Whether new tries still begin."""
        return not self._stopped.is_set()

    def stop(self) -> None:
        """Begin no more tries."""
        self._stopped.set()

    def join(self) -> None:
        """Wait for the tries under way."""
        with self._changed:
            self._changed.wait_for(lambda: not self._in_flight, 2 * self.timeout)

    def tries(self) -> list[Sample]:
        """List the finished tries of the Service, in the order in which they began."""
        with self._changed:
            ended = [tried for control, tried in self._tries if control is None]
        return sorted(ended, key=lambda tried: tried.at)

    def durations(self) -> dict[float, float]:
        """Return the real seconds that the Service's served requests took, by when they began."""
        with self._changed:
            return dict(self._durations)

    def control_tries(self) -> list[tuple[str, Sample]]:
        """List the finished control tries, with the UIDs of their pods."""
        with self._changed:
            return [(control, tried) for control, tried in self._tries if control is not None]

    def victim_tries(self) -> list[Sample]:
        """List the finished tries of the victim, each with the time at which it ended."""
        with self._changed:
            return list(self._victim_tries)
