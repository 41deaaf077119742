"""Calls a pod while it is killed, as a real client with a connection pool does.

Such a client stays on its open connection even after the pod (the *victim*) has left its Service,
so it can meet errors that new connections never see. A :class:`PooledCaller` runs on a thread from
before the kill, and sends five requests a second on this *kept connection*. It only collects the
answers, as ``Calls``. The sampler has them judged when the kill is over.

If the pod closes the connection, the caller reconnects only while a real client could still be
routed to that pod. And it must not be the reason why the pod is killed: it hangs up before the
grace period ends. Times are on the boot clock, in seconds.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from typing import override

from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.http import Deadline
from chaosd.measure.client.dial import TRY_TIMEOUT, dial, judge_answer, judge_error
from chaosd.measure.client.http1 import HttpConnection
from chaosd.measure.client.wire import BadAnswer
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.behind_proxy import Calls
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.stop_and_start import ENDPOINT_SPREAD_SECONDS, Sample
from chaosd.measure.shutdown.victim_client import Peer, VictimClient

DIRECT_CALLERS = 3
_BACKOFF_SHARE = 0.01  # the pause grows to this share of the time since the kill


class PooledCaller(VictimClient):
    """Sends one request after the other, on one connection for as long as the pod keeps it.

    ``request`` says what to send next, and None ends the calls. ``is_relayed`` says that the
    connection ends at chaosd's own mesh proxy, which outlives the victim. ``on_answer`` is told of
    each GET. The sampler sets ``routed_until`` and ``is_draining`` as it learns them.
    """

    pause_seconds = 0.2  # between two requests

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
        self._next_request = request
        self._on_answer = on_answer
        self._is_relayed = is_relayed
        self._connection: HttpConnection | None = None
        self._samples: list[Sample] = []
        self._ended_at: float | None = None
        self._is_pooled = True  # false if each call has a connection of its own
        self._has_lost_track = False  # chaosd closed the last connection, and a caller might not
        self._redials = False  # the last request hung, and the next gets a new connection

    @property
    def calls(self) -> Calls:
        """The calls so far. Any thread may ask."""
        ended = math.inf if self._has_lost_track else self._ended_at
        return Calls(tuple(self._samples), ended, self._is_pooled)

    def run(self) -> None:
        """Call until no caller would be left on the victim, or this is closed."""
        try:
            while not self._closed.is_set() and (request := self._next_request()):
                if self._may_send:
                    self._call(request)
                now = self._clock.boot()
                if self._is_over(now):
                    self._ended_at = now
                    return
                pause = max(self.pause_seconds, (now - self._stop.sent_at) * _BACKOFF_SHARE)
                self._closed.wait(self._clock.real(pause))
        finally:
            self._hang_up()

    @property
    def _is_unrouted(self) -> bool:
        """Whether the last call came when no new connection would be sent to the victim."""
        return bool(self._samples) and self._samples[-1].at >= self.routed_until

    def _is_over(self, now: float, /) -> bool:
        """Whether to stop calling, because a real client would be gone or the pod must exit."""
        must_let_go = now >= self._stop.let_go_at
        if self._redials:
            return must_let_go
        # A pod without a known proxy has closed its port and still serves. This connection may be
        # what keeps it from exiting.
        if self.is_draining and self._samples and self._samples[-1].is_served:
            return True
        # Once the pod is out of its Service, only a client that is still connected stays.
        if self._is_unrouted:
            return self._connection is None or self._is_relayed or must_let_go
        # Its Service lists it to the end.
        if (
            self.routed_until == math.inf
            and must_let_go
            and now >= self._stop.sent_at + ENDPOINT_SPREAD_SECONDS
        ):
            return True
        # After two refusals in a row, the pod has stopped listening.
        return [sample.is_refused for sample in self._samples[-2:]] == [True, True]

    def _call(self, request: Request) -> None:
        """Send one request, and record its sample if it says anything about the pod."""
        at = self._clock.boot()
        sample = self._try_call(at, request) if request.grpc else self._try_get(at, request)
        has_hung = bool(sample and sample.has_hung)
        if self._redials and self._is_unrouted and not (has_hung or (sample and sample.status)):
            # The pod takes no new connections, so the hang is the last that is known of it.
            sample, self._has_lost_track = None, True
        # After a hang on the owner's path (``strict``), dial again: some requests hang in a healthy
        # service too, and a real pool would have more connections.
        self._redials = has_hung and request.strict and not self._is_relayed
        if sample:  # the kill may have come while a failure was under way
            self._samples.append(replace(sample, at=self._clock.boot()) if sample.error else sample)
            if not request.grpc:
                self._on_answer(request, sample)

    def _try_call(self, at: float, request: Request) -> Sample | None:
        """Make a gRPC health call, on a connection of its own."""
        self._is_pooled = False
        peer = self._peer
        return dial(at, peer.address, peer.port, request, TRY_TIMEOUT, sockets=peer.sockets)

    def _try_get(self, at: float, request: Request) -> Sample | None:
        """Send a GET on the kept connection. None if its outcome says nothing about the pod."""
        is_reused = self._connection is not None
        try:
            sample: Sample | None = self._get(at, request)
        except OSError as error:
            sample = self._give_up_connection(at, error, is_reused=is_reused)
        return sample and replace(sample, is_reused=is_reused)

    def _give_up_connection(self, at: float, error: OSError, *, is_reused: bool) -> Sample | None:
        """Close the connection after an error, and return the sample if the error counts."""
        self._hang_up()
        self._has_lost_track = isinstance(error, TimeoutError | BadAnswer)
        if is_reused and not self._has_lost_track:
            return None  # any server may close an idle connection, and callers then retry
        return judge_error(at, error, TRY_TIMEOUT)

    def _get(self, at: float, request: Request) -> Sample:
        """Send a GET, after connecting if needed, and judge its answer. Raises OSError."""
        deadline = Deadline(TRY_TIMEOUT)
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

    pause_seconds = DIRECT_CALLERS * PooledCaller.pause_seconds

    @property
    @override
    def calls(self) -> Calls:
        """The calls so far, without failures on new connections: the other checks count those."""
        kept = [sample for sample in self._samples if sample.is_reused or not sample.error]
        has_hung = any(sample.is_timeout for sample in kept[-1:])
        return Calls(kept, math.inf if has_hung else self._ended_at)
