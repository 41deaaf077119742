"""The summary of a freeze. The sizes are those that grpc-go and grpcio sent to a stopped server."""

import json
from typing import Any

import pytest

from chaosd.helper.sockets import Connection, Peer
from chaosd.helper.tally import MAX_CONNECTIONS, MAX_PEERS, Tally


def connection(number: int, unread: int, *, peer: int = 1, is_open: bool = True) -> Connection:
    return Connection(Peer(f"{peer:08X}", 50051), number, unread, is_open)


def summarize(*reads: list[Connection]) -> Any:
    tally = Tally()
    for number, read in enumerate(reads):
        tally.add(2 * number, read)
    return tally.summarize()


def peers_of(sizes: str) -> Any:
    """One connection's unread bytes at each read: `c` is closed, and `-` not listed."""
    reads = (
        [] if size == "-" else [connection(1, int(size.rstrip("c")), is_open="c" not in size)]
        for size in sizes.split()
    )
    return summarize(*reads)["peers"]


@pytest.mark.parametrize(
    "sizes",
    [
        pytest.param("0 17 60c", id="idle with keepalive"),
        pytest.param("0 39 128c", id="the same with TLS 1.3"),
        pytest.param("0 46 149c", id="the same with TLS 1.2"),
        pytest.param("500c 500c", id="closed before the freeze"),
        pytest.param("100 0 200 300 400 -", id="read by another container"),
    ],
)
def test_what_is_no_caller(sizes: str) -> None:
    assert peers_of(sizes) == []


@pytest.mark.parametrize(
    ("sizes", "sends", "last_sent", "closed"),
    [
        pytest.param("0 30 30 30", 1, 2, None, id="the smallest call"),
        pytest.param("0 51 102 153 197", 4, 8, None, id="small calls"),
        pytest.param("0 39 78 117 156", 2, 8, None, id="calls as large as a ping"),
        pytest.param("0 60 95 134", 2, 6, None, id="one call, its cancellation and a ping"),
        pytest.param("0 416 884 927c 927c", 2, 4, 6, id="closed"),
        pytest.param("0 416 - -", 1, 2, 4, id="reset"),
        pytest.param("0 1079c 1079c", 1, 2, 2, id="sent and closed between two reads"),
        pytest.param("0 416 - 416", 1, 2, None, id="skipped by the kernel"),
    ],
)
def test_a_callers_times(sizes: str, sends: int, last_sent: int, closed: int | None) -> None:
    (peer,) = peers_of(sizes)
    assert (peer["sends"], peer["lastSent"], peer.get("closed")) == (sends, last_sent, closed)


def test_a_pool_differs_from_a_connection_that_carries_many_calls() -> None:
    first = connection(1, 100)
    (pool,) = summarize([first], [first, connection(2, 100)])["peers"]
    assert (pool["sends"], pool["sendsOnOne"]) == (2, 1)
    assert "sendsOnOne" not in peers_of("100 200")[0]


def test_a_row_that_the_kernel_repeats_counts_once() -> None:
    (peer,) = summarize([connection(1, 100), connection(1, 200)])["peers"]
    assert (peer["sends"], peer["unread"]) == (1, 200)


def test_a_peer_waits_while_any_of_its_connections_does() -> None:
    (peer,) = summarize([connection(1, 100), connection(2, 100)], [connection(2, 100)])["peers"]
    assert "closed" not in peer


def test_the_accept_queue_is_only_noted_for_those_that_sent_before() -> None:
    queue = [connection(0, 100), connection(0, 100, peer=2)]
    (peer,) = summarize([connection(1, 100)], queue, queue, [])["peers"]
    assert (peer["sends"], peer["closed"], peer["queuedUntil"]) == (1, 2, 4)


def test_a_late_read_shows_as_a_gap() -> None:
    tally = Tally()
    for seconds in (0, 2, 9.5, 10):
        tally.add(seconds, [])
    assert tally.summarize().items() >= {"until": 10, "longestGap": 7.5}.items()


def test_those_that_closed_first_are_left_out_first() -> None:
    everyone = [connection(number, 100, peer=number) for number in range(1, 101)]
    sender = connection(100, 200, peer=100)
    summary = summarize(everyone, everyone[50:], [everyone[98], sender])
    worst = [(peer["sends"], peer.get("closed")) for peer in summary["peers"][:3]]
    assert worst == [(2, None), (1, None), (1, 4)]
    assert (summary["leftOut"], summary["leftOutClosed"]) == (100 - len(summary["peers"]), 4)
    assert len(json.dumps(summary)) < 3400


@pytest.mark.parametrize(("count", "peers"), [(MAX_CONNECTIONS, 1), (MAX_PEERS, MAX_PEERS + 1)])
def test_what_was_not_tracked_is_never_said_to_have_closed(count: int, peers: int) -> None:
    read = [connection(number + 1, 100, peer=number % peers) for number in range(count + 1)]
    summary = summarize(read, [])
    assert summary["leftOut"] > 0
    assert "leftOutClosed" not in summary
