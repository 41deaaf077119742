"""A TCP port on loopback that pods and Services open and close at any moment."""

import socket
import threading
from collections.abc import Callable
from contextlib import suppress

from chaosd.sandbox.objects import is_loopback

type Address = tuple[str, int]

IDLE_SECONDS = 5.0
"""Real seconds after which a silent connection is closed."""


class Listener:
    """Serves each connection on its own thread, and closes it afterwards.

    Raises OSError if the address can't be bound: the port is taken or needs privileges, or the
    machine has only 127.0.0.1, as macOS does.
    """

    def __init__(self, address: Address, serve: Callable[[socket.socket], None]) -> None:
        if not is_loopback(address[0]):
            raise OSError(f"{address[0]} is not on loopback")
        self._socket = socket.create_server(address, backlog=512)
        self._serve = serve
        self._closed = threading.Event()
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        """Refuse connections from now on. Those under way are finished."""
        self._closed.set()
        with suppress(OSError):  # the thread has closed the socket already
            self._socket.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with self._socket:
            while not self._closed.is_set():
                with suppress(OSError):
                    connection, _ = self._socket.accept()
                    threading.Thread(target=self._handle, args=(connection,), daemon=True).start()

    def _handle(self, connection: socket.socket) -> None:
        with suppress(OSError), connection:
            connection.settimeout(IDLE_SECONDS)
            self._serve(connection)
