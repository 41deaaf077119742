"""Tests whether a proxy in a pod keeps its clients while the application behind it is crashed.

When chaosd crashes the application's container, a proxy in the same pod (nginx, say) lives on. The
pod leaves its Service, so new connections go elsewhere. But a client that is already connected may
stay, and get only errors. So the sampler of a crash also runs :class:`CrashSamples`, which plays
such a client: it sends request after request on one connection to the victim. What these met is
stored with the kill, and may be the weakness ``proxyKeepsConnections``.
"""

import math
from typing import override

from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.http import Deadline
from chaosd.ledger.shown import Shown
from chaosd.measure.client.channel import Channel, GoAway, call_health
from chaosd.measure.client.dial import TRY_TIMEOUT, StartThread, judge_call
from chaosd.measure.service.kept_serving import Observed
from chaosd.measure.service.service_samples import ServiceSamples
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.behind_proxy import Calls
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.in_flight_samples import peer_of
from chaosd.measure.shutdown.kept_connection import evaluate_crash
from chaosd.measure.shutdown.pooled_caller import PooledCaller
from chaosd.measure.shutdown.stop_and_start import Sample


class CrashSamples:
    """Calls the victim on one connection, for as long as the Service check tries its Service.

    ``crashed`` names the container that will be crashed. ``start`` runs the calls on a thread.
    """

    def __init__(
        self, service: ServiceSamples, crashed: str, clock: ServerClock, start: StartThread
    ) -> None:
        self._service = service
        is_grpc = bool(service.route.request and service.route.request.grpc)
        caller_type = _StayingChannel if is_grpc else _StayingCaller
        # The pod isn't stopped, so no grace period makes the caller hang up.
        self._caller = caller_type(peer_of(service), Stop(math.inf), clock, self._next_request)
        shape = service.serving.shape
        listener = shape.front or service.serving.container
        # The proxies' settings that the weakness suggests don't close a gRPC channel.
        has_fix = crashed in (shape.application, shape.alternative) and not is_grpc
        self._proxy = listener if has_fix else None
        # If the container with the port is crashed itself, no connection outlives the crash.
        if listener != crashed and self._next_request():
            start(self._caller.run)

    def _next_request(self) -> Request | None:
        """Return what to send next, such that a proxy's errors fail it. None ends the calls."""
        request = self._service.kept_request if self._service.is_dialing else None
        return request and replace(request, is_proxied=True)

    def close(self) -> None:
        """Send nothing more."""
        self._caller.close()

    def evaluate(self, observed: Observed) -> Shown:
        """Evaluate the calls, given what the Service check has seen of the crash."""
        calls, has_slow_tail = self._caller.calls, self._service.has_slow_tail(observed)
        # With a slow tail, some requests hang even without a crash, so a hang says nothing.
        for index, call in enumerate(calls.samples):
            if not has_slow_tail and call.has_hung and call.at >= observed.sent:
                # The proxy may have held it until the application was back, however long that
                # took. So later calls don't count, and the end of the failures is unknown.
                calls = Calls(calls.samples[: index + 1], math.inf)
                break
        if observed.noise.is_seen or has_slow_tail:
            calls = calls.without_noise(has_slow_tail=has_slow_tail)
        return evaluate_crash(calls, observed.sent, self._proxy)


class _StayingCaller(PooledCaller):
    """A caller that stays until an error has ended its connection.

    A real client would then connect to the Service again, and reach another pod.
    """

    @override
    def _is_over(self, _now: float, /) -> bool:
        if self._connection or self._redials or not self._samples:
            return False
        last = self._samples[-1]
        return not (last.is_served or last.wants_slash)


class _StayingChannel(_StayingCaller):
    """A staying caller for gRPC, which makes all its health calls on one channel."""

    _channel: Channel | None = None

    @override
    def _is_over(self, now: float, /) -> bool:
        return self._channel is None and super()._is_over(now)

    @override
    def _try_call(self, at: float, request: Request) -> Sample | None:
        peer, deadline, channel = self._peer, Deadline(TRY_TIMEOUT), self._channel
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
