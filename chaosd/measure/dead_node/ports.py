"""Opens each test connection from a source port that no recent one to the same address has used.

chaosd connects to Services ten times a second while it reboots or terminates a node. A connection
to a dead pod gets no answer, and stays in the kernel's connection tracking (conntrack) for 120 s. A
new one from the same port goes to the dead pod again, even after kube-proxy has removed that pod.
Linux reuses ports so soon that this failed two of three healthy workloads.

So the sampler of a dead node uses :class:`FreshPorts` in place of the usual sockets.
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
_PORT_IS_TAKEN = (errno.EADDRINUSE, errno.EADDRNOTAVAIL)


class FreshPorts(Sockets):
    """Opens the connections of one kill, taking the source ports in turn. Any thread may call."""

    def __init__(self) -> None:
        self._first_turn = int(time.monotonic() * _PORTS_PER_SECOND)
        # A counter for each destination, since conntrack tells connections apart by that too.
        self._turns: dict[tuple[str, int], Iterator[int]] = {}
        self._lock = Lock()

    @override
    def connect(self, address: str, port: int, timeout: float) -> socket.socket:
        """Open a TCP connection. Raises OSError, with EADDRNOTAVAIL if no port is free."""
        for _ in range(_MAX_BINDS):
            with self._lock:
                turn = next(self._turns.setdefault((address, port), count(self._first_turn)))
            try:
                return self._open(address, port, timeout, _PORTS[turn % len(_PORTS)])
            except OSError as error:
                if error.errno not in _PORT_IS_TAKEN:
                    raise
        raise OSError(errno.EADDRNOTAVAIL, "no source port is free")
