"""The helper's cut, with the real nft and real packets."""

import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from chaosd.helper.rules import MAX_PEERS
from tests.helper.machines import OTHER
from tests.helper.networks import (
    NODE,
    NODE_V6,
    PATH,
    VICTIM,
    Node,
    inside,
    listen,
    on_a_node,
    reaches,
    receive,
)
from tests.support.missing import find_program
from tests.support.waiting import until

pytestmark = pytest.mark.realtime


@pytest.fixture(autouse=True, scope="module")
def _real_parts() -> None:
    find_program("nft", "nftables", PATH)


def nft_of(helper: subprocess.Popen[str]) -> int:
    statuses = Path("/proc").glob("[0-9]*/status")
    (status,) = (path for path in statuses if f"PPid:\t{helper.pid}\n" in path.read_text())
    return int(status.parent.name)


@on_a_node
def test_only_that_pod_loses_only_that_address_and_port(node: Node) -> None:
    other_port = listen(6379)
    with inside(node.neighbour):
        other_address = listen(5432)
    helper = node.cut()
    assert not reaches(node.victim, NODE, 5432)
    with other_port, other_address:
        assert reaches(node.victim, NODE, 6379)
        assert reaches(node.victim, "192.0.2.3", 5432)
    assert reaches(node.neighbour, NODE, 5432)
    assert node.rules(1) == node.rules(node.neighbour) == ""
    helper.terminate()
    assert helper.wait() == 0
    assert node.report()["endedBy"] == "signal"
    assert node.report()["packets"] > 0
    assert reaches(node.victim, NODE, 5432)
    assert node.rules(node.victim) == ""


@on_a_node
def test_an_open_connection_is_silent_both_ways_and_then_goes_on(node: Node) -> None:
    server = listen(7000)
    with inside(node.victim):
        near = socket.create_connection((NODE_V6, 7000))
    far, _ = server.accept()
    helper = node.cut(peers="2001:db8::/64:7000")
    near.send(b"write")
    far.send(b"event")
    assert (receive(far), receive(near)) == (None, None)
    helper.terminate()
    assert (receive(far, 30), receive(near, 30)) == (b"write", b"event")


@on_a_node
def test_a_star_spares_loopback_and_callers_whatever_their_own_port(node: Node) -> None:
    with inside(node.victim):
        own = listen(8080), listen(5432)
    node.cut(peers="*:5432,*:50051")
    assert not reaches(node.victim, NODE, 5432)
    assert reaches(node.victim, "127.0.0.1", 5432)
    assert reaches(node.victim, VICTIM, 5432)
    for server in own:
        assert reaches(node.neighbour, VICTIM, server.getsockname()[1])
    assert reaches(1, VICTIM, 8080, from_port=50051)


@on_a_node
def test_dns_gets_the_query_and_its_reply_is_dropped(node: Node) -> None:
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((NODE, 53))
    with inside(node.victim):
        client = socket.socket(type=socket.SOCK_DGRAM)

    def resolve() -> bytes | None:
        client.sendto(b"query", (NODE, 53))
        server.sendto(b"reply", server.recvfrom(100)[1])
        return receive(client)

    assert resolve() == b"reply"
    with listen(53):
        node.cut(peers="dns")
        assert not reaches(node.victim, NODE, 53)
    assert resolve() is None


@on_a_node
def test_the_kernel_ends_it_when_the_helper_is_killed(node: Node) -> None:
    helper = node.cut()
    os.kill(nft_of(helper), signal.SIGSTOP)  # so that it can't notice the end of its input
    helper.kill()
    until(lambda: reaches(node.victim, NODE, 5432), "traffic", 10)
    assert node.rules(node.victim) == ""


@on_a_node
def test_the_kernel_ends_it_when_the_helper_hangs(node: Node) -> None:
    helper = node.cut(hold=4)
    helper.send_signal(signal.SIGSTOP)
    until(lambda: reaches(node.victim, NODE, 5432), "traffic", 10)
    assert "flags owner" in node.rules(node.victim)


