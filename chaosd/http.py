"""Send one HTTP request exactly once, with one deadline for the complete response.

urllib3 does the HTTP. This module adds two things that it lacks. Its timeout applies to each read,
so a slow server could hold a request for days. And its exceptions don't reliably separate "not
sent" from "unanswered". Fencing needs that difference: a kill that was not sent is over, but one
that is unanswered may still take effect.
"""

import hashlib
import io
import os
import re
import socket
import ssl
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import cache, lru_cache, partial
from http.client import BadStatusLine, HTTPException, HTTPResponse
from pathlib import Path
from threading import Lock
from typing import Any, override
from urllib.parse import urlsplit

import msgspec
import urllib3
from msgspec import Struct
from urllib3.exceptions import ClosedPoolError, HTTPError, LocationValueError
from urllib3.exceptions import TimeoutError as Urllib3Timeout

from chaosd.calls import AnswerTooLarge, NotSent, Unanswered
from chaosd.cleartext import REFUSAL, is_private
from chaosd.config.model import TlsFiles

MAX_BODY_BYTES = 4 << 20
"""Bytes of an answer that :class:`Client` reads at once; more is refused."""
_MAX_HOSTS = 100
_MAX_POOLS = 20
_MAX_IDLE_CONNECTIONS = 8
"""Connections to one host that are kept alive."""
_MAX_MESSAGE_LENGTH = 200
_CHUNK_BYTES = 64 << 10
_MAX_PASSWORD_BYTES = 64 << 10
_SHARED_MEMORY = "/dev/shm"  # noqa: S108 - tempfile makes the file, for its owner alone
_CERTIFICATE_ALERT = re.compile("ALERT.*(CERTIFICATE|UNKNOWN_CA)")
"""OpenSSL's reason codes for a peer that rejects our certificate."""

UNREADABLE = (msgspec.MsgspecError, ValueError, RecursionError)
"""What decoding can raise. msgspec doesn't wrap the errors for deep nesting and invalid UTF-8."""

type Sink = Callable[[bytes], None]
"""Takes the body of an answer piece by piece. It may raise CallFailed to stop reading."""
type IsPrivate = Callable[[str, str], bool]
"""Takes a host and its IP address, like :func:`chaosd.cleartext.is_private`."""


class Deadline:
    """The moment ``timeout`` seconds from now, on the monotonic clock."""

    def __init__(self, timeout: float) -> None:
        self._ends = time.monotonic() + timeout

    @property
    def left(self) -> float:
        """Seconds until the deadline; negative once it has passed."""
        return self._ends - time.monotonic()


class Reply(Struct, frozen=True):
    """An HTTP response with any status. The keys of ``headers`` are in lower case."""

    status: int
    headers: Mapping[str, str]
    body: bytes


def exchange(  # noqa: PLR0913 - the parts of one request
    pool: urllib3.PoolManager,
    method: str,
    url: str,
    server: str,
    deadline: Deadline,
    headers: Mapping[str, str],
    body: bytes | None = None,
    max_bytes: int | None = None,
    *,
    sink: Sink | None = None,
    cleartext_to: IsPrivate | None = None,
) -> Reply:
    """Send one request and read the complete response.

    ``pool`` must have passed through :func:`enforce_deadlines`. ``server`` names the server in
    errors. The body may have up to ``max_bytes``. With status 200, a ``sink`` gets the body
    instead, at any length. A request with a credential names where it may go over ``http`` in
    ``cleartext_to``. No redirect is followed.

    Raises NotSent if nothing left this process, and Unanswered if the request may have left and no
    complete response came. After a TLS failure, ``__cause__`` is the SSL error.
    """
    remaining = deadline.left
    if remaining <= 0:
        raise NotSent(f"{server}: no time is left")
    with _restrict(url, deadline, cleartext_to), _translate_errors(server):
        response = pool.request(
            method,
            url,
            body=body,
            headers=headers,
            timeout=urllib3.Timeout(total=remaining),
            retries=False,
            redirect=False,
            preload_content=False,
        )
        try:
            content = _read_body(response, max_bytes, sink)
        finally:
            response.close()  # a fully read response has already returned its connection
    if max_bytes is not None and len(content) > max_bytes:
        raise AnswerTooLarge(f"{server}: the answer has more than {max_bytes} bytes")
    return Reply(
        response.status, {key.lower(): text for key, text in response.headers.items()}, content
    )


@contextmanager
def _restrict(url: str, deadline: Deadline, cleartext_to: IsPrivate | None) -> Iterator[None]:
    """Tell the connection that urllib3 picks how long it has, and to whom it may send."""
    token = _deadline.set(deadline)
    allows = None if url.lower().startswith("https:") else cleartext_to
    guard = _check_peer.set(partial(_require_private, allows, url) if allows else None)
    try:
        yield
    finally:
        _deadline.reset(token)
        _check_peer.reset(guard)


