"""Check a snapshot as it streams by. It holds every Secret, so none of it is kept or quoted.

etcd sends the database and then its SHA-256, which `etcdutl snapshot restore` checks. The database
is a multiple of 512 bytes, by which etcdutl tells that a hash follows.
(etcd: server/etcdserver/api/v3rpc/maintenance.go, client/v3/snapshot/v3_snapshot.go)
"""

import hashlib

import msgspec
from msgspec import Struct

from chaosd.calls import CallFailed
from chaosd.http import UNREADABLE

_SECTOR = 512
_HASH_BYTES = hashlib.sha256().digest_size
_MAX_LINE_BYTES = 1 << 20  # etcd sends 32 KiB at a time, in base64
_NOT_A_SNAPSHOT = "its answer is not a snapshot"


class _Part(Struct):
    blob: bytes = b""


class _Line(Struct):
    """One message of a stream, as etcd's gateway writes it: a ``result`` or an ``error``."""

    result: _Part | None = None
    error: dict[str, object] | None = None


_DECODER = msgspec.json.Decoder(_Line)


class SnapshotVerifier:
    """Takes the gateway's answer piece by piece. Its memory doesn't grow with the snapshot."""

    def __init__(self) -> None:
        self._hash = hashlib.sha256()
        self._unfinished_line = b""
        self._tail = b""  # the last bytes so far: the hash, if nothing follows
        self._received = 0

    def feed(self, chunk: bytes) -> None:
        """Take the next piece. Raises CallFailed as soon as it can't be a snapshot."""
        *lines, self._unfinished_line = (self._unfinished_line + chunk).split(b"\n")
        for line in filter(None, lines):
            self._add(_decode_blob(line))
        if len(self._unfinished_line) > _MAX_LINE_BYTES:
            raise CallFailed(_NOT_A_SNAPSHOT)

    def finish(self) -> int:
        """The size of the database in bytes. Raises CallFailed unless it matches its hash."""
        self.feed(b"\n")
        size = self._received - _HASH_BYTES
        if size <= 0 or size % _SECTOR:
            raise CallFailed(f"the snapshot ends without a hash, after {self._received} bytes")
        if self._hash.digest() != self._tail:
            raise CallFailed(f"the snapshot of {size} bytes doesn't match its hash")
        return size

    def _add(self, blob: bytes) -> None:
        self._received += len(blob)
        data = self._tail + blob
        self._hash.update(data[:-_HASH_BYTES])
        self._tail = data[-_HASH_BYTES:]


def _decode_blob(line: bytes) -> bytes:
    try:
        message = _DECODER.decode(line)
    except UNREADABLE:
        raise CallFailed(_NOT_A_SNAPSHOT) from None
    if message.error is not None:
        raise CallFailed("etcd aborted the snapshot: see the member's log")
    if message.result is None:
        raise CallFailed(_NOT_A_SNAPSHOT)
    return message.result.blob
