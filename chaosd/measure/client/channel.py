"""A minimal gRPC client, with which chaosd tests a gRPC port during a kill.

chaosd doesn't know an application's methods, so it makes only the standard health call. Even
"unimplemented" shows that the server answers. A connection can also be left open, to see whether a
stopping pod sends GOAWAY, the HTTP/2 frame that tells clients to go elsewhere. This module only
reports statuses and raises errors. Its callers decide what counts as a failure.
"""

import ssl
from contextlib import suppress

# No `lazy` keyword here: an import in the middle of a kill would delay its samples.
from h2 import events
from h2.connection import H2Connection
from h2.exceptions import H2Error

from chaosd.http import Deadline
from chaosd.measure.client.wire import SYSTEM_SOCKETS, USER_AGENT, BadAnswer, Sockets, Wire
from chaosd.measure.service.traffic_choice import HEALTH_CALL

_EMPTY_MESSAGE = bytes(5)  # not compressed, no length: it asks about the server as a whole
_FRAME_HEADER_BYTES = 9
_MAX_FRAME_BYTES = 16_384  # RFC 9113, 4.2
_NOT_HTTP2 = "no HTTP/2 answer"


class GoAway(Exception):
    """The server asked for no more calls on this connection. ``code`` is 0 if nothing is wrong."""

    def __init__(self, code: int) -> None:
        super().__init__(code)
        self.code = code


class Channel(Wire):
    """An HTTP/2 connection to a gRPC server. All methods can raise OSError and GoAway.

    ``BadAnswer`` is an OSError. ``host`` is the name that calls and the TLS handshake ask for.
    """

    protocol = "h2"
    max_bytes = 64 * 1024

    def __init__(
        self,
        address: str,
        port: int,
        host: str,
        deadline: Deadline,
        sockets: Sockets = SYSTEM_SOCKETS,
        *,
        tls: bool,
    ) -> None:
        self._h2 = H2Connection()
        self._host = host
        self._scheme = "https" if tls else "http"
        self._frame = b""
        self.has_spoken = False
        """Whether the peer has sent a frame of HTTP/2."""
        self.grpc_status: int | None = None
        """The gRPC status of the last health call, if it had one."""
        self.headers: dict[bytes, bytes] = {}
        """The headers that began the answer to the last health call."""
        super().__init__(address, port, deadline, host if tls else None, sockets)

    def check_health(self, deadline: Deadline) -> int:
        """Make one health call, return its HTTP status, and set ``grpc_status`` and ``headers``.

        Callers use the gRPC status to tell a proxy's error, such as "unavailable", from the
        application's answer, such as "unimplemented". The reported health isn't read.
        """
        self._send_call(deadline)
        status = b""
        while True:
            for event in self._read_frame(deadline):
                if isinstance(event, events.ResponseReceived | events.TrailersReceived):
                    code = dict(event.headers or ()).get(b"grpc-status", b"")
                    self.grpc_status = int(code) if code.isdigit() and len(code) <= 2 else None
                if isinstance(event, events.ResponseReceived):
                    self.headers = dict(event.headers or ())
                    status = self.headers.get(b":status", b"")
                elif isinstance(event, events.DataReceived):
                    size = event.flow_controlled_length
                    self._h2.acknowledge_received_data(size, event.stream_id)
                elif isinstance(event, events.StreamReset):
                    raise BadAnswer("the call was reset")
                elif isinstance(event, events.StreamEnded):
                    if len(status) != 3 or not status.isdigit():
                        raise BadAnswer(_NOT_HTTP2)
                    return int(status)

    def _send_call(self, deadline: Deadline) -> None:
        headers = {
            ":method": "POST",
            ":scheme": self._scheme,
            ":authority": self._host,
            ":path": HEALTH_CALL,
            "content-type": "application/grpc",
            "te": "trailers",
            "user-agent": USER_AGENT,
        }
        stream = self._h2.get_next_available_stream_id()
        if stream == 1:  # the first call on this connection
            self._h2.initiate_connection()
        try:
            self._h2.send_headers(stream, list(headers.items()))
            self._h2.send_data(stream, _EMPTY_MESSAGE, end_stream=True)
        except H2Error as error:  # the peer's settings allow no further stream, or no data
            raise BadAnswer("it accepts no further call") from error
        self.received = 0  # each call gets ``max_bytes`` of its own
        self.send(self._h2.data_to_send(), deadline)

    def idle(self, deadline: Deadline) -> None:
        """Keep the connection open until the deadline, and answer the server's pings."""
        with suppress(TimeoutError):
            while True:
                self._read_frame(deadline)

    def _read_frame(self, deadline: Deadline) -> list[events.Event]:
        """Read one HTTP/2 frame, send the reply that it needs, and return its events."""
        # Exactly one: given several, h2 would lose a GOAWAY that a PING follows.
        self._fill(_FRAME_HEADER_BYTES, deadline)
        if (length := int.from_bytes(self._frame[:3])) > _MAX_FRAME_BYTES:
            raise BadAnswer(_NOT_HTTP2)
        self._fill(_FRAME_HEADER_BYTES + length, deadline)
        frame, self._frame = self._frame, b""
        try:
            received = self._h2.receive_data(frame)
        except (H2Error, ValueError) as error:
            raise BadAnswer(_NOT_HTTP2) from error
        self.has_spoken = True
        for event in received:
            if isinstance(event, events.ConnectionTerminated):
                raise GoAway(event.error_code or 0)
        if reply := self._h2.data_to_send():
            with suppress(OSError):  # a GOAWAY may still wait to be read
                self.send(reply, deadline)
        return received

    def _fill(self, size: int, deadline: Deadline) -> None:
        """Read until the current frame has ``size`` bytes, and never beyond."""
        while len(self._frame) < size:
            if not (data := self.receive(deadline, size - len(self._frame))):
                raise ConnectionAbortedError("the connection was closed")
            self._frame += data


def call_health(
    address: str, port: int, host: str, deadline: Deadline, sockets: Sockets = SYSTEM_SOCKETS
) -> tuple[Channel, int]:
    """Connect and make the health call. Return the open channel, and the HTTP status.

    Raises OSError and GoAway.
    """
    channel = Channel(address, port, host, deadline, sockets, tls=False)
    try:
        return _call_or_close(channel, deadline)
    except OSError as error:
        if channel.has_spoken or isinstance(error, TimeoutError):
            raise
        # Few pods say whether a gRPC port uses TLS. The peer has rejected plain HTTP/2, so
        # try TLS. If that is rejected too, the first error counts.
        with suppress(ssl.SSLError, ConnectionError):
            return _call_or_close(
                Channel(address, port, host, deadline, sockets, tls=True), deadline
            )
        raise


def _call_or_close(channel: Channel, deadline: Deadline) -> tuple[Channel, int]:
    """Make the health call on a new channel, and close the channel if that fails."""
    try:
        return channel, channel.check_health(deadline)
    except BaseException:
        channel.close()
        raise
