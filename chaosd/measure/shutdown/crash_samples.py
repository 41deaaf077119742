"""Keep a connection to a pod while a container behind its Service's port is crashed."""

import math
from typing import override

from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.http import Deadline
from chaosd.ledger.shown import Shown
from chaosd.measure.client.channel import Channel, GoAway, call_health
from chaosd.measure.client.dial import TIMEOUT, Start, judge_call
from chaosd.measure.service.check import Observed
from chaosd.measure.service.routes import Request
from chaosd.measure.service.samples import ServiceSamples
from chaosd.measure.shutdown.check import Sample
from chaosd.measure.shutdown.holders import peer_of
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.kept import evaluate_crash
from chaosd.measure.shutdown.pooled import PooledCaller
from chaosd.measure.shutdown.proxied import Calls


class CrashSamples:
    """Calls the victim on one connection, for as long as its Service is tried.

    A proxy outlives the crash, so its clients stay although the pod has left its Service.
    """

    def __init__(
        self, service: ServiceSamples, crashed: str, clock: ServerClock, start: Start
    ) -> None:
        self._service = service
        is_grpc = bool(service.route.request and service.route.request.grpc)
        caller = _StayingChannel if is_grpc else _StayingCaller
        self._caller = caller(peer_of(service), Stop(math.inf), clock, self._request)
        shape = service.serving.shape
        listener = shape.front or service.serving.container
        # The proxies' settings that the weakness suggests don't close a gRPC channel.
        has_fix = crashed in (shape.application, shape.alternative) and not is_grpc
        self._proxy = listener if has_fix else None
        if listener != crashed and self._request():
            start(self._caller.run)

    def _request(self) -> Request | None:
        request = self._service.kept_request if self._service.is_dialing else None
        return request and replace(request, is_proxied=True)

    def close(self) -> None:
        """Send nothing more."""
        self._caller.close()

    def evaluate(self, observed: Observed) -> Shown:
        """Evaluate the calls, given what the Service check has seen of the crash."""
        calls, has_slow_tail = self._caller.calls, self._service.has_slow_tail(observed)
        hangs = (n for n, it in enumerate(calls.samples) if it.has_hung and it.at >= observed.sent)
        if not has_slow_tail and (first := next(hangs, None)) is not None:
            # The proxy may have held it until the application was back, however long that took.
            calls = Calls(calls.samples[: first + 1], math.inf)
        if observed.noise.is_seen or has_slow_tail:
            calls = calls.without_noise(has_slow_tail=has_slow_tail)
        return evaluate_crash(calls, observed.sent, self._proxy)


class _StayingCaller(PooledCaller):
    """Stays until an error has ended its connection. A real client then goes to the Service."""

    @override
    def _is_over(self, _now: float, /) -> bool:
        if self._connection or self._redials or not self._samples:
            return False
        last = self._samples[-1]
        return not (last.is_served or last.wants_slash)


class _StayingChannel(_StayingCaller):
    """Makes all its gRPC health calls on one channel."""

    _channel: Channel | None = None

    @override
    def _is_over(self, now: float, /) -> bool:
        return self._channel is None and super()._is_over(now)

    @override
    def _try_call(self, at: float, request: Request) -> Sample | None:
        peer, deadline, channel = self._peer, Deadline(TIMEOUT), self._channel
        self._has_lost_track = False
        try:
            if channel:
                return judge_call(at, channel.check_health(deadline), channel, request)
            self._channel, status = call_health(
                peer.address, peer.port, request.host, deadline, peer.sockets
            )
            return judge_call(at, status, self._channel, request)
        except GoAway:
            self._hang_up()
            return None
        except OSError as error:
            return self._give_up_connection(at, error, is_reused=channel is not None)

    @override
    def _hang_up(self) -> None:
        if self._channel:
            self._channel.close()
        self._channel = None
