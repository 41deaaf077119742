"""The daemon's read-only HTTP servers.

Metrics and health are served to everybody. The page and its API have a port of their own, on
loopback. A sidecar may connect from loopback for anybody, so the caller's address proves nothing.
"""

import asyncio
import errno
import logging
import socket
from collections.abc import Callable, Collection, Sequence
from email.utils import formatdate
from functools import partial
from http import HTTPStatus
from typing import Any, NamedTuple, cast, override

from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.datastructures import MutableHeaders
from starlette.exceptions import HTTPException
from starlette.middleware.trustedhost import TrustedHostMiddleware
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import BaseRoute, Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send
from uvicorn.protocols.http.h11_impl import H11Protocol

from chaosd.http_server import HttpServer
from chaosd.on_demand import OnDemand
lazy from chaosd.daemon.web_routes import Web

_logger = logging.getLogger(__name__)
_PAGE_HINT = """\
chaosd serves /metrics, /healthz and /readyz here. To see its status page:
  kubectl --namespace chaosd port-forward deployment/chaosd 8081
"""
_MAX_CONNECTIONS = 100
"""For each server. Containers start with a limit of 1,024 open files in total."""
SECURE = {
    "Cache-Control": "no-store",
    "Content-Security-Policy": (
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; "
        "connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    ),
    "Cross-Origin-Embedder-Policy": "require-corp",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Permissions-Policy": "camera=(), geolocation=(), microphone=(), payment=(), usb=()",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}
"""Nothing is stored, guessed at, framed, or loaded from anywhere else."""


# An alias, because a NamedTuple evaluates its annotations, which would load the lazy import.
type _LazyWeb = OnDemand[Web]


class Answers(NamedTuple):
    """The sources of the HTTP answers.

    ``unhealthy`` and ``unready`` return a list of problems, which is empty if all is well. Without
    ``web``, only metrics and health are served.
    """

    metrics: Callable[[str], tuple[bytes, str]]
    unhealthy: Callable[[], tuple[str, ...]]
    unready: Callable[[], tuple[str, ...]]
    web: _LazyWeb | None = None


def application(answers: Answers, names: Collection[str] = ()) -> ASGIApp:
    """Build the ASGI application. The page accepts loopback host names and ``names``."""
    web = answers.web
    if web is None:
        return SecureHeaders(_make_router(answers, None))
    app = _load_at_first_request(OnDemand(lambda: _make_router(answers, web())))
    # Otherwise a web site could read the page through a browser on this machine, by a name that
    # leads to 127.0.0.1 (DNS rebinding).
    allowed_hosts = ["localhost", "127.0.0.1", "[::1]", *names]
    return SecureHeaders(TrustedHostMiddleware(app, allowed_hosts, www_redirect=False))


def _load_at_first_request(load: OnDemand[ASGIApp]) -> ASGIApp:
    async def respond(scope: Scope, receive: Receive, send: Send) -> None:
        app = load() if load.is_loaded else await run_in_threadpool(load)
        await app(scope, receive, send)

    return respond


def _make_router(answers: Answers, web: Web | None) -> ASGIApp:
    def metrics(request: Request) -> Response:
        body, content_type = answers.metrics(request.headers.get("accept", ""))
        return Response(body, headers={"Content-Type": content_type})

    # Async, so that they run on the event loop and never queue behind pages for a worker thread.
    async def healthz(_: Request) -> Response:
        return _health_response(answers.unhealthy())

    async def readyz(_: Request) -> Response:
        return _health_response(answers.unready())

    routes: list[BaseRoute] = [
        Route("/metrics", metrics),
        Route("/healthz", healthz),
        Route("/readyz", readyz),
    ]
    routes += web.routes() if web else [Route("/", lambda _: PlainTextResponse(_PAGE_HINT))]
    error_response = partial(_error_response, web)
    app = Starlette(
        exception_handlers={HTTPException: error_response, Exception: error_response}, routes=routes
    )
    # A redirect would name the host that the client claims to have asked.
    app.router.redirect_slashes = False
    return app


def _error_response(web: Web | None, request: Request, error: Exception) -> Response:
    """Answer with a problem document, an error page or plain text, as the client expects."""
    code = HTTPStatus.INTERNAL_SERVER_ERROR
    detail = ""
    headers = {}
    if isinstance(error, HTTPException):
        code = HTTPStatus(error.status_code)
        headers = dict(error.headers or {})
        detail = "" if error.detail == code.phrase else error.detail
    if web and (response := web.explain_error(request, error, code, headers, detail)):
        return response
    text = f"{code.phrase}: {detail}" if detail else code.phrase
    return PlainTextResponse(f"{text}\n", code, headers)


def _health_response(problems: Sequence[str]) -> Response:
    text = "\n".join(problems) or "ok"
    return PlainTextResponse(f"{text}\n", 503 if problems else 200)


def listen(host: str, port: int) -> Sequence[socket.socket]:
    """Open sockets on a port (0: any free one). ``localhost`` means 127.0.0.1 and ::1.

    Raises OSError.
    """
    if host != "localhost":
        return [_listen(host, port)]
    ipv4 = _listen("127.0.0.1", port)
    try:
        return [ipv4, _listen("::1", ipv4.getsockname()[1])]
    except OSError as error:
        if port and error.errno == errno.EADDRINUSE:
            ipv4.close()
            raise
        return [ipv4]


def _listen(host: str, port: int) -> socket.socket:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    return socket.create_server((host, port), family=family)


class _Connection(H11Protocol):
    """A connection that gets ``silent`` seconds for its first request, and ``seconds`` per answer.

    By itself, uvicorn waits forever for a request, and for a client that doesn't read. If there are
    too many connections, the oldest is closed, so that a new one is always served.
    """

    def __init__(self, silent: float, seconds: float, **uvicorn_options: Any) -> None:
        super().__init__(**uvicorn_options)
        self._silent = silent
        self._seconds = seconds
        self._opened = self.loop.time()
        self._timers: list[asyncio.TimerHandle] = []

    @override
    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        super().connection_made(transport)
        self._restart_timers()
        connections = cast(set[_Connection], self.connections)
        if len(connections) > _MAX_CONNECTIONS:
            _logger.warning(
                "more than %s HTTP connections: the oldest are closed", _MAX_CONNECTIONS
            )
            oldest = min(connections, key=lambda connection: connection._opened)
            connections.discard(oldest)
            oldest.transport.abort()

    @override
    def on_response_complete(self) -> None:
        if not self.transport.is_closing():
            self._restart_timers()
        super().on_response_complete()

    @override
    def connection_lost(self, exc: Exception | None) -> None:
        # A pending timer would keep the closed connection and its buffers in memory.
        self._cancel_timers()
        super().connection_lost(exc)

    def _restart_timers(self) -> None:
        self._cancel_timers()
        self._timers = [
            self.loop.call_later(self._silent, self._close_if_silent),
            self.loop.call_later(self._seconds, self.transport.abort),
        ]

    def _cancel_timers(self) -> None:
        for timer in self._timers:
            timer.cancel()

    def _close_if_silent(self) -> None:
        if getattr(self, "cycle", None) is None:  # there is one from the first request on
            self.transport.abort()


def serve(
    answers: Answers,
    host: str,
    port: int,
    names: Collection[str] = (),
    silent: float = 10.0,
    seconds: float = 60.0,
    *,
    sockets: Sequence[socket.socket] = (),
) -> HttpServer:
    """Start an HTTP server for untrusted clients. Raises OSError.

    Each client has ``silent`` seconds to send a request, and ``seconds`` for each answer.
    ``sockets`` are from an earlier :func:`listen`.
    """
    sockets = sockets or listen(host, port)
    app = application(answers, names)
    protocol = partial(_Connection, silent, seconds)
    # The backlog bounds how many connections are accepted at once, before any can be closed.
    server = HttpServer(app, sockets, http=protocol, backlog=_MAX_CONNECTIONS)
    server.start()
    return server


class SecureHeaders:
    """ASGI: adds the headers of ``SECURE`` to every answer that does not set them itself."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                for name, text in {**SECURE, "Date": formatdate(usegmt=True)}.items():
                    headers.setdefault(name, text)
            await send(message)

        await self._app(scope, receive, send_with_headers)
