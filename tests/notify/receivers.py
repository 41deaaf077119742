"""Services on loopback that take messages: a webhook and a mail server."""

import json
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any


@contextmanager
def _serving(server: socketserver.BaseServer) -> Iterator[int]:
    thread = threading.Thread(target=server.serve_forever, args=(0.05,))
    thread.start()
    try:
        yield server.server_address[1]  # type: ignore[index, misc]
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


@contextmanager
def webhook(got: list[dict[str, Any]], status: int = 200) -> Iterator[str]:
    """Its address for Apprise; what is posted there is added to ``got``."""

    class Hook(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            got.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(status)
            self.end_headers()

        def log_message(self, *_: object) -> None:
            """Say nothing."""

    with _serving(HTTPServer(("127.0.0.1", 0), Hook)) as port:
        yield f"json://127.0.0.1:{port}/secret-path"


@contextmanager
def mail_server(got: list[str]) -> Iterator[str]:
    """The address of a mailbox; the mails that arrive are added to ``got``."""

    class Smtp(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            self.wfile.write(b"220 here\r\n")
            while line := self.rfile.readline():
                said = line.strip().upper()
                if said == b"DATA":
                    self.wfile.write(b"354 go on\r\n")
                    got.append("".join(iter(lambda: self.rfile.readline().decode(), ".\r\n")))
                self.wfile.write(b"221 bye\r\n" if said == b"QUIT" else b"250 ok\r\n")
                if said == b"QUIT":
                    return

    with _serving(socketserver.TCPServer(("127.0.0.1", 0), Smtp)) as port:
        yield f"mailto://127.0.0.1:{port}?from=chaosd@example.com&to=shop@example.com"
