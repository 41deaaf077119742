"""Works out who sends to a frozen server, from the bytes that pile up unread.

The summary's keys are a contract with daemons of other releases. It is ``sockets`` in the
helper's report, and its times are seconds since ``stoppedAt``:

- ``reads``, ``until``, ``longestGap``: the number of complete reads, the time of the last, and the
  longest time between two.
- ``problem``, which ``reader`` adds: ``hostNetwork`` (the pod isn't read), or ``unreadable`` (a
  read failed, or met too many sockets).
- ``peers``: each ``address`` and server ``port`` with an accepted connection that had more
  ``unread`` than a ping. About 25 fit. Each also has:

  - ``sends``, ``firstSent``, ``lastSent``: how many reads found a new call, and when.
  - ``sendsOnOne``: the most ``sends`` on a single connection, if that is fewer.
  - ``closed``: when the caller had closed all those connections.
  - ``queuedUntil``: when it last had a new connection waiting in the accept queue.

- ``leftOut``, ``leftOutClosed``: at least how many peers are missing, and when the last of them
  closed, if all did.

It sees only the one frozen pod. It misses callers that had no accepted connection, calls that the
server had already read, and HTTP/2 that ends at the pod's own proxy. It tells calls from pings by
their size. So it can miss a single tiny call, or a caller that sends very little and closes within
2 seconds.
"""

import json
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass

from chaosd.helper.sockets import Connection, Peer

type Summary = dict[str, object]

MAX_CONNECTIONS = 25_000
MAX_PEERS = 1000
_MAX_PEERS_BYTES = 3200
"""The kubelet keeps 4,096 bytes of a report. The rest is for its other fields."""
_MIN_CALL_BYTES = 29
"""An empty gRPC call whose headers are all indexed. A ping has 17 bytes, and a cancellation 13.

These are the unread bytes in /proc/net/tcp6 of a stopped grpc-go server, without TLS, with TLS 1.3
and with TLS 1.2:

- an idle channel, also with a health ``Watch``: 0, 0, 0
- its keepalive pings, in 40 s: 17, 39, 46
- an idle grpc-go channel that keepalive has closed: 60, 128, 149
- one empty call of grpc-go: 30, 52, 59
- one empty call of grpcio: 57, 79, 86
"""
_TLS_CONTROL_BYTES = frozenset((35, 39, 42, 46))
"""One cancellation or ping, in TLS 1.3 or 1.2. Clients send no second ping before the answer."""
_MAX_GOODBYE_BYTES = 200
"""What an idle channel may send as it closes: a ping, GOAWAY and TLS's close_notify."""


@dataclass(slots=True)
class _Backlog:
    """The unread calls of one connection. Reads are numbered from 0."""

    peer: Peer
    first_read: int
    closed_read: int
    """The read after the last one that saw it open."""
    unread: int = 0
    counted: int = 0
    """What was unread at its last send."""
    sends: int = 0
    """A bit for each read at which it had grown by a call."""


class Tally:
    """Adds up the reads of one freeze, in bounded memory."""

    def __init__(self) -> None:
        self._times: list[float] = []
        self._longest_gap = 0.0
        self._backlogs: dict[int, _Backlog | None] = {}
        """By inode. None is a connection that says nothing about the freeze."""
        self._peers: dict[Peer, Peer] = {}
        """So that a peer's connections share one object."""
        self._queued_until: dict[Peer, float] = {}
        self._has_overflowed = False

    def add(self, seconds: float, connections: Iterable[Connection]) -> None:
        """Add a read that began so long after the freeze did."""
        seconds = round(seconds, 1)
        for connection in connections:
            if connection.inode:
                self._add_accepted(connection, len(self._times))
            elif connection.is_open and connection.peer in self._peers:
                self._queued_until[connection.peer] = seconds
        self._longest_gap = max(self._longest_gap, seconds - max(self._times, default=0))
        self._times.append(seconds)

    def _add_accepted(self, connection: Connection, read: int) -> None:
        peer, inode, unread, is_open = connection
        is_new = inode not in self._backlogs
        if is_new:
            if not (_is_call(unread) if is_open else unread > _MAX_GOODBYE_BYTES):
                return
            has_room = peer in self._peers or len(self._peers) < MAX_PEERS
            if not has_room or len(self._backlogs) >= MAX_CONNECTIONS:
                self._has_overflowed = True
                return
            self._backlogs[inode] = _Backlog(self._peers.setdefault(peer, peer), read, read)
        backlog = self._backlogs[inode]
        if backlog is None:
            return
        # Another container reads it, or it was closed before the freeze.
        if unread < backlog.unread or (read == 0 and not is_open):
            self._backlogs[inode] = None
            return
        backlog.unread = unread
        if is_new or (is_open and _is_call(unread - backlog.counted)):
            backlog.sends |= 1 << read
            backlog.counted = unread
        if is_open:
            backlog.closed_read = read + 1

    def summarize(self) -> Summary:
        """Describe as many peers as fit into a report, those that stayed longest first."""
        by_peer: dict[Peer, list[_Backlog]] = defaultdict(list)
        for backlog in filter(None, self._backlogs.values()):
            by_peer[backlog.peer].append(backlog)
        ranked = sorted(by_peer.values(), key=_rank, reverse=True)
        peers = []
        room = _MAX_PEERS_BYTES
        for backlogs in ranked:
            entry = self._describe(backlogs)
            room -= len(json.dumps(entry) + ", ")
            if room < 0:
                break
            peers.append(entry)
        left_out = ranked[len(peers) :]
        is_rest_known = left_out and not self._has_overflowed
        return _without_none(
            reads=len(self._times),
            until=max(self._times, default=0),
            longestGap=round(self._longest_gap, 1),
            leftOut=len(left_out) + self._has_overflowed,
            leftOutClosed=self._closed_at(left_out[0]) if is_rest_known else None,
            peers=peers,
        )

    def _describe(self, backlogs: list[_Backlog]) -> Summary:
        peer = backlogs[0].peer
        sends = 0
        for backlog in backlogs:
            sends |= backlog.sends
        most = max(backlog.sends.bit_count() for backlog in backlogs)
        return _without_none(
            address=peer.address,
            port=peer.port,
            unread=sum(backlog.unread for backlog in backlogs),
            sends=sends.bit_count(),
            sendsOnOne=most if most < sends.bit_count() else None,
            firstSent=self._times[min(backlog.first_read for backlog in backlogs)],
            lastSent=self._times[sends.bit_length() - 1],
            closed=self._closed_at(backlogs),
            queuedUntil=self._queued_until.get(peer),
        )

    def _closed_at(self, backlogs: list[_Backlog]) -> float | None:
        read = max(backlog.closed_read for backlog in backlogs)
        return self._times[read] if read < len(self._times) else None


def _is_call(size: int) -> bool:
    return size >= _MIN_CALL_BYTES and size not in _TLS_CONTROL_BYTES


def _rank(backlogs: list[_Backlog]) -> tuple[int, int]:
    """How long a peer stayed, and then how long it sent."""
    stayed = max(backlog.closed_read for backlog in backlogs)
    return stayed, max(backlog.sends for backlog in backlogs)


def _without_none(**fields: object) -> Summary:
    return {name: value for name, value in fields.items() if value is not None}
