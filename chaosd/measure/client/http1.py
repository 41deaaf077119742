"""The HTTP/1.1 client with which chaosd sends test requests to a workload during a kill.

It sends only GETs, and reads only what a check needs: the status, the *head* (status line and
headers), the first bytes of the body, and whether the response was complete. Its callers decide
what is a failure. A workload may answer anything, so each part has a limit.

The library h11 decides where a body ends and whether the connection stays open. It gets only the
headers that say so (the *framing*): it rejects sloppy ones that real callers accept, and a long one
can cost it seconds of CPU.
"""

import re
from contextlib import suppress
from http import HTTPStatus

import h11

from chaosd.http import Deadline
from chaosd.measure.client.wire import SYSTEM_SOCKETS, USER_AGENT, BadAnswer, Sockets, Wire

NO_ANSWER = "no HTTP answer"
_MAX_HEAD_BYTES = 64 * 1024
_MAX_DISCARDED_BYTES = 64 * 1024
_BODY_START_BYTES = 256
_MAX_INTERIM_RESPONSES = 100
_MAX_FRAMING_BYTES = 4096
"""What h11 gets at once. Its time for an invalid line grows with the square of the length."""
_STATUS = re.compile(rb"HTTP/[0-9]\.[0-9] ([1-5][0-9][0-9])")
_STATUS_BYTES = len("HTTP/1.1 200")
_END_OF_HEAD = re.compile(rb"\n\r{0,2}\n")
_FRAMING_HEADER = re.compile(
    rb"\n(?:connection|content-length|transfer-encoding):.*(?:\n[ \t].*)*", re.IGNORECASE
)


class ClosedEarly(ConnectionAbortedError):
    """The peer closed the connection before the end of its response."""

    def __init__(self) -> None:
        super().__init__("the connection was closed")


