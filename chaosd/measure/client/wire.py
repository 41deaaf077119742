"""The TCP or TLS connection below chaosd's test requests, with limits on time and size.

During a kill, chaosd calls pods that it doesn't control, and that may hang or send without end. So
each wait ends at a deadline, and each connection reads a limited number of bytes. The HTTP/1.1 and
gRPC clients are subclasses of :class:`Wire`. Each failure is an OSError, which the caller turns
into a sample. :class:`Silence` lets it tell a pod that hangs from a slow network.
"""

import encodings.idna  # noqa: F401 - else the first TLS connection imports it, during a kill
import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache

from chaosd.http import Deadline, client_context

USER_AGENT = "chaosd-service-check"


class BadAnswer(OSError):
    """The peer sent too much, or something else than the protocol allows."""


class Silence(TimeoutError):
    """The peer had accepted the connection, and then sent nothing for so many ``seconds``.

    The kernel did that waiting, so a pause of this process can't cause it.
    """

    def __init__(self, seconds: float) -> None:
        super().__init__("timed out")
        self.seconds = seconds


@contextmanager
def _waiting(connection: socket.socket, deadline: Deadline) -> Iterator[None]:
    """Wait for the peer until the deadline. Raises Silence."""
    seconds = _seconds_left(deadline)
    connection.settimeout(seconds)
    try:
        yield
    except TimeoutError:
        raise Silence(seconds) from None


class Sockets:
    """Opens the connections of a check. A test can pass simulated ones instead."""

    def connect(self, address: str, port: int, timeout: float) -> socket.socket:
        """Open a TCP connection. Raises OSError.

        An IP address skips the resolver, which would add a third to the CPU of each try.
        """
        return self._open(address, port, timeout)

    def _open(
        self, address: str, port: int, timeout: float, source_port: int | None = None
    ) -> socket.socket:
        """Open a TCP connection, from ``source_port`` if one is given and ``address`` is an IP."""
        if not 0 < port <= 65535:
            raise OSError(f"port {port} is out of range")
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        try:
            socket.inet_pton(family, address)
        except OSError:  # a host name, which needs the resolver
            return socket.create_connection((address, port), timeout)
        connection = socket.socket(family)
        try:
            connection.settimeout(timeout)
            if source_port is not None:  # connections to other addresses may have it too
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                connection.bind(("", source_port))
            connection.connect((address, port))
        except BaseException:
            connection.close()
            raise
        return connection

    def start_tls(self, connection: socket.socket, host: str, protocol: str) -> socket.socket:
        """Make the TLS handshake, and ask for ``protocol`` in it (ALPN). Raises OSError."""
        context = unverified_context(protocol)
        # A Host header can have a port, and a server name in TLS can't. IPv6 has several colons.
        name = host.partition(":")[0] if host.count(":") == 1 else host
        return context.wrap_socket(connection, server_hostname=name)


SYSTEM_SOCKETS = Sockets()


class Wire:
    """A TCP connection, with TLS if ``tls_host`` is given. All methods can raise OSError."""

    protocol = "http/1.1"
    """The protocol to ask for in the TLS handshake (ALPN)."""
    max_bytes = 16 * 2**20
    """Once more bytes than this have come, the next read raises BadAnswer."""

    def __init__(
        self, address: str, port: int, deadline: Deadline, tls_host: str | None, sockets: Sockets
    ) -> None:
        self._socket = sockets.connect(address, port, _seconds_left(deadline))
        self.received = 0
        """How many bytes have come."""
        try:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls_host is not None:
                with _waiting(self._socket, deadline):
                    self._socket = sockets.start_tls(self._socket, tls_host, self.protocol)
        except OSError:
            self.close()
            raise

    def send(self, data: bytes, deadline: Deadline) -> None:
        self._socket.settimeout(_seconds_left(deadline))
        self._socket.sendall(data)

    def receive(self, deadline: Deadline, size: int = 65_536) -> bytes:
        """Read up to ``size`` bytes; none if the peer has closed the connection."""
        if self.received > self.max_bytes:
            raise BadAnswer(f"it sent more than {self.max_bytes // 1024} KiB")
        with _waiting(self._socket, deadline):
            data = self._socket.recv(size)
        self.received += len(data)
        return data

    def close(self) -> None:
        self._socket.close()


def _seconds_left(deadline: Deadline) -> float:
    """Return the seconds until the deadline. Raises TimeoutError if it has passed."""
    if (left := deadline.left) <= 0:
        raise TimeoutError
    return left


@cache
def unverified_context(protocol: str = Wire.protocol) -> ssl.SSLContext:
    """Build the TLS settings for test requests, once for each protocol."""
    context = client_context()
    # Like the kubelet's probes, chaosd checks no certificate: it sends no secret and keeps no body.
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    return context
