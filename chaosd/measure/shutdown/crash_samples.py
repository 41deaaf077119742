"""Keep a connection to a pod while a container behind its Service's port is crashed."""

from __future__ import annotations

import math

from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.ledger.shown import Shown
from chaosd.measure.client.dial import Start
from chaosd.measure.service.routes import Request
from chaosd.measure.service.samples import ServiceSamples
from chaosd.measure.shutdown.holders import peer_of
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.kept import evaluate_crash
from chaosd.measure.shutdown.pooled import PooledCaller


class CrashSamples:
    """Calls the victim on one connection, for as long as its Service is tried.

    A proxy outlives the crash, so its clients stay although the pod has left its Service.
    """

    def __init__(
        self, service: ServiceSamples, crashed: str, clock: ServerClock, start: Start
    ) -> None:
        self._service = service
        self._caller = _StayingCaller(peer_of(service), Stop(math.inf), clock, self._request)
        shape = service.serving.shape
        listener = shape.front or service.serving.container
        self._proxy = listener if crashed in (shape.application, shape.alternative) else None
        if listener != crashed and self._request():
            start(self._caller.run)

    def _request(self) -> Request | None:
        request = self._service.kept_request if self._service.is_dialing else None
        return request and replace(request, is_proxied=True)

    def close(self) -> None:
        """Send nothing more."""
        self._caller.close()

    def evaluate(self, sent: float) -> Shown:
        """Evaluate the calls of a crash that was ``sent`` at that time of the boot clock."""
        return evaluate_crash(self._caller.calls, sent, self._proxy)


class _StayingCaller(PooledCaller):
    """Stays until an error has ended its connection. A real client then goes to the Service."""

    def _is_over(self, _now: float, /) -> bool:
        if self._connection or not self._samples:
            return False
        last = self._samples[-1]
        return not (last.is_served or last.wants_slash)
