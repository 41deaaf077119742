"""Call the victim as a caller with a connection pool does. All times are on the boot clock.

If the pod closes the connection, the caller reconnects only while the pod can still be routed to.
It hangs up before the grace period ends. If a request for the owner's path hangs, it dials again:
some do in a healthy service, and a real pool would have more connections.

Without a known proxy, the caller also hangs up this *kept connection* once the pod has closed its
port and still serves, so that it doesn't keep the application from exiting.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from typing import override

from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.http import Deadline
from chaosd.measure.client.dial import TIMEOUT, dial, judge_answer, judge_error
from chaosd.measure.client.http1 import HttpConnection
from chaosd.measure.client.wire import BadAnswer
from chaosd.measure.service.routes import Request
from chaosd.measure.shutdown.check import SPREAD, Sample
from chaosd.measure.shutdown.holder import Peer, VictimClient
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.proxied import Calls

DIRECT_CALLERS = 3
_BACKOFF_SHARE = 0.01  # the pause grows to this share of the time since the kill


class PooledCaller(VictimClient):
    """Sends one request after the other, on one connection for as long as the pod keeps it.

    ``request`` says what to send; None ends the calls. ``is_relayed``: the connection ends at
    chaosd's own mesh proxy, which outlives the victim. ``on_answer`` is told of each GET.
    """

    every = 0.2  # seconds between two requests

    def __init__(
        self,
        peer: Peer,
        stop: Stop,
        clock: ServerClock,
        request: Callable[[], Request | None],
        *,
        is_relayed: bool = False,
        on_answer: Callable[[Request, Sample], None] = lambda _request, _answer: None,
    ) -> None:
        super().__init__(peer, stop, clock)
        self.routed_until = math.inf
        """Until when a real caller's new connection can still reach the victim."""
        self.is_draining = False
        """Whether the victim may only be waiting for this connection to end, before it exits."""
        self._request = request
        self._on_answer = on_answer
        self._is_relayed = is_relayed
        self._connection: HttpConnection | None = None
        self._samples: list[Sample] = []
        self._ended: float | None = None
        self._is_pooled = True
        self._has_lost_track = False  # chaosd closed the last connection, and a caller might not
        self._redials = False

    @property
    def calls(self) -> Calls:
        """What was seen so far. Any thread may ask."""
        ended = math.inf if self._has_lost_track else self._ended
        return Calls(tuple(self._samples), ended, self._is_pooled)

    def run(self) -> None:
        """Call until no caller would be left on the victim, or this is closed."""
        try:
            while not self._closed.is_set() and (request := self._request()):
                if self._may_send:
                    self._call(request)
                now = self._clock.boot()
                if self._is_over(now):
                    self._ended = now
                    return
                pause = max(self.every, (now - self._stop.sent) * _BACKOFF_SHARE)
                self._closed.wait(self._clock.real(pause))
        finally:
            self._hang_up()

    @property
    def _is_unrouted(self) -> bool:
        return bool(self._samples) and self._samples[-1].at >= self.routed_until

    def _is_over(self, now: float, /) -> bool:
        if self._redials:
            return now >= self._stop.let_go
        if self.is_draining and any(sample.is_served for sample in self._samples[-1:]):
            return True
        if self._is_unrouted:
            return self._connection is None or self._is_relayed or now >= self._stop.let_go
        if self.routed_until == math.inf and now >= max(
            self._stop.let_go, self._stop.sent + SPREAD
        ):
            return True  # its Service lists it to the end
        return [sample.refused for sample in self._samples[-2:]] == [True, True]

    def _call(self, request: Request) -> None:
        at = self._clock.boot()
        sample = self._try_call(at, request) if request.grpc else self._try_get(at, request)
        has_hung = bool(sample and sample.has_hung)
        if self._redials and self._is_unrouted and not (has_hung or (sample and sample.status)):
            # The pod takes no new connections, so the hang is the last that is known of it.
            sample, self._has_lost_track = None, True
        self._redials = has_hung and request.strict and not self._is_relayed
        if sample:  # the kill may have come while a failure was under way
            self._samples.append(replace(sample, at=self._clock.boot()) if sample.error else sample)
            if not request.grpc:
                self._on_answer(request, sample)

    def _try_call(self, at: float, request: Request) -> Sample | None:
        self._is_pooled = False
        peer = self._peer
        return dial(at, peer.address, peer.port, request, TIMEOUT, sockets=peer.sockets)

    def _try_get(self, at: float, request: Request) -> Sample | None:
        is_reused = self._connection is not None
        try:
            sample: Sample | None = self._get(at, request)
        except OSError as error:
            sample = self._give_up_connection(at, error, is_reused=is_reused)
        return sample and replace(sample, is_reused=is_reused)

    def _give_up_connection(self, at: float, error: OSError, *, is_reused: bool) -> Sample | None:
        self._hang_up()
        self._has_lost_track = isinstance(error, TimeoutError | BadAnswer)
        if is_reused and not self._has_lost_track:
            return None  # any server may close an idle connection, and callers then retry
        return judge_error(at, error, TIMEOUT)

    def _get(self, at: float, request: Request) -> Sample:
        deadline = Deadline(TIMEOUT)
        if self._connection is None:
            tls_host = request.host if request.tls else None
            self._connection = HttpConnection(
                self._peer.address, self._peer.port, deadline, tls_host, self._peer.sockets
            )
        connection = self._connection
        status = connection.get(
            request.host, request.path, deadline, keep=True, proto=request.headers.proto
        )
        head = connection.read_head(deadline)
        body = None
        with suppress(BadAnswer, TimeoutError):  # a long body is no failure
            body = connection.read_to_end(deadline)
        self._has_lost_track = body is None
        if not connection.is_kept:
            self._hang_up()
        return judge_answer(at, status, head, body or b"", request)

    def _hang_up(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None


class DirectCaller(PooledCaller):
    """One of three callers of an application without a proxy.

    A request that happens to hang occupies its connection, and the pod may stop meanwhile. The
    other callers then still see how.
    """

    every = DIRECT_CALLERS * PooledCaller.every

    @property
    @override
    def calls(self) -> Calls:
        """Failures on new connections are left out: the other checks count those."""
        kept = [sample for sample in self._samples if sample.is_reused or not sample.error]
        has_hung = any(sample.is_timeout for sample in kept[-1:])
        return Calls(kept, math.inf if has_hung else self._ended)
