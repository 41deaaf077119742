"""Freeze and thaw against real processes of the tests' own. Only their cgroups are pretended."""

import errno
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import redirect_stderr
from dataclasses import dataclass, field
from datetime import timedelta
from io import StringIO
from pathlib import Path
from typing import Any

import pytest

from chaosd.helper.__main__ import World, main
from chaosd.sandbox.freeze_helpers import MAX_HOLD
from tests.helper.machines import CONTAINER, ORDERED, OTHER, UNTIL, rfc3339, scope_of
from tests.helper.real_processes import ROOT, Processes, never
from tests.support.ports import steady_ports
from tests.support.waiting import until

REAL = World()
SLEEP = ["sh", "-c", "echo up; exec sleep 600"]
WINDOW = ["--not-before", rfc3339(ORDERED), "--not-after", rfc3339(UNTIL)]
FREEZE = ["freeze", "--container-id", CONTAINER, "--hold", "2", *WINDOW]
THAW = ["thaw", "--container-id", CONTAINER]


def is_stopped(pid: int) -> bool:
    threads = Path(f"/proc/{pid}/task").iterdir()
    return any(") T " in (thread / "stat").read_text() for thread in threads)


@dataclass
class Node:
    """A container of two processes, and a bystander. Time passes only when the helper sleeps."""

    processes: Processes
    pids: list[int] = field(default_factory=list)
    seconds: float = 0.0
    while_held: Callable[[], object] = lambda: None
    """Called at each check during the hold or a thaw's wait. True is a SIGTERM."""

    def __post_init__(self) -> None:
        self.report = self.processes.folder / "termination-log"
        self.report.touch()
        self.add()
        self.add()
        self.bystander = self.processes.start(SLEEP).pid
        self.processes.contain(self.bystander, OTHER)

    def add(self, command: list[str] = SLEEP) -> None:
        self.pids.append(self.processes.start(command).pid)
        self.processes.contain(self.pids[-1], CONTAINER)

    def stopped(self) -> list[int]:
        return [pid for pid in (*self.pids, self.bystander) if is_stopped(pid)]

    def stop(self, pid: int) -> None:
        os.kill(pid, signal.SIGSTOP)
        until(lambda: is_stopped(pid))

    def sleep(self, seconds: float) -> bool:
        self.seconds += seconds
        if seconds < 0.1:
            time.sleep(seconds)  # real processes are about to stop
            return False
        return self.while_held() is True

    def run(self, order: list[str], **changes: Any) -> tuple[int, Any]:
        """The exit code, and the report or else the log."""
        self.report.write_text("")
        world = World(
            now=lambda: ORDERED + timedelta(seconds=self.seconds),
            restart=never,
            proc=self.processes.proc,
            monotonic=lambda: self.seconds,
            sleep=self.sleep,
            report=self.report,
            ready_address=("127.0.0.1", 0),
        )
        with redirect_stderr(StringIO()) as log:
            code = main(order, world._replace(**changes))
        return code, json.loads(self.report.read_text() or "null") or log.getvalue()


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    processes = Processes(tmp_path)
    yield Node(processes)
    for process in processes.running:
        process.kill()
        process.communicate()


def test_it_stops_the_container_for_the_hold_and_nothing_else(node: Node) -> None:
    seen: set[tuple[int, ...]] = set()
    node.while_held = lambda: seen.add(tuple(node.stopped()))
    code, report = node.run(FREEZE)
    assert seen == {tuple(node.pids)}
    assert node.stopped() == []
    assert (code, report["processes"], report["heldSeconds"]) == (0, 2, 2)
    assert report["endedBy"] == "hold"
    assert report["stoppedAt"] < report["resumedAt"]


def test_the_hold_ignores_a_wall_clock_that_is_set_back(node: Node) -> None:
    code, report = node.run(FREEZE, now=lambda: ORDERED - timedelta(hours=node.seconds))
    assert (code, report["heldSeconds"]) == (0, 2)


def test_the_longest_hold_is_the_one_that_the_sandbox_allows(node: Node) -> None:
    node.while_held = lambda: True
    assert node.run([*FREEZE, "--hold", str(MAX_HOLD.seconds)])[0] == 0
    with pytest.raises(SystemExit):
        node.run([*FREEZE, "--hold", str(MAX_HOLD.seconds + 1)])


