"""What the checks that hold a connection to the victim have in common."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from threading import Event

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.ledger.shown import Shown
from chaosd.measure.client.wire import SYSTEM_SOCKETS, Sockets
from chaosd.measure.shutdown.in_flight import Stop

POLL = 0.1
"""Seconds after which a holder notices that the kill was sent."""


class Peer(Struct, frozen=True):
    """Where the victim listens. ``is_permitted`` is asked right before anything is sent there."""

    address: str
    port: int
    host: str
    tls: bool = False
    is_permitted: Callable[[], bool] = lambda: True
    sockets: Sockets = SYSTEM_SOCKETS
    proto: str | None = None
    """The ``X-Forwarded-Proto`` of its probe."""


class VictimClient:
    """Sends something to the victim, for as long as that is permitted."""

    def __init__(self, peer: Peer, stop: Stop, clock: ServerClock) -> None:
        self._peer = peer
        self._stop = stop
        self._clock = clock
        self._closed = Event()

    def record_kill(self, sent: float) -> None:
        self._stop = replace(self._stop, sent=sent)

    def close(self) -> None:
        """Send nothing more."""
        self._closed.set()

    def _sleep_until(self, at: Callable[[], float]) -> bool:
        """Wait for a time of the boot clock, which may change. False if it is closed meanwhile."""
        while (left := at() - self._clock.boot()) > 0:
            if self._closed.wait(self._clock.real(min(left, POLL))):
                break
        return not self._closed.is_set()

    @property
    def _may_send(self) -> bool:
        return not self._closed.is_set() and self._peer.is_permitted()


class Holder(VictimClient, ABC):
    """Holds something open on the victim while it stops. :meth:`run` needs a thread of its own."""

    def __init__(self, peer: Peer, stop: Stop, clock: ServerClock) -> None:
        super().__init__(peer, stop, clock)
        self._why: str | None = None  # why it gave up
        self.ready = Event()
        """Set when the kill need wait no longer."""

    def run(self) -> None:
        """Hold on until the victim stops, or this is closed."""
        try:
            self._why = self._hold()
        finally:
            self.ready.set()

    @abstractmethod
    def _hold(self) -> str | None:
        """Do the work. Returns why it gave up, if it did."""

    @abstractmethod
    def evaluate(self) -> Shown:
        """Evaluate what was seen so far."""
