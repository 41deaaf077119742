"""The metrics server, with clients that misbehave."""

import socket
import struct
import threading
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from chaosd.witness.metrics import serve_metrics
from chaosd.witness.tally import Options, Tally
from chaosd.witness.timing import Timing
from tests.support.ports import steady_ports
from tests.support.waiting import PATIENCE, until
from tests.witness.running import scrape


@pytest.fixture
def port() -> Iterator[int]:
    (port,) = steady_ports(1)
    numbers = Tally(Options(), Timing(), 7, 0, 0).numbers(0)
    with serve_metrics("127.0.0.1", port, lambda: numbers):
        yield port


def count_new_threads(before: list[threading.Thread]) -> int:
    return len(set(threading.enumerate()) - set(before))


@pytest.mark.realtime
def test_clients_that_hang_are_limited_and_dropped(port: int) -> None:
    before = threading.enumerate()
    with ExitStack() as stack:
        clients = [
            stack.enter_context(socket.create_connection(("127.0.0.1", port), PATIENCE))
            for _ in range(60)
        ]
        assert count_new_threads(before) <= 40, "32, and some that are ending"
        assert [client.recv(1) for client in clients] == [b""] * 60
        until(lambda: count_new_threads(before) == 0)
        assert scrape(port)["safe"] == 0


def test_a_reset_leaves_no_traceback(port: int, capfd: pytest.CaptureFixture[str]) -> None:
    before = threading.enumerate()
    with socket.create_connection(("127.0.0.1", port)) as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        scrape(port)  # so the first client has been accepted
    until(lambda: count_new_threads(before) == 0)
    assert capfd.readouterr().err == ""
