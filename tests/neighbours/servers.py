"""Stands in for kube-proxy and the pods' programs, so that chaosd has something to measure."""

import selectors
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from tests.neighbours.watcher import Watcher

SERVICE_PORT, POD_PORT = 80, 8000
_MAX_LAG_SECONDS = 0.02
_END_OF_REQUEST = b"\r\n\r\n"


@contextmanager
def serving(watcher: Watcher) -> Iterator[None]:
    """Answer HTTP at each pod's address, and at a Service's while one of its pods is Ready."""
    is_over = threading.Event()
    thread = threading.Thread(target=_Servers(watcher).run, args=(is_over,), daemon=True)
    thread.start()
    try:
        yield
        assert thread.is_alive(), "the servers ended early"
    finally:
        is_over.set()
        thread.join()


class _Servers:
    """All sockets, on one thread. A connection's data in the selector is its unanswered input."""

    def __init__(self, watcher: Watcher) -> None:
        self._watcher = watcher
        self._selector = selectors.DefaultSelector()
        self._listeners: dict[tuple[str, int], socket.socket] = {}

    def run(self, is_over: threading.Event) -> None:
        with self._selector:
            while not is_over.is_set():
                self._follow_watcher()
                for key, _ in self._selector.select(_MAX_LAG_SECONDS):
                    if key.data is None:
                        connection, _ = key.fileobj.accept()
                        self._selector.register(connection, selectors.EVENT_READ, bytearray())
                    elif not _answer(key.fileobj, key.data):
                        self._close(key.fileobj)
            for key in list(self._selector.get_map().values()):
                self._close(key.fileobj)

    def _follow_watcher(self) -> None:
        services, pods = self._watcher.addresses()
        wanted = {(ip, SERVICE_PORT) for ip in services} | {(ip, POD_PORT) for ip in pods}
        for address in self._listeners.keys() - wanted:
            self._close(self._listeners.pop(address))
        for address in wanted - self._listeners.keys():
            self._listeners[address] = socket.create_server(address)
            self._selector.register(self._listeners[address], selectors.EVENT_READ)

    def _close(self, opened: socket.socket) -> None:
        self._selector.unregister(opened)
        opened.close()


def _answer(connection: socket.socket, unanswered: bytearray) -> bool:
    """Read from a connection, and answer each complete request. Returns whether it is open."""
    with suppress(OSError):
        received = connection.recv(65536)
        *requests, unanswered[:] = (unanswered + received).split(_END_OF_REQUEST)
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n" * len(requests))
        return bool(received)
    return False