def test_processes_that_appear_while_it_stops_the_others_are_stopped_too(node: Node) -> None:
    def send(process: int, number: int) -> None:
        REAL.send(process, number)
        if number == signal.SIGSTOP and len(node.pids) < 6:
            node.add()

    seen: list[list[int]] = []
    node.while_held = lambda: seen.append(node.stopped())
    assert node.run(FREEZE, send=send)[1]["processes"] == 6
    assert seen[0] == node.pids
    assert node.stopped() == []


def test_a_process_whose_first_thread_has_ended_is_stopped(node: Node) -> None:
    program = (
        "import ctypes, threading, time; threading.Thread(target=time.sleep, args=[600]).start();"
        "print('up', flush=True); ctypes.CDLL(None).pthread_exit(0)"
    )
    node.add([sys.executable, "-S", "-c", program])
    until(lambda: ") Z " in Path(f"/proc/{node.pids[-1]}/stat").read_text())
    seen: list[list[int]] = []
    node.while_held = lambda: seen.append(node.stopped())
    assert node.run(FREEZE)[0] == 0
    assert seen[0] == node.pids


@pytest.mark.parametrize(("killed", "ended_by"), [(1, "hold"), (2, "containerEnded")])
def test_processes_may_be_gone_at_the_thaw(node: Node, killed: int, ended_by: str) -> None:
    def kill() -> None:
        for process in node.processes.running[:killed]:
            process.kill()
            process.wait()

    node.while_held = kill
    code, report = node.run(FREEZE)
    assert (code, report["endedBy"]) == (0, ended_by)
    assert not any(map(is_stopped, node.pids[killed:]))


def test_it_ends_when_somebody_else_resumes_the_container(node: Node) -> None:
    node.while_held = lambda: os.kill(node.pids[0], signal.SIGCONT)
    assert node.run(FREEZE)[1]["endedBy"] == "resumed"
    assert node.stopped() == []


def test_even_a_bug_resumes_the_processes(node: Node) -> None:
    node.while_held = lambda: 1 / 0
    with pytest.raises(ZeroDivisionError):
        node.run(FREEZE)
    assert node.stopped() == []


def refusing(refused: int, pid: int) -> Callable[[int, int], None]:
    """A `send` that may not send one signal to one process."""

    def send(process: int, number: int) -> None:
        description = Path(f"/proc/self/fdinfo/{process}").read_text()
        if number == refused and f"Pid:\t{pid}\n" in description:
            raise OSError(errno.EPERM, "not permitted")
        REAL.send(process, number)

    return send


@pytest.mark.parametrize(("index", "code"), [(0, 3), (1, 5)])
def test_a_process_that_cannot_be_stopped_ends_the_freeze(
    node: Node, index: int, code: int
) -> None:
    assert node.run(FREEZE, send=refusing(signal.SIGSTOP, node.pids[index]))[0] == code
    assert node.stopped() == []


def test_it_gives_up_on_processes_that_keep_running(node: Node) -> None:
    code, report = node.run(FREEZE, send=lambda *_: None, monotonic=lambda: node.seconds * 100)
    assert (code, report["endedBy"], "stoppedAt" in report) == (5, "error", False)


def test_a_failed_resume_is_never_reported_as_a_thaw(node: Node) -> None:
    send = refusing(signal.SIGCONT, node.pids[1])
    code, report = node.run(FREEZE, send=send)
    assert (code, "resumedAt" in report, node.stopped()) == (1, False, node.pids[1:])
    node.stop(node.pids[0])
    assert node.run(THAW, send=send)[0] == 3
    assert node.stopped() == node.pids[1:]


def test_a_pid_that_went_to_another_container_is_left_alone(node: Node) -> None:
    def open_process(pid: int) -> int:
        (node.processes.proc / str(pid) / "cgroup").write_text(scope_of(OTHER))
        return REAL.open_process(pid)

    sent: list[object] = []
    assert node.run(FREEZE, open_process=open_process, send=lambda *call: sent.append(call))[0] == 4
    assert sent == []


