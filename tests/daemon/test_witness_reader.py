"""A witness is read over real sockets, and nothing that it sends gets past the bounds."""

import gzip
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from prometheus_client import CollectorRegistry, Counter, Gauge, generate_latest

from chaosd.api_client.cluster import ClusterClient
from chaosd.daemon.witness_metrics import MAX_PAGE_BYTES, GarbledError, parse_counters
from chaosd.daemon.witness_reader import WitnessNetwork, WitnessReader
from chaosd.ledger.witnessed import Counters, WitnessFault
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.pod_server import serve_request
from chaosd.sandbox.scenarios import witness
from chaosd.victims.witness.samples import Answer, NoAnswer
from tests.support import scenarios
from tests.support.marks import linux_only
from tests.support.scenes.scene import Scene
from tests.support.scenes.witnesses import DB, SETS, scene_of

LEAST = b'chaosd_witness_operations_total{result="ok"} 3\nchaosd_witness_outage_seconds_total 0\n'
type Serve = Callable[[socket.socket], None]
pytestmark = linux_only


def test_the_page_of_a_real_client_library_is_read() -> None:
    registry = CollectorRegistry()
    operations = Counter("chaosd_witness_operations", "", ["result", "shard"], registry=registry)
    operations.labels("ok", "a").inc(4)
    operations.labels("ok", "b").inc(5)
    operations.labels("unknown", "a").inc()
    Counter("chaosd_witness_outage_seconds", "", registry=registry).inc(1.5)
    safe = Gauge("chaosd_witness_safe", "", ["shard"], registry=registry)
    safe.labels("a").set(1)
    safe.labels("b").set(0)
    Gauge("chaosd_witness_safety_margin", "", registry=registry).set(float("nan"))
    assert parse_counters(generate_latest(registry)) == Counters(9, 1.5, unknown=1, safe=False)


@pytest.mark.parametrize(
    "page",
    [
        b"",
        LEAST.splitlines()[0],
        LEAST.replace(b" 3", b" NaN"),
        LEAST.replace(b" 3", b" +Inf"),
        LEAST.replace(b" 3", b" -1"),
        LEAST.replace(b" 3", b" 1.5"),
        LEAST.replace(b" 3", b" " + b"9" * 400),
        LEAST.replace(b" 3", b" secret"),
        LEAST.replace(b'"ok"', b'"ok",x="\xff"'),
        LEAST.replace(b'"ok"', b'"ok",x="' + b"\\" * 100_000 + b'"'),
        LEAST * 100,
        LEAST + b"chaosd_witness_safe 2",
        LEAST + b"chaosd_witness_safe NaN",
        LEAST + b"chaosd_witness_lost_total 0",
        LEAST + b"chaosd_witness_tolerance_seconds -1",
    ],
    ids=lambda page: str(len(page)),
)
def test_a_page_that_breaks_the_contract_is_refused_without_a_quote(page: bytes) -> None:
    with pytest.raises(GarbledError) as raised:
        parse_counters(page)
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    "line",
    [
        "  chaosd_witness_safe 0",
        "\tchaosd_witness_safe\t0\t",
        "chaosd_witness_safe 0\r",
        "chaosd_witness_safe{}0",
        "chaosd_witness_safe +0e0 -1700000000000",
        'chaosd_witness_safe { a = "} 1" , b="\\"#\\\\", } 0',
        '{"chaosd_witness_safe"} 0',
        ' { "a.b"="é", "chaosd_witness_safe" } 0',
        '{__name__="chaosd_witness_safe"} 0',
    ],
)
def test_no_spelling_of_a_line_is_dropped(line: str) -> None:
    assert parse_counters(LEAST + line.encode()).safe is False


@pytest.mark.parametrize(
    "line",
    [
        "chaosd_witness_safe",
        "chaosd_witness_safe=0",
        "chaosd_witness_safe: 0",
        "chaosd_witness_safe false",
        "chaosd_witness_safe\u00a00",
        "\ufeffchaosd_witness_safe 0",
        '"chaosd_witness_safe" 0',
        '{"chaosd_witness_safe" 0',
        'chaosd_witness_safe{"other"} 0',
        "chaosd_witness_safe 1 chaosd_witness_safe 0",
        'chaosd_witness_operations_total{result="failed",result="ok"} 1',
    ],
)
def test_a_line_of_ours_that_cannot_be_read_refuses_the_page(line: str) -> None:
    with pytest.raises(GarbledError):
        parse_counters(LEAST + line.encode())


