"""A node with two pods, in namespaces of its own, so that no helper runs in those of the host."""

import importlib
import json
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

from chaosd.helper.world import READY_PORT
from tests.helper.machines import CONTAINER, rfc3339
from tests.helper.real_processes import ROOT, SLEEP, Processes
from tests.support.missing import find_program, lacks
from tests.support.waiting import until

APART = ("unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc")
PATH = f"{os.environ['PATH']}:/usr/sbin:/sbin"
NODE, NODE_V6, VICTIM = "192.0.2.1", "2001:db8::1", "192.0.2.2"
SILENCE = 0.3
"""Seconds. On these links, the kernel has delivered a packet by the time that it was sent."""
_HELPER = """import pathlib, sys
from chaosd.helper.__main__ import World, main
proc, report = map(pathlib.Path, sys.argv[1:3])
sys.exit(main(sys.argv[3:], World(proc=proc, report=report)))
"""


def run(script: str) -> str:
    return subprocess.run(
        ["sh", "-ec", script], check=True, stdout=subprocess.PIPE, text=True
    ).stdout


@contextmanager
def inside(pid: int) -> Iterator[None]:
    """Sockets and processes that are made in this block are in the network of that process."""
    with Path("/proc/self/ns/net").open() as own, Path(f"/proc/{pid}/ns/net").open() as other:
        os.setns(other)
        try:
            yield
        finally:
            os.setns(own)


def listen(port: int) -> socket.socket:
    return socket.create_server(
        ("", port), family=socket.AF_INET6, backlog=999, dualstack_ipv6=True
    )


def reaches(pid: int, address: str, port: int, from_port: int = 0) -> bool:
    source = ("", from_port) if from_port else None
    with inside(pid), suppress(TimeoutError, ConnectionRefusedError):
        socket.create_connection((address, port), SILENCE, source).close()
        return True
    return False


def receive(connection: socket.socket, seconds: float = SILENCE) -> bytes | None:
    connection.settimeout(seconds)
    with suppress(TimeoutError):
        return connection.recv(100)
    return None


class Node:
    """This process is the node's first, and serves the dependency at port 5432."""

    def __init__(self, folder: Path) -> None:
        assert os.getpid() == 1
        self.processes = Processes(folder)
        self.folder = folder
        for name in ("1", "self"):
            (self.processes.proc / name).symlink_to(f"/proc/{name}")
        run(f"""ip link set lo up; ip link add pods up type bridge
            ip address add {NODE}/24 dev pods; ip address add {NODE_V6}/64 dev pods nodad""")
        self.victim, self.neighbour = self._start_pod(2), self._start_pod(3)
        self.processes.contain(self.victim, CONTAINER)
        self.database = listen(5432)
        for pod in (self.victim, self.neighbour):
            until(lambda pod=pod: reaches(pod, NODE, 5432), "the network")

    def _start_pod(self, number: int) -> int:
        pid = self.processes.start(["unshare", "--net", *SLEEP]).pid
        run(f"ip link add pod{number} up master pods type veth peer name eth0 netns {pid}")
        with inside(pid):
            run(f"""ip link set lo up; ip link set eth0 up
                ip address add 192.0.2.{number}/24 dev eth0
                ip address add 2001:db8::{number}/64 dev eth0 nodad""")
        return pid

    def order(self, **changes: object) -> subprocess.Popen[str]:
        return self._start_helper("cut", {"pod_ip": VICTIM, "peers": f"{NODE}:5432"} | changes)

    def _start_helper(self, action: str, changes: dict[str, object]) -> subprocess.Popen[str]:
        now = datetime.now(UTC)
        options = {
            "container_id": CONTAINER,
            "hold": 300,
            "not_before": rfc3339(now),
            "not_after": rfc3339(now + timedelta(minutes=5)),
        } | changes
        flags = [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
        report = self.folder / "report"
        report.write_text("")
        command = [sys.executable, "-c", _HELPER, self.processes.proc, report, action, *flags]
        if action == "freeze":
            command = ["setpriv", "--bounding-set=-all,+kill", *command]
        return subprocess.Popen(command, stderr=subprocess.PIPE, text=True)

    def cut(self, **changes: object) -> subprocess.Popen[str]:
        """Start a helper, and wait until it is Ready."""
        helper = self.order(**changes)
        until(lambda: helper.poll() is not None or reaches(1, NODE, READY_PORT), "the cut")
        assert not helper.poll(), helper.stderr.read()
        return helper

    def freeze(self, **changes: object) -> subprocess.Popen[str]:
        """Start a helper that has only CAP_KILL, and wait until it has stopped the victim."""
        helper = self._start_helper("freeze", changes)
        report = self.folder / "report"
        until(lambda: helper.poll() is not None or report.read_text(), "the freeze")
        assert not helper.poll(), helper.stderr.read()
        return helper

    def report(self) -> dict[str, object]:
        return json.loads((self.folder / "report").read_text())

    def rules(self, pid: int) -> str:
        with inside(pid):
            return run("nft list ruleset")


def require_namespaces() -> None:
    """Skip the test on a machine that can't make a node."""
    for name, package in (("ip", "iproute2"), ("unshare", "util-linux"), ("setpriv", "util-linux")):
        find_program(name, package, PATH)
    if subprocess.run([*APART, "true"], check=False).returncode:
        lacks("user namespaces", "the helper's tests need them")


def on_a_node(test: Callable[[Node], None]) -> Callable[[Path], None]:
    """Run a test in new namespaces. All its processes end with it."""

    def outside(tmp_path: Path) -> None:
        require_namespaces()
        done = subprocess.run(
            [*APART, sys.executable, "-m", __name__, test.__module__, test.__name__, tmp_path],
            cwd=ROOT,
            env=os.environ | {"PATH": PATH},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stderr

    outside.inside = test
    return outside


if __name__ == "__main__":
    getattr(importlib.import_module(sys.argv[1]), sys.argv[2]).inside(Node(Path(sys.argv[3])))
