"""Open each connection from a source port that no recent one to the same address has used.

A connection that got no answer stays in conntrack for 120 s. A new one from the same port goes to
the dead pod again, even after kube-proxy has removed that. Linux reuses ports so soon that this
failed two of three healthy workloads.
"""

import errno
import socket
import time
from collections.abc import Iterator
from itertools import count
from threading import Lock
from typing import override

from chaosd.measure.client.wire import Sockets

_PORTS = range(10_000, 30_000)
"""Below those that Linux hands out by itself, and below the node ports."""
_PORTS_PER_SECOND = 50
"""The first port moves on faster than a Service is tried, so a later kill begins on unused ones."""
_MAX_BINDS = 5
_TAKEN = (errno.EADDRINUSE, errno.EADDRNOTAVAIL)


class FreshPorts(Sockets):
    """The connections of one kill. Any thread may open one."""

    def __init__(self) -> None:
        self._first = int(time.monotonic() * _PORTS_PER_SECOND)
        self._turns: dict[tuple[str, int], Iterator[int]] = {}
        self._lock = Lock()

    @override
    def connect(self, address: str, port: int, timeout: float) -> socket.socket:
        """Open a TCP connection. Raises OSError, with EADDRNOTAVAIL if no port is free."""
        for _ in range(_MAX_BINDS):
            try:
                return self._open(address, port, timeout, self._next_port(address, port))
            except OSError as error:
                if error.errno not in _TAKEN:
                    raise
        raise OSError(errno.EADDRNOTAVAIL, "no source port is free")

    def _next_port(self, address: str, port: int) -> int:
        with self._lock:
            turn = next(self._turns.setdefault((address, port), count(self._first)))
        return _PORTS[turn % len(_PORTS)]
