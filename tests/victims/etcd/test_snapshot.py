"""A snapshot is checked as it streams by, and nothing of it is kept or quoted."""

import hashlib
import tracemalloc
from collections.abc import Iterator
from contextlib import closing

import pytest

from chaosd.calls import CallFailed
from chaosd.config.model import EtcdCluster
from chaosd.victims.etcd.gateway import HttpGateway
from chaosd.victims.etcd.snapshot import SnapshotVerifier
from tests.victims.etcd.snapshots import DATABASE, DIGEST, to_lines
from tests.victims.etcd.stub import BRIEF, Answers, Stub, http

STREAM_HEAD = b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"


def check(answer: Answers, timeout: float = 60) -> int:
    verifier = SnapshotVerifier()
    with Stub(answer) as stub, closing(HttpGateway()) as gateway:
        gateway.snapshot(EtcdCluster("main", (stub.url,)), stub.url, timeout, verifier.feed)
    return verifier.finish()


@pytest.mark.parametrize("step", [1, 7, 10_000])
def test_it_does_not_matter_where_the_stream_is_cut(step: int) -> None:
    stream = to_lines(DATABASE[:5], DATABASE[5:] + DIGEST[:9], DIGEST[9:]).rstrip()
    verifier = SnapshotVerifier()
    for start in range(0, len(stream), step):
        verifier.feed(stream[start : start + step])
    assert verifier.finish() == len(DATABASE)


@pytest.mark.parametrize(
    ("body", "error"),
    [
        (b"", "ends without a hash"),
        (to_lines(DATABASE), "ends without a hash"),
        (to_lines(hashlib.sha256().digest()), "ends without a hash"),
        (to_lines(DATABASE.upper(), DIGEST), "doesn't match its hash"),
        (to_lines(DATABASE, DIGEST)[:900], "not a snapshot"),
        (to_lines(DATABASE) + b'{"error": {"message": "a Secret"}}\n', "etcd aborted"),
        (b'{"result": {"blob": "a Secret"}}\n', "not a snapshot"),
        (b"{}\n", "not a snapshot"),
        (b"[" * 100_000, "not a snapshot"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_invalid_snapshots(body: bytes, error: str) -> None:
    with pytest.raises(CallFailed, match=error) as raised:
        check(http(body))
    assert "Secret" not in str(raised.value)


def test_an_endless_line_is_refused() -> None:
    def endless(_request: object) -> Iterator[bytes]:
        yield STREAM_HEAD
        while True:
            yield b"x" * 65_536

    with pytest.raises(CallFailed, match="not a snapshot"):
        check(endless)


@pytest.mark.realtime
def test_an_endless_stream_stops_at_the_deadline() -> None:
    def endless(_request: object) -> Iterator[bytes]:
        yield STREAM_HEAD
        while True:
            yield to_lines(DATABASE)

    with pytest.raises(CallFailed, match="in time"):
        check(endless, BRIEF)


@pytest.mark.realtime
def test_memory_does_not_grow_with_the_snapshot() -> None:
    blob = DATABASE * 32
    count = 1024  # 32 MiB

    def large(_request: object) -> Iterator[bytes]:
        yield STREAM_HEAD
        digest = hashlib.sha256()
        line = to_lines(blob)
        for _ in range(count):
            digest.update(blob)
            yield line
        yield to_lines(digest.digest())
        yield b""

    tracemalloc.start()
    try:
        assert check(large) == count * len(blob)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 8 << 20