@on_a_node
def test_it_says_so_when_nft_dies(node: Node) -> None:
    helper = node.cut()
    os.kill(nft_of(helper), signal.SIGKILL)
    helper.wait()
    assert node.report()["endedBy"] == "error"
    assert "packets" not in node.report()


@on_a_node
def test_it_keeps_only_net_admin(node: Node) -> None:
    helper = node.cut()
    for pid in (helper.pid, nft_of(helper)):
        assert "CapPrm:\t0000000000001000" in Path(f"/proc/{pid}/status").read_text()


@on_a_node
def test_the_most_peers_that_are_never_called_drop_nothing(node: Node) -> None:
    peers = ",".join(f"2001:db8:1111:2222:3333:4444:5555:{n}:5432" for n in range(MAX_PEERS))
    helper = node.order(peers=peers, hold=1)
    assert helper.wait() == 0, helper.stderr.read()
    assert (node.report()["endedBy"], node.report()["packets"]) == ("hold", 0)


@on_a_node
def test_it_refuses_what_does_not_match_its_order(node: Node) -> None:
    node.processes.contain(node.processes.start().pid, OTHER)
    for changes, code, words in (
        ({"container_id": OTHER, "pod_ip": NODE}, 3, "is on the network of the node"),
        ({"pod_ip": "192.0.2.3"}, 3, "doesn't have the pod's address"),
        ({"not_after": "2020-01-01T00:00:00Z"}, 3, "too late"),
        ({"container_id": "e" * 64}, 4, "no process"),
        ({"peers": "192.0.2.1 drop; flush ruleset:80"}, 2, "--peers"),
        ({"peers": "fe80::1%x; flush ruleset:80"}, 2, "--peers"),
        ({"peers": "*:0"}, 2, "--peers"),
    ):
        helper = node.order(hold=1, **changes)
        assert (helper.wait(), words in helper.stderr.read()) == (code, True), changes
    assert node.rules(1) == node.rules(node.victim) == ""


@on_a_node
def test_it_refuses_if_its_table_is_rejected(node: Node) -> None:
    """An older kernel rejects the flag. Here nft does, because it gets an unknown one."""
    wrapper = node.folder / "nft"
    wrapper.write_text(
        f'#!/bin/bash\n[ "$1" = list ] || exec < <(sed -u s/owner/unknown/)\n'
        f'exec {shutil.which("nft")} "$@"\n'
    )
    wrapper.chmod(0o755)
    os.environ["PATH"] = f"{node.folder}:{PATH}"
    helper = node.order()
    assert helper.wait() == 3
    assert "Linux 5.12" in helper.stderr.read()
    assert node.rules(node.victim) == ""


def run_before_nft(node: Node, script: str) -> None:
    wrapper = node.folder / "nft"
    wrapper.write_text(f'#!/bin/bash\n{script}\nexec {shutil.which("nft")} "$@"\n')
    wrapper.chmod(0o755)
    os.environ["PATH"] = f"{node.folder}:{PATH}"


@on_a_node
def test_a_warning_of_nft_stops_no_cut(node: Node) -> None:
    run_before_nft(node, r"printf 'Warning: no terminal\nusing dumb settings' >&2")
    node.cut()
    assert not reaches(node.victim, NODE, 5432)


@on_a_node
def test_a_warning_hides_no_error(node: Node) -> None:
    run_before_nft(node, 'echo Warning >&2; [ "$1" = list ] || exec < <(sed -u s/owner/unknown/)')
    helper = node.order()
    assert helper.wait() == 3
    assert "Error: " in helper.stderr.read()


@on_a_node
def test_the_kernel_is_not_blamed_if_nft_crashes(node: Node) -> None:
    run_before_nft(node, '[ "$1" = list ] || read -r; echo out of memory >&2; exit 1')
    helper = node.order()
    assert helper.wait() == 5
    assert "nft has ended: out of memory" in helper.stderr.read()


@on_a_node
def test_it_refuses_if_the_kernel_has_no_netfilter(node: Node) -> None:
    error = "mnl.c:61: Unable to initialize Netlink socket: Protocol not supported"
    run_before_nft(node, f'[ "$1" = list ] || read -r; echo {error} >&2; exit 3')
    assert node.order().wait() == 3
