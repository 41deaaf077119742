"""The helper's arguments, and every reason why it does nothing."""

import errno
import os
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

import pytest

from tests.helper.machines import (
    BOOT_ID,
    CONTAINER,
    ORDERED,
    OTHER,
    UNTIL,
    UP,
    Machine,
    crash_order,
    reboot_order,
    scope_of,
)
from tests.support.tables import named_rows

SECOND = timedelta(seconds=1)
type Change = Callable[[Machine], None]
STRUCK, MALFORMED, REFUSED, GONE = 0, 2, 3, 4


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    machine = Machine(tmp_path)
    machine.container()
    return machine


def failing(number: int) -> OSError:
    return OSError(number, os.strerror(number))


def raising(number: int) -> Callable[..., None]:
    def fail(*_: object) -> None:
        raise failing(number)

    return fail


# ---- crash


@pytest.mark.parametrize("runtime", ["containerd", "cri-o", "docker"])
def test_a_container_id_may_have_a_runtime_prefix(machine: Machine, runtime: str) -> None:
    """A pod's status writes the container's ID so."""
    assert machine.run(crash_order(container=f"{runtime}://{CONTAINER}"))[0] == STRUCK


def successor(machine: Machine, **changes: object) -> None:
    """Another process gets the number while the first is being opened."""
    changed: dict[str, object] = {"inner": (1,), **changes}
    machine.on_open = lambda pid: machine.process(pid, 200, **changed)  # type: ignore[arg-type]


def vanishing(machine: Machine) -> None:
    machine.on_open = lambda pid: (machine.proc / str(pid) / "stat").unlink()


def clock(machine: Machine, *now: object) -> None:
    machine.now[:] = now  # type: ignore[assignment]


@named_rows(
    ("change", "code", "why"),
    {
        "too early": (lambda m: clock(m, ORDERED - 5.001 * SECOND), REFUSED, "the order is for"),
        "too late": (lambda m: clock(m, UNTIL), REFUSED, "too late"),
        "two candidates": (
            lambda m: m.process(310, 200, inner=(1,)),
            REFUSED,
            "210, 310 may be it",
        ),
        "start time changed": (
            lambda m: successor(m, started=1000.01),
            REFUSED,
            "process 210 has changed",
        ),
        "cgroup changed": (
            lambda m: successor(m, cgroup=scope_of(OTHER)),
            GONE,
            "210 has ended by itself",
        ),
        "zombie": (lambda m: successor(m, state="Z"), GONE, "210 has ended by itself"),
        "inner PID changed": (
            lambda m: successor(m, inner=(2,)),
            REFUSED,
            "process 210 has changed",
        ),
        "vanishes": (vanishing, GONE, "process 210 has ended by itself"),
        "gone when opened": (
            lambda m: setattr(m, "on_open", raising(errno.ESRCH)),
            GONE,
            "has ended by itself",
        ),
        "too many open files": (
            lambda m: setattr(m, "on_open", raising(errno.EMFILE)),
            REFUSED,
            "can't be held on to",
        ),
        "gone when killed": (
            lambda m: setattr(m, "on_kill", raising(errno.ESRCH)),
            GONE,
            "has ended by itself",
        ),
        "kill not permitted": (
            lambda m: setattr(m, "on_kill", raising(errno.EPERM)),
            REFUSED,
            "was not killed",
        ),
        "empty status": (
            lambda m: (m.proc / "210" / "status").write_text(""),
            REFUSED,
            "210 can't be read",
        ),
    },
)
def test_a_crash_is_refused(
    machine: Machine,
    change: Change,
    code: int,
    why: str,
) -> None:
    """Nothing is killed, and one line says why."""
    change(machine)
    ended, output = machine.run(crash_order())
    assert (ended, machine.killed) == (code, [])
    assert why in output
    assert output.count("\n") == 1


def test_a_missing_container_is_reported_as_gone(machine: Machine) -> None:
    """As after a restart, when it has another ID, or on another node."""
    code, output = machine.run(crash_order(container=OTHER))
    assert (code, output) == (GONE, f"no process of container {OTHER} runs here\n")


