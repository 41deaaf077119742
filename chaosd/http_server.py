"""Start HTTP servers, and stop them promptly without leaving a connection open."""

import asyncio
import socket
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, override

import uvicorn
from starlette.types import ASGIApp


class Server(uvicorn.Server):
    """A uvicorn server that is woken up to stop, instead of polling ten times a second."""

    _wake: Callable[[], object] | None = None

    def end(self) -> None:
        """Finish the current requests, then stop. Any thread may call this."""
        self.should_exit = True
        if self._wake:
            with suppress(RuntimeError):  # it has ended
                self._wake()

    @override
    async def main_loop(self) -> None:
        """Wait for `end`."""
        loop = asyncio.get_running_loop()
        ended = asyncio.Event()
        self._wake = partial(loop.call_soon_threadsafe, ended.set)
        if not self.should_exit:
            await ended.wait()
        # Stop accepting, and let every accepted socket become a connection. If the server closed
        # first, asyncio would leave a half-built connection that nothing can close.
        for server in self.servers:
            for listener in server.sockets:
                loop.remove_reader(listener.fileno())
        for _ in range(3):
            await asyncio.sleep(0)

    @override
    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Shut down as uvicorn does, then abort the connections that are still open."""
        await super().shutdown(sockets)
        for connection in list(self.server_state.connections):
            connection.transport.abort()
        await asyncio.sleep(0)


class HttpServer:
    """Serves ``app`` on its own thread, without signal handlers: the process has its own.

    ``settings`` are passed on to uvicorn.
    """

    def __init__(self, app: ASGIApp, sockets: Sequence[socket.socket], **settings: Any) -> None:
        self._sockets = list(sockets)
        for listener in sockets:
            # Connections inherit this. Without it, an answer waits for the client's delayed ACK.
            listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        host, port = sockets[0].getsockname()[:2]
        scheme = "https" if "ssl_certfile" in settings else "http"
        url_host = f"[{host}]" if ":" in host else host
        self.address = f"{scheme}://{url_host}:{port}"
        """Where it listens, as a URL."""
        self._server = Server(
            uvicorn.Config(
                app,
                ws="none",
                log_config=None,
                access_log=False,
                lifespan="off",
                server_header=False,
                date_header=False,  # uvicorn renews its own in the loop that Server replaces
                **settings,
            )
        )
        serve = partial(self._server.run, sockets=self._sockets)
        self._thread = threading.Thread(target=serve, name="chaosd-http", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self, seconds: float = 5.0) -> None:
        """Stop after the current requests, waiting for ``seconds`` at most."""
        self._server.end()
        if self._thread.ident is not None:
            self._thread.join(seconds)
        for listener in self._sockets:
            listener.close()
