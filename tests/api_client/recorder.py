"""A server on loopback that records each client's identity and route."""

import socket
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, NamedTuple, Self

from tests.support.etcd_members.authority import Tls

_SAYS_WHO = ("authorization", "impersonate-")


class Seen(NamedTuple):
    """One request: what it asked for, the headers that say who asks, whose certificate was shown,
    which name was asked for in TLS, and what a proxy was told before."""

    path: str
    headers: tuple[tuple[str, str], ...]
    certificate: str
    name: str
    proxied: tuple[str, ...]


class Recorder(ThreadingHTTPServer):
    """Answers every request with ``{}``, as the server itself or as a proxy to any other.

    It takes client certificates of the authority that signed its own; ``secure``: it speaks HTTPS
    from the start.
    """

    daemon_threads = True

    def __init__(self, tls: Tls, *, secure: bool = True) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.seen: list[Seen] = []
        self.secure = secure
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(tls.cert, tls.key)
        self.context.load_verify_locations(tls.ca)
        self.context.verify_mode = ssl.CERT_OPTIONAL
        self.context.sni_callback = _note_name
        self._thread = threading.Thread(target=self.serve_forever, args=(0.02,))

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
        self._thread.join()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Who refuses our certificate hangs up."""


class _Handler(BaseHTTPRequestHandler):
    server: Recorder
    protocol_version = "HTTP/1.1"
    proxied: tuple[str, ...] = ()

    def setup(self) -> None:
        if self.server.secure:
            self._secure()
        elif self.request.recv(1, socket.MSG_PEEK) == b"\x05":
            self._socks()
        super().setup()

    def finish(self) -> None:
        super().finish()
        self.request.close()

    def _secure(self) -> None:
        self.request = self.server.context.wrap_socket(self.request, server_side=True)

    def _socks(self) -> None:
        """RFC 1928, for who gives a name and shows no password."""
        self.request.recv(64)
        self.request.sendall(b"\x05\x00")
        asked = self.request.recv(300)
        self.proxied = (asked[5:-2].decode(), "socks")
        self.request.sendall(b"\x05\x00\x00\x01" + bytes(6))
        self._secure()

    def do_CONNECT(self) -> None:
        self.proxied = (self.path, self.headers.get("Proxy-Authorization", ""))
        self.send_response(200)
        self.end_headers()
        self._secure()
        super().setup()
        self.close_connection = False

    def do_GET(self) -> None:
        who = [(key.lower(), text) for key, text in self.headers.items()]
        who = sorted(item for item in who if item[0].startswith(_SAYS_WHO))
        shown: dict[str, Any] = getattr(self.request, "getpeercert", dict)() or {}
        subject = dict(part[0] for part in shown.get("subject", ()))
        name = getattr(self.request, "named", "")
        path = self.path.partition("?")[0]
        certificate = subject.get("commonName", "")
        self.server.seen.append(Seen(path, tuple(who), certificate, name, self.proxied))
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    def log_message(self, format: str, *args: Any) -> None:  # noqa: A002
        """Nothing."""


def _note_name(connection: Any, name: str | None, _: ssl.SSLContext) -> None:
    connection.named = name or ""