@pytest.mark.parametrize(
    "line",
    [
        "  # chaosd_witness_safe 0",
        "chaosd_witness_safe:min5m NaN",
        "my_chaosd_witness_safe 0",
        'other{metric="chaosd_witness_safe"} NaN',
        '{"other",metric="chaosd_witness_safe"} NaN',
    ],
)
def test_a_line_that_only_mentions_our_metric_is_ignored(line: str) -> None:
    assert parse_counters(LEAST + line.encode()) == parse_counters(LEAST)


@settings(max_examples=300, deadline=None)
@given(st.text('{}",=\\ \t#_.e1-a\r', max_size=20))
def test_an_odd_line_is_ignored_read_or_refused(tail: str) -> None:
    try:
        counters = parse_counters(LEAST + f"chaosd_witness_safe{tail}".encode())
    except GarbledError:
        return
    assert counters.ok == 3


@contextmanager
def serving(scene: Scene, name: str, serve: Serve) -> Iterator[None]:
    """Listen where a witness's pod does."""
    pod = next(pod for pod in scene.cluster.all("pods") if name in pod["metadata"]["name"])
    port = pod["spec"]["containers"][0]["ports"][0]["containerPort"]
    listener = Listener((pod["status"]["podIP"], port), serve)
    try:
        yield
    finally:
        listener.close()


def reader_of(process) -> WitnessReader:
    return WitnessReader(ClusterClient(process.connection.api), process.clock, WitnessNetwork())


def answer(head: str, body: bytes, connection: socket.socket) -> None:
    connection.recv(65_536)
    connection.sendall(f"HTTP/1.1 {head}\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)


def dribble(connection: socket.socket) -> None:
    connection.sendall(b"HTTP/1.1 200 OK\r\n")
    while not threading.Event().wait(0.1):  # until the client has hung up
        connection.sendall(b"X")


def test_the_sandbox_serves_its_witness_and_no_proxy_is_used(monkeypatch) -> None:
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    scene, process, script = scene_of()
    script.lose(2)
    pod = next(pod for pod in scene.cluster.all("pods") if "witness" in pod["metadata"]["name"])
    with serving(scene, "db-witness", partial(serve_request, scene.cluster, pod, scene.now())):
        sample = reader_of(process).read([DB], 10)[DB]
    assert isinstance(sample, Answer)
    assert (sample.counters.lost, sample.counters.safe, sample.is_up) == (2, True, False)


@pytest.mark.parametrize(
    ("serve", "fault", "why"),
    [
        (partial(answer, "302 Found\r\nLocation: /metrics", LEAST), "silent", "status 302"),
        (partial(answer, "200 OK", LEAST + b"#" * MAX_PAGE_BYTES), "garbled", "256 KiB"),
        (
            partial(answer, "200 OK\r\nContent-Encoding: gzip", gzip.compress(bytes(10**7))),
            "garbled",
            "256 KiB",
        ),
        (lambda connection: connection.sendall(b"secret\r\n"), "silent", "no complete HTTP"),
        (dribble, "silent", "within 1 s"),
    ],
    ids=["redirect", "huge", "compressed", "no HTTP", "slow"],
)
def test_an_answer_is_bounded(serve: Serve, fault: str, why: str) -> None:
    scene, process, _ = scene_of()
    with serving(scene, "db-witness", serve):
        sample = reader_of(process).read([DB], 10)[DB]
    assert isinstance(sample, NoAnswer)
    assert sample.fault is WitnessFault(fault)
    assert why in sample.detail
    assert "secret" not in sample.detail


def test_witnesses_are_read_at_the_same_time() -> None:
    scene, process, _ = scene_of()
    scenarios.stateful_set(scene.cluster, "shop", "queue", 1)
    witness(scene.cluster, SETS, "shop", "queue")
    scene.run(15)
    both = threading.Barrier(2)

    def together(connection: socket.socket) -> None:
        both.wait(5)
        answer("200 OK", LEAST, connection)

    with serving(scene, "db-witness", together), serving(scene, "queue-witness", together):
        samples = reader_of(process).read([DB, "shop/StatefulSet/queue"], 10)
    assert [type(sample) for sample in samples.values()] == [Answer, Answer]
