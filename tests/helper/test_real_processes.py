"""The helper against real child processes: start times, descriptors and exits.

What has no place here: a container's own cgroup, which is said in a folder instead of /proc, and
the restart of a machine.
"""

import secrets
import signal
import subprocess
import sys
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from chaosd.helper.__main__ import World, main
from chaosd.helper.processes import reread
from tests.helper.machines import CONTAINER, OTHER, rfc3339
from tests.helper.real_processes import OPEN_PROCESS, ROOT, SLEEP, Processes, never
from tests.support.missing import lacks
from tests.support.waiting import until

# The first process of a pid namespace of its own, with a child.
INSIDE = ["unshare", "--user", "--map-root-user", "--pid", "--fork", "--kill-child", "sh", "-c"]
FAMILY = "sleep 600 & echo up; wait"


@pytest.fixture
def processes(tmp_path: Path) -> Iterator[Processes]:
    result = Processes(tmp_path)
    yield result
    for process in result.running:
        process.kill()
        process.wait()
        if process.stdout:
            process.stdout.close()


def test_it_kills_that_process_and_no_other(processes: Processes) -> None:
    """By SIGKILL, through a descriptor that means this process only; a second run finds nothing."""
    victim, bystander = processes.start(), processes.start()
    processes.contain(victim.pid, CONTAINER)
    processes.contain(bystander.pid, OTHER)
    code, output = processes.crash(CONTAINER)
    assert (code, f"killed process {victim.pid} of" in output) == (0, True)
    assert victim.wait() == -signal.SIGKILL
    assert bystander.poll() is None
    assert processes.crash(CONTAINER)[0] == 4
    assert bystander.poll() is None


def test_it_works_with_a_python_that_has_no_pidfd(processes: Processes) -> None:
    """As those that were built for old kernels."""
    victim = processes.start()
    processes.contain(victim.pid, CONTAINER)
    program = (
        "import os, pathlib, signal, sys\n"
        "vars(os).pop('pidfd_open', None), vars(signal).pop('pidfd_send_signal', None)\n"
        "from chaosd.helper.__main__ import World, main\n"
        "sys.exit(main(sys.argv[2:], World(proc=pathlib.Path(sys.argv[1]))))"
    )
    now = datetime.now(UTC)
    order = ["crash", "--container-id", CONTAINER, "--not-before", rfc3339(now)]
    order += ["--not-after", rfc3339(now + timedelta(minutes=10))]
    subprocess.run([sys.executable, "-c", program, processes.proc, *order], cwd=ROOT, check=True)
    assert victim.wait() == -signal.SIGKILL


def test_a_process_with_another_start_time_lives(processes: Processes) -> None:
    """The number is the same, and what was checked first is not what is there now."""
    process = processes.start()
    processes.contain(process.pid, CONTAINER)
    stat = processes.proc / str(process.pid) / "stat"
    real = stat.read_text()
    fields = real.rpartition(")")[2].split()
    stat.unlink()
    stat.write_text(real.replace(f" {fields[19]} ", f" {int(fields[19]) - 1} "))

    def opened(pid: int) -> int:
        stat.write_text(real)
        return OPEN_PROCESS(pid)

    code, output = processes.crash(CONTAINER, opens=opened)
    assert (code, "has changed" in output) == (3, True)
    assert process.poll() is None


def test_the_first_process_of_a_namespace_ends_with_all_in_it(processes: Processes) -> None:
    """As a container does whose main process is killed from outside."""
    probe = subprocess.run([*INSIDE, "true"], capture_output=True, check=False)
    if probe.returncode != 0:
        lacks("PID namespaces", probe.stderr.decode().strip())
    outside = processes.start([*INSIDE, FAMILY])
    first = until(lambda: next(iter(children_of(outside.pid)), None))
    [child] = until(lambda: children_of(first))
    for pid in (first, child):
        processes.contain(pid, CONTAINER)
    result = reread(processes.proc, first, CONTAINER)
    assert result is not None
    assert (result.inner[-1], result.parent) == (1, outside.pid)
    code, output = processes.crash(CONTAINER)
    assert (code, f"killed process {first} of" in output) == (0, True)
    outside.wait()
    until(lambda: not Path(f"/proc/{child}").exists())


def children_of(pid: int) -> list[int]:
    try:
        text = Path(f"/proc/{pid}/task/{pid}/children").read_text()
    except FileNotFoundError:
        return []
    return [int(number) for number in text.split()]


def test_it_runs_by_itself_with_the_standard_library_alone() -> None:
    """Without site-packages it looks through the real /proc, and loads nothing else of chaosd."""
    container = secrets.token_hex(32)
    now = datetime.now(UTC)
    order = ["crash", "--container-id", container, "--not-before", rfc3339(now)]
    order += ["--not-after", rfc3339(now + timedelta(minutes=10))]
    ended = subprocess.run(
        [sys.executable, "-S", "-m", "chaosd.helper", *order],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert (ended.returncode, ended.stdout) == (4, "")
    assert ended.stderr == f"no process of container {container} runs here\n"


def test_it_loads_nothing_else_of_chaosd() -> None:
    """It has to start fast, wherever it runs."""
    code = "import sys, chaosd.helper.__main__; print(*sorted(sys.modules))"
    ended = subprocess.run(
        [sys.executable, "-S", "-c", code], cwd=ROOT, capture_output=True, text=True, check=True
    )
    ours = [name for name in ended.stdout.split() if name.split(".")[0] == "chaosd"]
    assert [name for name in ours if not name.startswith("chaosd.helper")] == ["chaosd"]
    theirs = {name.split(".")[0] for name in ended.stdout.split()} - {"chaosd", "__main__"}
    assert theirs <= sys.stdlib_module_names | {"_distutils_hack"}


@pytest.mark.parametrize(
    "order",
    [
        ["reboot"],
        ["crash", "--container-id", ""],
        ["crash", "--container-id", CONTAINER, "--not-before", "2026-05-04T09:00:00"],
        ["kill"],
        ["freeze", "--container-id", CONTAINER, "--hold", "0"],
        ["freeze", "--container-id", CONTAINER, "--hold", "301"],
        ["freeze", "--container-id", CONTAINER, "--hold", "nan"],
    ],
)
def test_malformed_arguments_exit_2(order: list[str]) -> None:
    """Whatever else they say."""
    times = ["--not-before", "2026-05-04T09:00:00Z", "--not-after", "2026-05-04T09:00:40Z"]
    with pytest.raises(SystemExit) as ended:
        main([*order[:1], *times, *order[1:]], World(restart=never))
    assert ended.value.code == 2


@pytest.mark.parametrize("name", [b"\rNSpid:x", b"\x0cNSpid:7 1", b"\nNSpid:7 1", b") Z 1 \xff"])
def test_a_name_that_imitates_a_field_of_proc(processes: Processes, name: bytes) -> None:
    """The kernel escapes a line feed in a name, but no other line break."""
    rename = f"open('/proc/self/comm', 'wb', buffering=0).write({name!r})\n"
    process = processes.start([*SLEEP[:-1], rename + SLEEP[-1]])
    processes.contain(process.pid, CONTAINER)
    seen = reread(processes.proc, process.pid, CONTAINER)
    assert seen
    assert seen.inner == (process.pid,)