class HttpConnection(Wire):
    """A connection for one request after the other. All methods can raise OSError.

    Call ``get``, optionally ``read_head``, and then ``read_to_end`` or ``discard_rest``.
    """

    max_pieces = 100
    """In how many pieces a head may come, and again a body. A server that drips single bytes must
    not cost CPU."""

    def __init__(
        self,
        address: str,
        port: int,
        deadline: Deadline,
        tls_host: str | None,
        sockets: Sockets = SYSTEM_SOCKETS,
    ) -> None:
        super().__init__(address, port, deadline, tls_host, sockets)
        self.is_closed = False
        """Whether the peer was seen to close the connection."""
        self.is_kept = False
        """Whether the connection may be used for another request."""
        self._buffer = b""  # begins with the current head
        self._head_reads = 0
        self._response_start = 0  # how many bytes earlier responses had

    def get(
        self,
        host: str,
        path: str,
        deadline: Deadline,
        *,
        keep: bool = False,
        proto: str | None = None,
    ) -> int:
        """Send a GET, and return its final status as soon as that arrives.

        Interim responses, such as 103 Early Hints, are skipped. With ``keep``, the server isn't
        asked to close the connection. ``proto`` is the value of ``X-Forwarded-Proto``.
        """
        self.is_kept, self._buffer, self._head_reads = False, b"", 0
        self._response_start = self.received
        head = f"GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: {USER_AGENT}\r\nAccept: */*\r\n"
        head += f"X-Forwarded-Proto: {proto}\r\n" if proto else ""
        head += "\r\n" if keep else "Connection: close\r\n\r\n"
        self.send(head.encode("ascii"), deadline)
        for _ in range(_MAX_INTERIM_RESPONSES):
            while len(self._buffer) < _STATUS_BYTES:
                self._receive_head(deadline)
            if not (status_line := _STATUS.match(self._buffer)):
                raise BadAnswer(NO_ANSWER)
            status = int(status_line[1])
            if status >= HTTPStatus.OK or status == HTTPStatus.SWITCHING_PROTOCOLS:
                return status
            interim = self.read_head(deadline)
            self._buffer = self._buffer[len(interim) :]
        raise BadAnswer(NO_ANSWER)

    def read_head(self, deadline: Deadline) -> bytes:
        """Wait for all headers, and return them as they were sent, with the status line."""
        start = 0
        while not (end := _END_OF_HEAD.search(self._buffer, start)):
            # The end of the head may lie across two reads. What came before needs no second search.
            start = max(0, len(self._buffer) - len(b"\n\r\r"))
            self._receive_head(deadline)
        return self._buffer[: end.end()]

    def read_to_end(self, deadline: Deadline) -> bytes:
        """Read the body, and return its first bytes. Raises ClosedEarly if it is cut short."""
        head = self.read_head(deadline)
        self._buffer = self._buffer[len(head) :]
        parser = _build_body_parser(head)
        start = b""
        for _ in range(self.max_pieces):
            event = self._next_event(parser, deadline)
            if isinstance(event, h11.Data):
                start += event.data[: _BODY_START_BYTES - len(start)]
            elif isinstance(event, h11.EndOfMessage):
                # Bytes beyond the response would be taken for the answer to the next request.
                is_spoiled = bool(self._buffer or parser.trailing_data[0]) or self.is_closed
                self.is_kept = parser.their_state is h11.DONE and not is_spoiled
                return start
        raise BadAnswer(f"it answered in more than {self.max_pieces:,} pieces")

    def discard_rest(self, deadline: Deadline) -> bytes:
        """Read the rest of the response without parsing it. Never raises.

        A server would log a broken pipe if chaosd hung up at once. Returns the first bytes after
        the head, as they were sent.
        """
        with suppress(OSError):
            for _ in range(self.max_pieces):
                if self.received >= _MAX_DISCARDED_BYTES or self.is_closed:
                    break
                self._receive_more(deadline)
        head = _END_OF_HEAD.search(self._buffer)
        return self._buffer[head.end() : head.end() + _BODY_START_BYTES] if head else b""

    @property
    def head_so_far(self) -> bytes:
        """The status line and the headers that have come, until ``read_to_end`` drops them."""
        return _END_OF_HEAD.split(self._buffer, maxsplit=1)[0]

    def _receive_head(self, deadline: Deadline) -> None:
        """Read more of a head, within its limits. Raises BadAnswer and ClosedEarly."""
        self._head_reads += 1
        size = self.received - self._response_start
        if self._head_reads > self.max_pieces or size >= _MAX_HEAD_BYTES:
            raise BadAnswer(NO_ANSWER)
        self._receive_more(deadline)
        if self.is_closed:
            raise ClosedEarly

    def _receive_more(self, deadline: Deadline) -> None:
        data = self.receive(deadline)
        self.is_closed = not data
        self._buffer += data

    def _next_event(self, parser: h11.Connection, deadline: Deadline) -> object:
        """Feed the parser until it has a piece of the body, its end, or another event."""
        if deadline.left <= 0:  # one read can hold thousands of events
            raise TimeoutError
        try:
            while (event := parser.next_event()) is h11.NEED_DATA:
                if not self._buffer:
                    self._receive_more(deadline)
                parser.receive_data(self._buffer[:_MAX_FRAMING_BYTES])
                self._buffer = self._buffer[_MAX_FRAMING_BYTES:]
        except h11.RemoteProtocolError as error:
            raise (ClosedEarly() if self.is_closed else BadAnswer(NO_ANSWER)) from error
        return event


def _build_body_parser(head: bytes) -> h11.Connection:
    """Build a parser for the body that follows ``head``. Raises BadAnswer."""
    framing = b"".join((head[:_STATUS_BYTES], *_FRAMING_HEADER.findall(head), b"\n\n"))
    if len(framing) > _MAX_FRAMING_BYTES:
        raise BadAnswer(NO_ANSWER)
    parser = h11.Connection(h11.CLIENT, max_incomplete_event_size=_MAX_FRAMING_BYTES)
    parser.receive_data(framing)
    return parser