def _require_private(allows: IsPrivate, url: str, connection: Any) -> None:
    """Judge the address that is connected: a name may resolve differently each time."""
    host = urlsplit(url).hostname or ""
    if connection.sock is None:
        connection.connect()
    # Only a proxy knows where it finds a name.
    if not allows(host, host if connection.proxy else connection.sock.getpeername()[0]):
        raise _NotConnected(REFUSAL)


def _read_body(
    response: urllib3.BaseHTTPResponse, max_bytes: int | None, sink: Sink | None
) -> bytes:
    """Read the body, and stop once it has more than ``max_bytes``.

    One large read would copy a compressed page of a list three times, each time into memory that
    the kernel has to clear first. Small chunks reuse theirs.
    """
    body = io.BytesIO()
    write = sink if sink and response.status == 200 else body.write
    most = sys.maxsize if max_bytes is None else max_bytes + 1
    while body.tell() < most and (chunk := response.read(min(_CHUNK_BYTES, most - body.tell()))):
        write(chunk)
    return body.getvalue()


def enforce_deadlines(pool: urllib3.PoolManager) -> urllib3.PoolManager:
    """Make each connection of ``pool`` obey the deadline of the request that it carries."""
    classes = pool.pool_classes_by_scheme
    pool.pool_classes_by_scheme = {
        scheme: _deadline_pool_class(pool_class) for scheme, pool_class in classes.items()
    }
    return pool


