"""The health call and GOAWAY, against grpcio and against servers that are broken."""

import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from signal import SIGKILL, SIGSTOP, SIGTERM

import pytest
from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.evidence.checks.freeze import FreezeCheck
from chaosd.evidence.measurement import weigh
from chaosd.evidence.weakness_table import CLOSES_WITHOUT_GOAWAY, CUTS_REQUESTS
from chaosd.evidence.wording.long_form import describe_measurement
from chaosd.http import Deadline
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import FrozenPod, Method, Served, ServiceCheck, Shown
from chaosd.measure.client.channel import call_health
from chaosd.measure.client.dial import dial
from chaosd.measure.service.traffic_choice import HEALTH_CALL, Request
from chaosd.measure.shutdown.goaway import GoAwayWatch
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.stop_and_start import Sample
from chaosd.measure.shutdown.victim_client import Peer
from chaosd.sandbox.listener import Listener
from tests.measure.servers import (
    ANSWER,
    GOAWAY,
    HOST,
    OK,
    PING,
    SETTINGS,
    frame,
    free_port,
    threads,
)
from tests.support.waiting import until

CALL = Request(HEALTH_CALL, "web.shop.svc", grpc=True)
SERVER = """
import grpc, signal
from concurrent.futures import ThreadPoolExecutor
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
server = grpc.server(ThreadPoolExecutor(1))
port = server.add_insecure_port("127.0.0.1:0")
server.start()
print(port, flush=True)
signal.sigwait([signal.SIGTERM])
server.stop(30).wait()
"""


@contextmanager
def grpcio() -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """A server without any service, so that it answers "unimplemented"."""
    with subprocess.Popen([sys.executable, "-c", SERVER], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout
            yield process, int(process.stdout.readline())
        finally:
            process.kill()


@contextmanager
def answering(data: bytes) -> Iterator[int]:
    """A server that sends these bytes, and keeps the connection open."""

    def serve(connection: socket.socket) -> None:
        connection.recv(4096)
        connection.sendall(data)
        while connection.recv(65_536):
            pass

    port = free_port()
    with closing(Listener((HOST, port), serve)):
        yield port


def watch(port: int, stop: Callable[[], None] = lambda: None, grace: float = 60) -> Shown:
    clock = ServerClock()
    holder = GoAwayWatch(Peer(HOST, port, CALL.host), Stop(grace), clock)
    with threads() as start:
        start(holder.run)
        until(holder.ready.is_set)
        holder.record_kill(clock.boot())
        stop()
    return holder.evaluate()


def test_unimplemented_is_an_answer_and_a_frozen_server_gives_none() -> None:
    with grpcio() as (process, port):
        assert dial(0, HOST, port, CALL, 30) == Sample(0, status=200)
        process.send_signal(SIGSTOP)
        until(lambda: dial(0, HOST, port, CALL, 0.2).has_hung)


@pytest.mark.parametrize("signal", [SIGTERM, SIGKILL])
def test_only_a_graceful_stop_sends_goaway_and_that_clears_no_calls(signal: int) -> None:
    with grpcio() as (process, port):
        until(lambda: dial(0, HOST, port, CALL, 30) == Sample(0, status=200))
        shown = watch(port, lambda: process.send_signal(signal))
    weak = [weakness.code for weakness in shown.weaknesses]
    found, other = ([*shown.passed], weak) if signal == SIGTERM else (weak, [*shown.passed])
    assert (found, other, [*shown.unknown]) == ([CLOSES_WITHOUT_GOAWAY], [], [CUTS_REQUESTS])


def test_a_call_that_meets_a_graceful_goaway_has_not_failed() -> None:
    """grpc-go sends a PING right after it."""
    with answering(SETTINGS + GOAWAY + PING) as port:
        assert dial(0, HOST, port, CALL, 30) is None


@pytest.mark.parametrize(
    ("data", "error"),
    [
        (OK, "no http/2 answer"),
        (SETTINGS + frame(1, b"\xff\xff\xff", flags=5, stream=1), "no http/2 answer"),
        (SETTINGS + frame(1, b"\x08\x01x", flags=5, stream=1), "no http/2 answer"),
        (SETTINGS + frame(3, bytes(4), stream=1), "the call was reset"),
        (SETTINGS + frame(0xFA, bytes(16_000)) * 9, "it sent more than 64 kib"),
    ],
    ids=["HTTP/1", "bad header", "bad status", "reset", "flood"],
)
def test_a_broken_answer_is_a_failed_try(data: bytes, error: str) -> None:
    with answering(data) as port:
        assert dial(0, HOST, port, CALL, 30) == Sample(0, error)


@pytest.mark.realtime
@pytest.mark.parametrize(
    ("data", "why"),
    [
        (ANSWER, "still kept the connection open"),
        (ANSWER + frame(0xFA, bytes(16_000)) * 9, "more than 64 KiB"),
        (ANSWER + GOAWAY, "while it kept serving"),
    ],
    ids=["until the grace period ends", "flood", "GOAWAY on every connection"],
)
def test_a_server_that_does_not_stop_is_neither_blamed_nor_cleared(data: bytes, why: str) -> None:
    with answering(data) as port:
        shown = watch(port, grace=3.2 if data == ANSWER else 60)
    assert (shown.weaknesses, shown.passed) == ((), {})
    assert why in shown.unknown[CLOSES_WITHOUT_GOAWAY]


@pytest.mark.parametrize("grpc", [True, False])
def test_a_channel_that_stays_on_a_frozen_pod_is_reported_as_the_callers(*, grpc: bool) -> None:
    check = ServiceCheck(Served.YES, "web", Method.PROBE_PATH, tries=300, grpc=grpc)
    shown = Shown(freeze=FrozenPod(60, 30, left_service=4))
    shown = replace(shown, checks={"a/Job/b": check})
    text = describe_measurement(weigh((FreezeCheck("a/Job/b", FailureKind.FREEZE, shown, False),)))
    assert "none of 300 test requests" in text
    assert ("unless callers use keepalive" in text) is grpc


def test_one_channel_carries_many_calls() -> None:
    with grpcio() as (_, port):
        channel, _ = call_health(HOST, port, CALL.host, Deadline(30))
        with closing(channel):
            calls = {(channel.check_health(Deadline(30)), channel.grpc_status) for _ in range(200)}
    assert calls == {(200, 12)}
