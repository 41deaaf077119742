"""How chaosd's HTTP servers shut down."""

import socket
import threading
from contextlib import suppress

import uvicorn
from starlette.types import Receive, Scope, Send

from chaosd.http_server import Server


def test_an_unanswered_request_is_cut_off_at_shutdown() -> None:
    reached = threading.Event()

    async def never(_scope: Scope, receive: Receive, _send: Send) -> None:
        reached.set()
        while True:
            await receive()

    config = uvicorn.Config(never, lifespan="off", log_config=None, timeout_graceful_shutdown=0)
    server = Server(config)
    with socket.create_server(("127.0.0.1", 0)) as listening:
        address = listening.getsockname()
        thread = threading.Thread(target=server.run, args=([listening],), daemon=True)
        thread.start()
        with socket.create_connection(address, timeout=10) as client:
            client.sendall(b"GET / HTTP/1.1\r\nHost: here\r\n\r\n")
            assert reached.wait(10)
            server.end()
            thread.join(10)
            with suppress(ConnectionResetError):
                assert client.recv(1) == b""