class Client:
    """An HTTP client that keeps connections alive and uses no proxy. Thread-safe.

    With a ``deadline``, all its requests share that one, in place of their own.
    """

    def __init__(
        self, cleartext_to: IsPrivate = is_private, deadline: Deadline | None = None
    ) -> None:
        self._cleartext_to = cleartext_to
        self._deadline = deadline
        self._lock = Lock()
        # urllib3 closes a pool's connections when the pool is garbage collected.
        self._pool = lru_cache(_MAX_POOLS)(_new_pool)

    def send(
        self,
        tls: TlsFiles | None,
        url: str,
        body: bytes | None,
        deadline: Deadline,
        authorization: str = "",
        sink: Sink | None = None,
        *,
        extra: Mapping[str, str] | None = None,
        has_secret: bool = False,
    ) -> Reply:
        """POST ``body`` as JSON, or GET if there is none, and read the response (4 MiB at most).

        Changes to the files of ``tls`` take effect at once. With status 200, a ``sink`` gets the
        body, which may then have any size. ``extra`` has more headers. With ``authorization``, or
        if it ``has_secret`` elsewhere, a request goes over ``http`` only to a private address.
        """
        deadline = self._deadline or deadline
        origin = url_origin(url)
        headers = {"Accept": "application/json", "User-Agent": "chaosd", **(extra or {})}
        if body is not None:
            headers["Content-Type"] = "application/json"
        if authorization:
            headers["Authorization"] = authorization
        files = (tls or TlsFiles()) if origin.startswith("https:") else None
        digest = digest_of(files) if files else b""
        with self._lock:
            pool = self._pool(files, digest)
        method = "GET" if body is None else "POST"
        parts = urlsplit(url)
        target = origin + (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
        return exchange(
            pool,
            method,
            target,
            origin,
            deadline,
            headers,
            body,
            max_bytes=MAX_BODY_BYTES,
            sink=sink,
            cleartext_to=self._cleartext_to if authorization or has_secret else None,
        )

    def close(self) -> None:
        """Close idle connections. The others close when their response has arrived."""
        self._pool.cache_clear()


def _new_pool(tls: TlsFiles | None, _digest: bytes) -> urllib3.PoolManager:
    """Create a pool. ``_digest`` is part of the cache key, so changed files get a new pool."""
    context = None
    name = None
    if tls:
        context = context_of(tls)
        name = tls.server_name or None
    return enforce_deadlines(
        urllib3.PoolManager(
            _MAX_HOSTS, maxsize=_MAX_IDLE_CONNECTIONS, ssl_context=context, server_hostname=name
        )
    )


def url_origin(url: str) -> str:
    """Return the scheme, host and port of a URL, without user, password, path or query."""
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        raise NotSent("the address is not a valid URL") from None
    host = parts.hostname or ""
    if parts.scheme not in ("http", "https") or not host:
        raise NotSent(f"{parts.scheme}://{host} is not an http or https URL")
    host = f"[{host}]" if ":" in host else host
    return f"{parts.scheme}://{host}" + (f":{port}" if port is not None else "")


def read_token(path: str) -> str:
    """Read a token from a file; "" if ``path`` is empty. Raises NotSent if it is unusable.

    It is never cached: the files of a Secret volume change when the Secret is rotated.
    """
    if not path:
        return ""
    try:
        token = Path(path).read_text("utf-8-sig", "replace").strip()
    except (OSError, ValueError) as error:
        raise NotSent(f"can't read the token from {path}: {describe_os_error(error)}") from None
    if not token or any(not "!" <= char <= "~" for char in token):  # RFC 9110, section 5.5
        raise NotSent(f"{path} must hold a token and nothing else, in ASCII without spaces")
    return token


def read_password(path: str) -> str:
    """Read a password from a file. Raises NotSent, which never quotes the content."""
    try:
        with Path(path).open("rb") as file:
            content = file.read(_MAX_PASSWORD_BYTES + 1)
    except (OSError, ValueError) as error:
        raise NotSent(f"can't read the password from {path}: {describe_os_error(error)}") from None
    try:
        password = content.decode("utf-8-sig").rstrip("\r\n")
    except UnicodeDecodeError:
        password = ""
    if not password or len(content) > _MAX_PASSWORD_BYTES:
        raise NotSent(f"{path} must hold the password and nothing else, in at most 64 KiB of UTF-8")
    return password


def printable_line(text: str, *secrets: str) -> str:
    """Turn text from a server into one short printable line, with ``secrets`` redacted."""
    for secret in sorted(filter(None, secrets), key=len, reverse=True):
        text = text.replace(secret, "[redacted]")
    printable = "".join(char if char.isprintable() else " " for char in text)
    return " ".join(printable.split())[:_MAX_MESSAGE_LENGTH]


_deadline: ContextVar[Deadline] = ContextVar("deadline")
_check_peer: ContextVar[Callable[[Any], None] | None] = ContextVar("check_peer", default=None)


class _NotConnected(Exception):
    """Connecting failed, so no request was sent."""


class _DeadlineConnection:
    """A mixin for urllib3's connections that marks failures to connect, and reads a refusal."""

    def connect(self) -> None:
        try:
            super().connect()  # type: ignore[misc]
        except (HTTPError, HTTPException, OSError, ValueError) as error:
            raise _NotConnected from error
        if _deadline.get().left <= 0:  # each address of a name may take as long as is left
            self.close()  # type: ignore[attr-defined]
            raise _NotConnected from TimeoutError()

    def request(self, *args: Any, **kwargs: Any) -> None:
        if check_peer := _check_peer.get():
            check_peer(self)
        # A server that hangs up may have said why, in a TLS alert or a response. urllib3 goes on
        # to read that after a broken pipe, but some versions of Python report one as an EOF.
        with suppress(ssl.SSLEOFError):
            super().request(*args, **kwargs)  # type: ignore[misc]


class _DeadlineReader(io.RawIOBase):
    """Reads from a socket until the request's deadline."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self._file = connection.makefile("rb", buffering=0)
        self._deadline = _deadline.get()

    def makefile(self, _mode: str) -> io.BufferedReader:
        """Stand in for ``socket.makefile``, which ``HTTPResponse`` calls."""
        return io.BufferedReader(self)

    @override
    def readable(self) -> bool:
        return True

    @override
    def readinto(self, buffer: Any) -> int | None:
        left = self._deadline.left
        if left <= 0:
            raise TimeoutError
        self._connection.settimeout(left)
        return self._file.readinto(buffer)

    @override
    def close(self) -> None:
        self._file.close()
        super().close()


class _DeadlineResponse(HTTPResponse):
    def __init__(self, sock: Any, *args: Any, **kwargs: Any) -> None:
        super().__init__(_DeadlineReader(sock), *args, **kwargs)  # type: ignore[arg-type]


@cache
def _deadline_pool_class(pool_class: type[Any]) -> type[Any]:
    """Subclass a urllib3 pool so that its connections obey deadlines."""
    attributes = {"response_class": _DeadlineResponse}
    connection = type(
        "BoundedConnection", (_DeadlineConnection, pool_class.ConnectionCls), attributes
    )
    return type(pool_class.__name__, (pool_class,), {"ConnectionCls": connection})


@contextmanager
def _translate_errors(server: str) -> Iterator[None]:
    """Turn urllib3's exceptions into NotSent or Unanswered."""
    try:
        yield
    except _NotConnected as error:
        cause = _root_cause(error)
        timed_out = isinstance(cause, TimeoutError | Urllib3Timeout)
        reason = "no connection in time" if timed_out else _describe_failure(cause)
        raise NotSent(f"{server}: {reason}") from cause
    except (LocationValueError, ClosedPoolError) as error:
        raise NotSent(f"{server}: {_describe_failure(error)}") from None
    except (HTTPError, OSError) as error:
        cause = _root_cause(error)
        timed_out = isinstance(cause, TimeoutError | Urllib3Timeout)
        reason = (
            "no complete answer in time"
            if timed_out
            else f"no complete answer: {_describe_failure(cause)}"
        )
        raise Unanswered(f"{server}: {reason}") from cause
    except ValueError:
        # http.client's message quotes the offending header, which may be a secret.
        raise Unanswered(f"{server}: the request or its answer is not valid HTTP") from None


def got_no_http(error: Exception) -> bool:
    """Whether the server hung up or answered in another protocol, as a port for gRPC does."""
    causes = (BadStatusLine, ssl.SSLEOFError, ConnectionResetError, BrokenPipeError)
    return isinstance(error.__cause__, causes)


def _root_cause(error: BaseException) -> BaseException:
    """Unwrap the system's error from the exceptions that urllib3 puts around it."""
    while True:
        inner = [
            wrapped
            for wrapped in (error.__cause__, *error.args)
            if isinstance(wrapped, BaseException)
        ]
        if not inner:
            return error
        error = inner[0]


def _describe_failure(cause: BaseException) -> str:
    if isinstance(cause, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted: {cause.verify_message}"
    reason = describe_os_error(cause)
    if isinstance(cause, ssl.SSLError) and cause.reason:
        refused = _CERTIFICATE_ALERT.search(cause.reason)
        return f"it refuses our certificate: {reason}" if refused else f"TLS: {reason}"
    return " ".join(reason.split())[:_MAX_MESSAGE_LENGTH]


def client_context() -> ssl.SSLContext:
    """Create the TLS context for an outgoing connection. The caller loads the CAs to trust.

    It checks chain, name and dates, and needs TLS 1.2 or later, as Kubernetes' own clients do.
    Python's default context would refuse certificates without key identifiers, which Amazon
    EKS issues.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.hostname_checks_common_name = False
    # An intermediate certificate may be all that is trusted.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def load_certificate(context: ssl.SSLContext, cert: str, key: str = "") -> None:
    """Load a client certificate into the context. Raises OSError or ValueError."""
    context.load_cert_chain(cert, key or None, password=_refuse_password)


@contextmanager
def as_file(content: bytes) -> Iterator[str]:
    """Yield the path of a temporary file with ``content``, in memory where possible.

    OpenSSL reads client certificates only from files, and the root file system may be read-only.
    """
    if hasattr(os, "memfd_create"):
        with os.fdopen(os.memfd_create("chaosd"), "wb") as file:
            file.write(content)
            file.flush()
            yield f"/proc/self/fd/{file.fileno()}"
    else:  # macOS, and conda-forge's Python on Linux
        folder = _SHARED_MEMORY if os.access(_SHARED_MEMORY, os.W_OK) else None
        with tempfile.NamedTemporaryFile(dir=folder) as named:
            named.write(content)
            named.flush()
            yield named.name


def _refuse_password() -> str:
    # Without this callback, OpenSSL prompts on the terminal.
    raise ValueError("the key is encrypted, and there is no password for it")


def digest_of(tls: TlsFiles) -> bytes:
    """Hash the content of the TLS files. Raises NotSent if one can't be read."""
    content = hashlib.sha256()
    for name in (tls.ca, tls.cert, tls.key):
        try:
            content.update(hashlib.sha256(Path(name).read_bytes() if name else b"").digest())
        except (OSError, ValueError) as error:
            raise NotSent(f"can't read {name}: {describe_os_error(error)}") from None
    return content.digest()


def context_of(tls: TlsFiles) -> ssl.SSLContext:
    """Create a TLS context from these files.

    Raises NotSent if a file is unusable, or if the key doesn't match the certificate, as happens
    while both are being replaced.
    """
    context = client_context()
    try:
        if tls.ca:
            context.load_verify_locations(cafile=tls.ca)
        else:
            context.load_default_certs()
    except (OSError, ValueError) as error:
        raise NotSent(
            f"can't use {tls.ca} as certificates to trust: {describe_os_error(error)}"
        ) from None
    if tls.cert:
        try:
            load_certificate(context, tls.cert, tls.key)
        except (OSError, ValueError) as error:
            files = f"{tls.cert} with the key in {tls.key}" if tls.key else tls.cert
            raise NotSent(
                f"can't use the certificate {files}: {describe_os_error(error)}"
            ) from None
    return context


def describe_os_error(error: BaseException) -> str:
    """Describe an error in the words of the operating system or of OpenSSL."""
    if isinstance(error, ssl.SSLError) and error.reason:
        return error.reason.replace("_", " ").lower()
    if isinstance(error, OSError) and error.strerror:
        return error.strerror
    return str(error) or type(error).__name__
