"""A real server in the victim's network, and the helper's tally of its sockets in virtual time."""

import json
import os
import signal
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import grpc

from chaosd.helper.sockets import Connection, parse_connections, read_tables
from chaosd.helper.tally import Tally
from tests.helper.networks import Node, inside
from tests.support.waiting import until

GRPC, HTTP = 50051, 8080
MAX_STREAMS = 100
GET = b"GET /metrics HTTP/1.1\r\nHost: web\r\nAccept: */*\r\n\r\n"
_SERVER = f"""
import concurrent.futures, contextlib, select, socket, grpc
call = grpc.unary_unary_rpc_method_handler(lambda *_: b"")
server = grpc.server(
    concurrent.futures.ThreadPoolExecutor(1),
    [grpc.method_handlers_generic_handler("shop", dict(Call=call))],
    options=[("grpc.max_concurrent_streams", {MAX_STREAMS}), ("grpc.http2.max_ping_strikes", 0)],
)
server.add_insecure_port("[::]:{GRPC}")
server.start()
families = (socket.AF_INET, socket.AF_INET6)
listeners = [socket.create_server(("", {HTTP}), family=family) for family in families]
print("up", flush=True)
while True:
    connection, _ = select.select(listeners, [], [])[0][0].accept()
    with connection, contextlib.suppress(OSError):
        while connection.recv(999):
            connection.sendall(b"HTTP/1.1 204 No Content\\r\\n\\r\\n")
"""


class Server:
    """Serves gRPC on one socket for both address families, and HTTP on one for each."""

    def __init__(self, node: Node, address: str) -> None:
        with inside(node.victim):
            self._pid = node.processes.start([sys.executable, "-c", _SERVER]).pid
        self.address = address
        self._tally = Tally()
        self._seconds = 0

    def open_channel(self, *options: tuple[str, int]) -> grpc.Channel:
        host = f"[{self.address}]" if ":" in self.address else self.address
        # Without probes of the bandwidth, a channel sends only when a test makes it.
        quiet = (("grpc.enable_http_proxy", 0), ("grpc.http2.bdp_probe", 0))
        return grpc.insecure_channel(f"{host}:{GRPC}", (*quiet, *options))

    @contextmanager
    def freeze_with_channel(
        self, *options: tuple[str, int]
    ) -> Iterator[grpc.UnaryUnaryMultiCallable]:
        with self.open_channel(*options) as channel:
            call = channel.unary_unary("/shop/Call")
            call(b"")
            self.freeze()
            yield call

    def freeze_with_connection(self) -> socket.socket:
        connection = socket.create_connection((self.address, HTTP))
        connection.sendall(GET)
        assert connection.recv(999)
        self.freeze()
        return connection

    def freeze(self) -> None:
        until(lambda: not self.unread(), "the server to read")
        os.kill(self._pid, signal.SIGSTOP)
        os.waitpid(self._pid, os.WUNTRACED)
        self._tally, self._seconds = Tally(), 0
        self.read_until(0)

    def thaw(self) -> str:
        """Return the helper's report."""
        os.kill(self._pid, signal.SIGCONT)
        until(lambda: not self.connections(), self.connections)
        return json.dumps({"sockets": self._tally.summarize()})

    def read_until(self, seconds: int) -> None:
        """Let all reads up to that time see the sockets as they are now."""
        connections = self.connections()
        while self._seconds <= seconds:
            self._tally.add(self._seconds, connections)
            self._seconds += 2

    def connections(self) -> list[Connection]:
        return list(parse_connections(read_tables(Path("/proc"), self._pid)))

    def unread(self) -> int:
        return sum({each.inode: each.unread for each in self.connections()}.values())

    @contextmanager
    def receiving(self, size: int = 29) -> Iterator[None]:
        """Afterwards, wait until so many more bytes have arrived."""
        before = self.unread()
        yield
        until(lambda: self.unread() >= before + size, self.connections)

    def wait_until_left(self) -> None:
        def is_left() -> bool:
            return not any(each.inode and each.is_open for each in self.connections())

        until(is_left, self.connections)