def test_reasons_to_stop_nothing(node: Node) -> None:
    sent: list[object] = []

    def outcome(order: list[str] = FREEZE, **changes: Any) -> tuple[int, Any]:
        return node.run(order, send=lambda *call: sent.append(call), **changes)

    assert outcome([*FREEZE, "--container-id", "0" * 64])[0] == 4
    assert "too late" in outcome(now=lambda: UNTIL)[1]
    assert "told to end" in outcome(sleep=lambda _: True)[1]
    node.stop(node.pids[1])
    assert "stopped already" in outcome()[1]
    os.kill(node.pids[1], signal.SIGCONT)
    node.processes.contain(os.getpid(), CONTAINER)
    assert "includes this helper" in outcome()[1]
    assert sent == []


def test_a_thaw_resumes_only_its_container_and_can_be_repeated(node: Node) -> None:
    for pid in (*node.pids, node.bystander):
        node.stop(pid)
    code, report = node.run(THAW)
    assert (code, report["processes"], "resumedAt" in report) == (0, 2, True)
    assert node.stopped() == [node.bystander]
    for order in (THAW, [*THAW, "--container-id", "0" * 64]):
        code, report = node.run(order)
        assert (code, report["processes"], "resumedAt" in report) == (0, 0, False)


def test_a_thaw_outlasts_a_freeze_that_lands_late(node: Node) -> None:
    node.seconds = 39
    node.while_held = lambda: 39.85 < node.seconds < 39.95 and node.stop(node.pids[0])
    code, report = node.run([*THAW, "--until", rfc3339(UNTIL)])
    assert (code, report["processes"], node.stopped()) == (0, 1, [])
    assert "too late" in node.run(FREEZE)[1]


def test_a_thaw_that_cannot_wait_long_enough_proves_nothing(node: Node) -> None:
    order = [*THAW, "--until", "9999-12-31T23:59:59Z"]
    assert node.run(order, monotonic=lambda: node.seconds * 100)[0] == 3
    node.while_held = lambda: True
    assert node.run(order)[0] == 3


def is_listening(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_helper_process_that_gets_a_signal(node: Node, number: int) -> None:
    """Its port is open only while all is stopped. After SIGKILL, it takes a second helper."""
    [port] = steady_ports(1)
    program = (
        "import pathlib, sys; from chaosd.helper.__main__ import World, main\n"
        "proc, report = map(pathlib.Path, sys.argv[1:3])\n"
        f"world = World(proc=proc, report=report, ready_address=('127.0.0.1', {port}))\n"
        "sys.exit(main(sys.argv[3:], world))"
    )
    window = ["--not-before", "2000-01-01T00:00:00Z", "--not-after", "2999-01-01T00:00:00Z"]
    order = [str(node.processes.proc), str(node.report), *FREEZE, "--hold", "300", *window]
    helper = subprocess.Popen([sys.executable, "-S", "-c", program, *order], cwd=ROOT, text=True)
    node.processes.running.append(helper)
    until(lambda: is_listening(port))
    assert node.stopped() == node.pids
    helper.send_signal(number)
    code = helper.wait()
    report = json.loads(node.report.read_text())
    if number == signal.SIGTERM:
        assert (code, report["endedBy"]) == (0, "signal")
    else:
        assert (sorted(report), node.stopped()) == (["processes", "stoppedAt"], node.pids)
        assert node.run(THAW)[1]["processes"] == 2
    assert node.stopped() == []


def test_an_overlong_cgroup_path_does_not_prevent_a_thaw(node: Node) -> None:
    """The kernel answers ENAMETOOLONG, as it does for this link."""
    cgroup = node.processes.proc / str(node.bystander) / "cgroup"
    cgroup.unlink()
    cgroup.symlink_to("x" * 300)
    node.stop(node.pids[0])
    assert (node.run(THAW)[0], node.stopped()) == (0, [])


def test_a_process_that_keeps_stopping_itself_does_not_hold_up_the_proof(node: Node) -> None:
    node.stop(node.pids[0])
    node.stop(node.pids[1])
    node.while_held = lambda: node.stop(node.pids[1])
    code, _ = node.run(THAW, monotonic=lambda: node.seconds * 10)
    assert (code, is_stopped(node.pids[0])) == (0, False)