def test_a_second_run_finds_nothing_to_kill(machine: Machine) -> None:
    """Its container is gone with its main process; what runs instead has another ID."""
    assert machine.run(crash_order())[0] == STRUCK
    for pid in (210, 211):
        machine.process(pid, 200, inner=(1,), state="Z")
    machine.process(400, 200, cgroup=scope_of(OTHER), inner=(1,), started=UP)
    assert machine.run(crash_order())[0] == GONE
    assert machine.killed == [210]


@pytest.mark.parametrize("order", [crash_order(), reboot_order()])
@pytest.mark.parametrize("now", [ORDERED - 5 * SECOND, ORDERED, UNTIL - SECOND / 1000])
def test_the_time_window_allows_an_early_start_and_ends_on_time(
    machine: Machine, order: list[str], now: object
) -> None:
    """From five seconds before, since clocks differ, until right before its end."""
    clock(machine, now)
    assert machine.run(order)[0] == STRUCK


# ---- reboot


def test_a_reboot_restarts_once(machine: Machine) -> None:
    """The machine of that boot ID."""
    code, output = machine.run(reboot_order())
    assert (code, machine.restarts) == (STRUCK, 1)
    assert output == f"restarted the machine with boot ID {BOOT_ID}\n"


def test_a_reboot_syncs_the_disks_first_unless_it_rehearses_a_power_cut(machine: Machine) -> None:
    machine.now = [UNTIL - 4 * SECOND]
    machine.run(reboot_order())
    assert (machine.syncs, machine.restarts) == ([(2, 0)], 1), "half of the time that is left"
    machine.run([*reboot_order(), "--no-sync"])
    assert (machine.syncs, machine.restarts) == ([(2, 0)], 2)


def test_a_sync_that_ends_too_late_is_followed_by_no_reboot(machine: Machine) -> None:
    machine.now = [UNTIL - SECOND, UNTIL]
    assert (machine.run(reboot_order())[0], machine.restarts) == (REFUSED, 0)


def other_namespace(machine: Machine) -> None:
    link = machine.proc / "self/ns/pid"
    link.unlink()
    link.symlink_to("pid:[4026532511]")


@named_rows(
    ("change", "code", "why"),
    {
        "too early": (lambda m: clock(m, ORDERED - 6 * SECOND), REFUSED, "the order is for"),
        "too late": (lambda m: clock(m, UNTIL), REFUSED, "too late"),
        "another PID namespace": (
            other_namespace,
            REFUSED,
            "not in the machine's own pid namespace",
        ),
        "unknown PID namespace": (
            lambda m: (m.proc / "self/ns/pid").unlink(),
            REFUSED,
            "namespace can't be told",
        ),
        "no boot ID": (
            lambda m: (m.proc / "sys/kernel/random/boot_id").unlink(),
            REFUSED,
            "can't be read",
        ),
        "another boot ID": (
            lambda m: (m.proc / "sys/kernel/random/boot_id").write_text(BOOT_ID[::-1]),
            GONE,
            "the machine has restarted",
        ),
        "empty boot ID": (
            lambda m: (m.proc / "sys/kernel/random/boot_id").write_text(""),
            GONE,
            "has restarted",
        ),
        "not permitted": (
            lambda m: setattr(m, "on_restart", raising(errno.EPERM)),
            REFUSED,
            "the machine was not restarted: [Errno 1]",
        ),
    },
)
def test_a_reboot_is_refused(
    machine: Machine,
    change: Change,
    code: int,
    why: str,
) -> None:
    """The machine goes on, and one line says why."""
    change(machine)
    ended, output = machine.run(reboot_order())
    assert (ended, machine.restarts, machine.killed) == (code, 0, [])
    assert why in output
    assert output.count("\n") == 1


def test_a_second_run_after_the_restart_finds_another_boot_id(machine: Machine) -> None:
    """A kubelet that forgot that it ran the helper may run it again."""
    assert machine.run(reboot_order())[0] == STRUCK
    (machine.proc / "sys/kernel/random/boot_id").write_text("1" + BOOT_ID[1:])
    assert machine.run(reboot_order())[0] == GONE
    assert machine.restarts == 1
