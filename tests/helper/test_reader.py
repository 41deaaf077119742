"""Whatever becomes of reading the pod's sockets, the real helper thaws and reports."""

import os
import re
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.helper.machines import CONTAINER, OTHER
from tests.helper.networks import NODE, VICTIM, Node, inside, listen, on_a_node, run
from tests.support.waiting import until

pytestmark = pytest.mark.realtime

CALL = b"x" * 100
_IP_FREEBIND = 15


def is_stopped(node: Node) -> bool:
    return ") T " in Path(f"/proc/{node.victim}/stat").read_text()


def summary_after(node: Node, helper: subprocess.Popen[str], ended_by: str = "hold") -> Any:
    _, log = helper.communicate(timeout=30)
    report = node.report()
    assert (helper.returncode, report["endedBy"], is_stopped(node)) == (0, ended_by, False)
    assert log == (node.folder / "report").read_text() + "\n"
    assert len(log) < 4096
    return report["sockets"]


def replace_table(node: Node, name: str) -> Path:
    """Where the test may put a table of its own. The victim's other one stays real."""
    tables = node.processes.proc / str(node.victim) / "net"
    tables.unlink()
    tables.mkdir()
    (other,) = {"tcp", "tcp6"} - {name}
    (tables / other).symlink_to(f"/proc/{node.victim}/net/{other}")
    return tables / name


def pipe_table(node: Node) -> Path:
    """Make each read begin at a pipe, where it hangs until the test opens and closes that."""
    table = replace_table(node, "tcp")
    os.mkfifo(table)
    return table


def allow_read(table: Path) -> None:
    """Let one read pass. Then all reads before it are complete."""
    with table.open("w"):
        table.unlink()
        os.mkfifo(table)


def wait_for_readers_end(helper: subprocess.Popen[str]) -> None:
    threads = Path(f"/proc/{helper.pid}/task")
    until(lambda: len([*threads.iterdir()]) == 1, "the reader's end")


@on_a_node
def test_a_read_that_hangs_does_not_hold_up_the_thaw(node: Node) -> None:
    pipe_table(node)
    summary = summary_after(node, node.freeze(hold=1))
    assert (summary["reads"], summary["until"]) == (0, 0)


@on_a_node
def test_a_signal_thaws_during_a_read_and_earlier_reads_count(node: Node) -> None:
    table = pipe_table(node)
    with inside(node.victim):
        server = listen(8080)
    with socket.create_connection((VICTIM, 8080)) as caller, server.accept()[0]:
        caller.sendall(CALL)
        helper = node.freeze()
        allow_read(table)
        with table.open("w"):
            helper.terminate()
            summary = summary_after(node, helper, "signal")
    (peer,) = summary["peers"]
    assert (summary["reads"], peer["address"], peer["port"], peer["unread"]) == (1, NODE, 8080, 100)


@on_a_node
def test_a_read_that_fails_neither_ends_the_freeze_nor_prevents_the_thaw(node: Node) -> None:
    table = replace_table(node, "tcp")
    too_many = b"0: 0:0 0:0 06 0:0 0 0 0 0 0 0\n" * 200_002
    for content in (None, b"head\nno socket\n", b"head\n\xff\n", too_many):
        if content:
            table.write_bytes(content)
        helper = node.freeze()
        wait_for_readers_end(helper)
        assert is_stopped(node)
        helper.terminate()
        summary = summary_after(node, helper, "signal")
        assert (summary["problem"], summary["reads"]) == ("unreadable", 0)


@on_a_node
def test_a_read_during_which_the_server_died_is_discarded(node: Node) -> None:
    table = pipe_table(node)
    node.processes.contain(node.neighbour, CONTAINER)  # keeps the freeze going
    helper = node.freeze()
    with table.open("w"):
        os.kill(node.victim, signal.SIGKILL)
    wait_for_readers_end(helper)
    helper.terminate()
    assert summary_after(node, helper, "signal")["reads"] == 0


@on_a_node
def test_a_pod_on_the_hosts_network_is_not_read(node: Node) -> None:
    node.processes.contain(node.processes.start().pid, OTHER)
    helper = node.freeze(container_id=OTHER)
    wait_for_readers_end(helper)
    helper.terminate()
    summary = summary_after(node, helper, "signal")
    assert (summary["problem"], summary["reads"]) == ("hostNetwork", 0)


def hold_connections(server: socket.socket, addresses: list[str]) -> None:
    """Call once from each address. A child keeps the sockets, as a process may have only 1,024."""
    held = []
    for address in addresses:
        caller = socket.socket(socket.AF_INET6)
        caller.setsockopt(socket.SOL_IP, _IP_FREEBIND, 1)
        caller.bind((address, 0))
        caller.connect(("2001:db8::2", 50051))
        caller.sendall(CALL)
        held += [caller, server.accept()[0]]
    subprocess.Popen(["sleep", "600"], pass_fds=[end.fileno() for end in held])
    for end in held:
        end.close()


@on_a_node
def test_with_20000_connections_the_memory_and_the_report_suffice(node: Node) -> None:
    """With a hold of 45 s, the helper needs about 20 MiB and 3.8 s of CPU for these."""
    network = "2001:db8:aaaa:bbbb:cccc:dddd:eeee:0/112"
    run(f"ip route add local {network} dev lo")
    with inside(node.victim):
        run(f"ip route add {network} via 2001:db8::1")
        server = listen(50051)
    addresses = [f"2001:db8:aaaa:bbbb:cccc:dddd:eeee:{number}" for number in range(1000, 1400)]
    for _ in range(50):
        hold_connections(server, addresses)
    table = pipe_table(node)

    helper = node.freeze()
    allow_read(table)
    allow_read(table)
    status = Path(f"/proc/{helper.pid}/status").read_text()
    helper.terminate()

    summary = summary_after(node, helper, "signal")
    assert int(re.search(r"VmHWM:\s+(\d+) kB", status)[1]) < 32 * 1024, "half of the pod's limit"
    assert {peer["unread"] for peer in summary["peers"]} == {50 * len(CALL)}
    assert {peer["address"] for peer in summary["peers"]} < set(addresses)
    assert len(summary["peers"]) + summary["leftOut"] == len(addresses)
    assert "leftOutClosed" not in summary
