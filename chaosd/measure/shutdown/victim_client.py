"""Base classes for the clients that stay connected to a pod (the *victim*) while it is killed.

New connections don't show what happens to clients that are already connected. So some checks call
the victim's own address, on a thread that starts before the kill. The sampler tells them when the
kill was sent, and closes them at the end. A :class:`Holder` is such a client that holds something
open, a slow request or a gRPC connection, and makes the kill wait until it does.

Times are on the boot clock: seconds that never jump.
"""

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
    """Where the victim listens, and how to talk to it."""

    address: str
    port: int
    host: str
    """The name for the ``Host`` header and for TLS."""
    tls: bool = False
    is_permitted: Callable[[], bool] = lambda: True
    """Whether the pod may still get traffic from chaosd. Ask right before sending anything."""
    sockets: Sockets = SYSTEM_SOCKETS
    proto: str | None = None
    """The ``X-Forwarded-Proto`` that the pod's probe sends, and chaosd's requests too."""


class VictimClient:
    """Sends something to the victim, for as long as that is permitted.

    ``stop`` says when the victim gets SIGTERM and SIGKILL, once the time of the kill is known.
    """

    def __init__(self, peer: Peer, stop: Stop, clock: ServerClock) -> None:
        self._peer = peer
        self._stop = stop
        self._clock = clock
        self._closed = Event()

    def record_kill(self, sent: float) -> None:
        """Note when the kill was sent."""
        self._stop = replace(self._stop, sent_at=sent)

    def close(self) -> None:
        """Send nothing more."""
        self._closed.set()

    def _sleep_until(self, at: Callable[[], float]) -> bool:
        """Wait until the time ``at()``, which may change. Return False if this client is closed."""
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
        self._why_given_up: str | None = None
        self.ready = Event()
        """Set when the kill may come: something is held open, or this holder has given up."""

    def run(self) -> None:
        """Hold on until the victim stops, or this is closed."""
        try:
            self._why_given_up = self._hold()
        finally:
            self.ready.set()

    @abstractmethod
    def _hold(self) -> str | None:
        """Connect to the victim and hold on. Return the reason for giving up, if there is one."""

    @abstractmethod
    def evaluate(self) -> Shown:
        """Return the weaknesses that were found, ruled out or left undecided so far."""
