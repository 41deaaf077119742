"""Stand-ins for the proxy in front of an application, alone and in the sandbox's pods.

They answer as nginx, Envoy 1.38 and 1.40, and Linkerd 2.20 were seen to.
"""

import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Any, NamedTuple

from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import StreamEnded
from h2.exceptions import H2Error

from chaosd.sandbox.annotations import seconds_of
from chaosd.sandbox.cluster import Change
from chaosd.sandbox.listener import Address, Listener
from chaosd.sandbox.objects import field, is_ready
from chaosd.sandbox.pod_server import serve_request
from chaosd.sandbox.pods import LISTEN_AFTER, Kubelet
from chaosd.sandbox.server import HttpPods
from tests.measure.servers import HOST, free_port

type Application = Callable[[socket.socket], None]
"""Reads one HTTP/1 request, and answers it. Without an answer, the caller hangs."""


class Answer(NamedTuple):
    status: int
    body: bytes = b""
    grpc_status: int = 0
    """What a gRPC call gets instead, with HTTP 200."""
    headers: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True)
class Dialect:
    dead: Answer
    denied: Answer
    forwarded: tuple[tuple[str, str], ...] = ()
    """The headers that it adds to the application's answers."""


_REFUSED = b"upstream connect error or disconnect/reset before headers."
_UNAVAILABLE = b"""\
<!DOCTYPE HTML PUBLIC "-//W3C//DTD HTML 4.01//EN" "http://www.w3.org/TR/html4/strict.dtd">
<html><head>
<title>503 Service Unavailable</title>
</head><body>
<h1>Service Unavailable</h1>
<p>The server is temporarily unable to service your
request due to maintenance downtime or capacity
"""
_TIMED = (("x-envoy-upstream-service-time", "1"),)
NGINX = Dialect(Answer(502, b"<h1>502 Bad Gateway</h1>", 14), Answer(403, b"<h1>403</h1>", 7))
APACHE = Dialect(Answer(503, _UNAVAILABLE, 14), NGINX.denied)
LINKERD = Dialect(Answer(502, b"", 14), Answer(403, b"", 7))
ENVOY = Dialect(Answer(503, _REFUSED, 14), Answer(403, b"RBAC: access denied", 7), _TIMED)
ENVOY_WITH_ERROR_PAGE = Dialect(Answer(503, b"<h1>Sorry</h1>", 14), ENVOY.denied, _TIMED)
NO_ROUTE = Answer(404, b"", 12, (("server", "envoy"),))
STRICT_MTLS = Answer(0)
"""No answer: Envoy closes a connection that doesn't begin with TLS."""


def answering(status: int) -> Application:
    def answer(connection: socket.socket) -> None:
        connection.recv(4096)
        connection.sendall(b"HTTP/1.1 %d \r\n\r\n" % status)

    return answer


def frozen(_: socket.socket) -> None:
    """An application that never answers."""


class Proxy(Listener):
    """Accepts every connection, keeps it open, and speaks HTTP/1 and gRPC."""

    def __init__(
        self, dialect: Dialect, address: Address | None = None, *, is_up: bool = True
    ) -> None:
        self.address = address or (HOST, free_port())
        self.application: Application | None = answering(200) if is_up else None
        """None if it is dead."""
        self.own_answer: Answer | None = None
        """What it answers without asking the application, such as its dialect's ``denied``."""
        self._dialect = dialect
        self._connections: set[socket.socket] = set()
        super().__init__(self.address, self._serve_caller)

    def close(self) -> None:
        """Exit, which also ends the open connections."""
        super().close()
        for connection in list(self._connections):
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def _serve_caller(self, connection: socket.socket) -> None:
        if self.own_answer is STRICT_MTLS:
            return
        self._connections.add(connection)
        connection.settimeout(None)
        try:
            is_http2 = connection.recv(3, socket.MSG_PEEK) == b"PRI"
            with suppress(H2Error):
                (self._serve_grpc if is_http2 else self._serve_http)(connection)
        finally:
            self._connections.discard(connection)

    def _serve_http(self, connection: socket.socket) -> None:
        while request := connection.recv(4096):
            if (answer := self._answer(request)) is None:
                continue
            headers = (("content-length", len(answer.body)), *answer.headers)
            lines = "".join(f"{name}: {value}\r\n" for name, value in headers)
            connection.sendall(f"HTTP/1.1 {answer.status} \r\n{lines}\r\n".encode() + answer.body)
            if b"connection: close" in request.lower():
                return

    def _serve_grpc(self, connection: socket.socket) -> None:
        h2 = H2Connection(H2Configuration(client_side=False))
        h2.initiate_connection()
        while data := connection.recv(4096):
            calls = [event for event in h2.receive_data(data) if isinstance(event, StreamEnded)]
            connection.sendall(h2.data_to_send())
            for call in calls:
                if (answer := self._answer(b"GET /grpc HTTP/1.1\r\n\r\n")) is None:
                    continue
                head = [(":status", "200"), ("content-type", "application/grpc"), *answer.headers]
                if answer.grpc_status == 0:  # an error has no message, and only one set of headers
                    h2.send_headers(call.stream_id, head)
                    h2.send_data(call.stream_id, b"\0\0\0\0\x02\x08\x01")  # SERVING
                    head = []
                status = ("grpc-status", str(answer.grpc_status))
                h2.send_headers(call.stream_id, [*head, status], end_stream=True)
                connection.sendall(h2.data_to_send())

    def _answer(self, request: bytes) -> Answer | None:
        application = self.application
        if self.own_answer or application is None:
            return self.own_answer or self._dialect.dead
        near, far = socket.socketpair()
        with near, far:
            near.sendall(request)
            application(far)
            far.shutdown(socket.SHUT_WR)
            head, _, body = near.recv(65_536).partition(b"\r\n\r\n")
        return Answer(int(head.split()[1]), body, 0, self._dialect.forwarded) if head else None


def proxied_pods(dialect: Dialect, own_answer: Answer | None = None) -> type[HttpPods]:
    """A kubelet whose pods have a native sidecar: it listens until the pod is gone.

    The application is the first container. Only new pods obey ``listen-after-seconds``.
    """

    class ProxiedPods(HttpPods):
        def ready(self, pod: dict[str, Any]) -> bool:
            if (address := self._server_address(pod)) is not None:
                now = self._cluster.now()
                delay = 0 if is_ready(pod) else seconds_of(pod, LISTEN_AFTER) or 0
                uid = pod["metadata"]["uid"]
                start = self._listens_at.setdefault(uid, now + timedelta(seconds=delay))
                if address not in self._listeners:
                    # It listens at once, and one early 200 would hide a late application.
                    self._listeners[address] = Proxy(dialect, address, is_up=False)
                serve = partial(serve_request, self._cluster, pod, start)
                self._set_application(pod, serve if start <= now else None)
                self._proxy.update_ports()
            return Kubelet.ready(self, pod)

        def kill(self, pod: dict[str, Any]) -> None:
            self._listens_at.pop(pod["metadata"]["uid"], None)
            self._set_application(pod, None)

        def observe(self, change: Change) -> None:
            super().observe(change)
            if change.new is None and change.old and field(change.old, "status.podIP"):
                super().kill(change.old)

        def _set_application(self, pod: dict[str, Any], application: Application | None) -> None:
            address = self._server_address(pod)
            if address and isinstance(proxy := self._listeners.get(address), Proxy):
                proxy.application, proxy.own_answer = application, own_answer

    return ProxiedPods
