"""Complete kills in the sandbox, of pods that speak gRPC."""

import socket
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from chaosd.evidence.weakness_table import CLOSES_WITHOUT_GOAWAY, CUTS_REQUESTS
from chaosd.ledger.shown import Method
from chaosd.sandbox.listener import Address, Listener
from chaosd.sandbox.scenarios import HTTP
from chaosd.sandbox.server import HttpPods
from tests.measure.kills import EVICT, PRE_STOP, WEB, Kills, codes, web
from tests.measure.servers import ANSWER, GOAWAY
from tests.support.marks import linux_only

pytestmark = [pytest.mark.realtime, linux_only]
PORT = HTTP["containerPort"]


class HealthServer(Listener):
    """Answers the health call, and ends its connections with ``last_words`` when it is closed."""

    def __init__(self, address: Address, last_words: bytes) -> None:
        self._last_words = last_words
        self._connections: list[socket.socket] = []
        super().__init__(address, self._answer)

    def _answer(self, connection: socket.socket) -> None:
        self._connections.append(connection)
        connection.settimeout(None)
        if connection.recv(4096):
            connection.sendall(ANSWER)
        while connection.recv(4096):
            pass

    def close(self) -> None:
        super().close()
        for connection in self._connections:
            with suppress(OSError):  # most are closed already
                connection.sendall(self._last_words)
                connection.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("last_words", [GOAWAY, b""], ids=["sound", "flawed"])
def test_an_eviction_shows_whether_a_pod_sends_goaway(tmp_path: Path, last_words: bytes) -> None:
    class GrpcPods(HttpPods):
        def ready(self, pod: dict[str, Any]) -> bool:
            address = self.address(pod), PORT
            if address not in self._listeners:
                self._listeners[address] = HealthServer(address, last_words)
                self._proxy.update_ports()
            return super().ready(pod)

    fill = web(2, PRE_STOP | {"readinessProbe": {"grpc": {"port": PORT}}})
    kills = Kills(tmp_path, fill, f"{EVICT}, serviceCheck: requests", GrpcPods)
    with kills.site, kills.daemon:
        results = (kills.next() for _ in range(4))  # a busy machine may spoil one
        shown = next(shown for shown in results if CLOSES_WITHOUT_GOAWAY not in shown.unknown)
    assert (CLOSES_WITHOUT_GOAWAY in shown.passed) is bool(last_words)
    assert (CLOSES_WITHOUT_GOAWAY in codes(shown)) is not bool(last_words)
    assert CUTS_REQUESTS in shown.unknown
    assert (shown.checks[WEB].method, shown.checks[WEB].grpc) == (Method.PROBE_PATH, True)
