"""Real callers of a stopped server, from the kernel's table to the daemon's judgement."""

import socket
from pathlib import Path

import pytest

from chaosd.helper.sockets import parse_connections, read_tables
from chaosd.ledger.callers import Protocol
from chaosd.measure.callers.conduct import Identity, Terms, judge_callers
from chaosd.measure.callers.ports import Ports
from chaosd.measure.callers.summary import parse_summary
from tests.helper.frozen_server import GET, GRPC, HTTP, MAX_STREAMS, Server
from tests.helper.networks import NODE, NODE_V6, VICTIM, Node, inside, listen, on_a_node
from tests.support.waiting import until

pytestmark = pytest.mark.realtime

LIMIT, HOLD = 35, 44
REQUEST = b"x" * 20
PINGS = (("grpc.keepalive_time_ms", 200), ("grpc.keepalive_permit_without_calls", 1))


def call_and_give_up(server: Server, times: range) -> None:
    with server.freeze_with_channel() as call:
        for seconds in times:
            server.read_until(seconds - 1)
            with server.receiving():
                pending = call.future(REQUEST, timeout=600)
            with server.receiving(13):
                pending.cancel()  # as its deadline would
        server.read_until(HOLD)


def grpc_with_deadlines(server: Server) -> None:
    call_and_give_up(server, range(2, HOLD, 6))


def grpc_every_15_seconds(server: Server) -> None:
    call_and_give_up(server, range(10, HOLD, 15))


def grpc_out_of_streams(server: Server) -> None:
    # Small calls: 100 KB may fill the server's socket before the streams run out.
    request = b"x" * 200
    with server.freeze_with_channel() as call:
        pending = []
        for seconds in (2, 4, 6, 8, 10, LIMIT, HOLD):
            for _ in range(MAX_STREAMS // 5):
                with server.receiving(len(request) if len(pending) < MAX_STREAMS else 0):
                    pending.append(call.future(request))
            server.read_until(seconds)


def grpc_with_large_calls(server: Server) -> None:
    with server.freeze_with_channel() as call:
        with server.receiving(30_000):
            pending = [call.future(b"x" * 200_000) for _ in range(MAX_STREAMS // 2)]

        def is_full() -> bool:
            before = server.unread()
            return bool(call.future(REQUEST, timeout=0.3).exception()) and server.unread() == before

        until(is_full, "full buffers")
        server.read_until(LIMIT)
        pending.append(call.future(b"x" * 200_000, timeout=0.1).exception())
        server.read_until(HOLD)


def grpc_with_keepalive(server: Server) -> None:
    with server.freeze_with_channel(*PINGS, ("grpc.http2.ping_timeout_ms", 2000)) as call:
        assert call.future(b"x" * 300).exception()
        server.wait_until_left()
        again = call.future(REQUEST, wait_for_ready=True)
        until(lambda: any(not each.inode for each in server.connections()), "a new connection")
        server.read_until(HOLD)
        assert not again.done()


def idle_channel(server: Server) -> None:
    with server.freeze_with_channel():
        server.read_until(HOLD)


def idle_channel_with_pings(server: Server) -> None:
    with server.freeze_with_channel(*PINGS):
        until(server.unread, "a ping")
        server.read_until(HOLD)


def probes(server: Server) -> None:
    server.freeze()
    with server.open_channel() as channel, socket.create_connection((server.address, HTTP)) as http:
        pending = channel.unary_unary("/grpc.health.v1.Health/Check").future(b"")
        http.sendall(GET)
        until(lambda: sum(each.unread > 29 for each in server.connections()) == 2, "both probes")
        server.read_until(HOLD)
        assert not pending.done()


def scrape_with_a_timeout(server: Server) -> None:
    with server.freeze_with_connection() as connection:
        with server.receiving():
            connection.sendall(GET)
        server.read_until(10)
    server.wait_until_left()
    server.read_until(HOLD)


def http_without_a_timeout(server: Server) -> None:
    with server.freeze_with_connection() as connection:
        with server.receiving():
            connection.sendall(GET)
        server.read_until(HOLD)


def websocket_frames(server: Server) -> None:
    with server.freeze_with_connection() as connection:
        for seconds in range(4, HOLD + 1, 8):
            with server.receiving():
                connection.sendall(b"\x81\xe4mask" + b"x" * 100)
            server.read_until(seconds)


CALLERS = {
    grpc_with_deadlines: [("keptSending", "stuck")],
    grpc_every_15_seconds: [("keptSending", "stuck")],
    grpc_out_of_streams: [("waited", "stuck")],
    grpc_with_large_calls: [("waited", "stuck")],
    grpc_with_keepalive: [("letGo", "passes")],
    idle_channel: [],
    idle_channel_with_pings: [],
    probes: [],
    scrape_with_a_timeout: [("letGo", "reported")],
    http_without_a_timeout: [("waited", "reported")],
    websocket_frames: [("keptSending", "reported")],
}


def judge(report: str, address: str) -> list[tuple[str, str]]:
    identity = Identity("shop/Deployment/checkout", has_opted_in=True)
    callers = judge_callers(
        parse_summary(report), Terms(LIMIT, Ports({GRPC: Protocol.GRPC})), {address: identity}
    )
    assert callers.why is None, callers
    assert all(caller.workload == identity.workload for caller in callers.seen), report
    return [
        (each.conduct, "stuck" if each.is_stuck else "passes" if each.has_let_go else "reported")
        for each in callers.seen
    ]


def play_all(node: Node, address: str, callers_address: str) -> None:
    server = Server(node, address)
    for play, expected in CALLERS.items():
        play(server)
        report = server.thaw()
        assert judge(report, callers_address) == expected, (play.__name__, report)
    with inside(node.victim), server.freeze_with_connection() as connection:
        connection.sendall(GET)
        server.read_until(HOLD)
    assert judge(server.thaw(), address) == [], "from inside the pod"


@on_a_node
def test_each_caller_over_ipv4(node: Node) -> None:
    play_all(node, VICTIM, NODE)


@on_a_node
def test_each_caller_over_ipv6(node: Node) -> None:
    play_all(node, "2001:db8::2", NODE_V6)


@on_a_node
def test_an_answer_to_the_pod_is_no_call(node: Node) -> None:
    with listen(6379) as cache, inside(node.victim), socket.create_connection((NODE, 6379)) as own:
        cache.accept()[0].sendall(GET)
        assert own.recv(1)
        assert [*parse_connections(read_tables(Path("/proc"), node.victim))] == []
