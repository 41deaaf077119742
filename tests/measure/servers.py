"""Servers that stop well or badly, and a way to run a check of requests in flight against them."""

import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from threading import Event, Lock, Thread

from chaosd.sandbox.listener import Listener
from tests.support.ports import steady_ports
from tests.support.waiting import until

HOST = "127.0.0.1"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
CLOSING = OK.replace(b"OK\r\n", b"OK\r\nConnection: close\r\n")


def frame(kind: int, payload: bytes = b"", flags: int = 0, stream: int = 0) -> bytes:
    """A frame of HTTP/2."""
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


SETTINGS = frame(4)
PING = frame(6, bytes(8))
GOAWAY = frame(7, bytes(8))
ANSWER = SETTINGS + frame(1, b"\x88", flags=5, stream=1)  # status 200, and the end of the stream


def free_port() -> int:
    return steady_ports(1)[0]


@contextmanager
def threads() -> Iterator[Callable[[Callable[[], None]], None]]:
    """A way to start threads, all of which have ended after the block."""
    started: list[Thread] = []

    def start(function: Callable[[], None]) -> None:
        thread = Thread(target=function, daemon=True)
        thread.start()
        started.append(thread)

    yield start
    until(lambda: not any(map(Thread.is_alive, started)))


class SlowServer:
    """Answers /slow after ``seconds``, and other paths at once, on connections that stay open."""

    def __init__(self, address: tuple[str, int], seconds: float) -> None:
        self.quick = OK
        self.slow = OK
        self.paths: list[list[str]] = []
        """What was requested on each connection."""
        self.most_in_flight = 0
        self._in_flight = 0
        self._seconds = seconds
        self._last_words = b""
        self._lock = Lock()
        self._aborted = Event()
        self._listener = Listener(address, self._serve)

    @property
    def slow_requests(self) -> int:
        return sum(paths.count("/slow") for paths in self.paths)

    def close(self) -> None:
        """Stop listening, and finish the requests in flight."""
        self._listener.close()

    def abort(self, last_words: bytes = b"") -> None:
        """Stop listening, and end the requests in flight with these bytes."""
        self._listener.close()
        self.fail(last_words)

    def fail(self, last_words: bytes) -> None:
        """From now on, end each slow request at once with these bytes."""
        self._last_words = last_words
        self._aborted.set()

    def _serve(self, connection: socket.socket) -> None:
        paths: list[str] = []
        self.paths.append(paths)
        with suppress(OSError):
            while request := connection.recv(4096):
                paths.append(request.split()[1].decode())
                if paths[-1] != "/slow":
                    connection.sendall(self.quick)
                elif self._work():
                    connection.sendall(self.slow)
                else:
                    connection.sendall(self._last_words)
                    return

    def _work(self) -> bool:
        with self._lock:
            self._in_flight += 1
            self.most_in_flight = max(self.most_in_flight, self._in_flight)
        is_aborted = self._aborted.wait(self._seconds)
        with self._lock:
            self._in_flight -= 1
        return not is_aborted
