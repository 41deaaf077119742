"""The helper kills the etcd that serves a port of the host, and no other process."""

from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

import pytest

from tests.helper.machines import BOOT_ID, ORDERED, UNTIL, UP, Machine, rfc3339
from tests.support.tables import named_rows

HOST = "net:[4026531840]"
PORT = 2380
KILLED, REFUSED, GONE = 0, 3, 4
ORDER = [
    *("kill", "--program", "etcd", "--port", str(PORT), "--boot-id", BOOT_ID),
    *("--not-before", rfc3339(ORDERED), "--not-after", rfc3339(UNTIL)),
]
AT_ORDER = UP - 5
"""The machine's uptime when the order was given."""
type Change = Callable[[Machine], object]


def link(path: Path, target: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.symlink_to(target)


def serve(
    machine: Machine,
    pid: int = 500,
    *,
    name: str = "etcd",
    port: int = PORT,
    network: str = HOST,
    started: float = 1000.0,
    table: str = "tcp",
    state: str = "0A",
    owned: bool = True,
) -> None:
    """Add a process, in whose network a socket with that TCP state is bound to the port."""
    machine.process(pid, 1, cgroup="0::/system.slice/etcd.service\n", started=started)
    place = machine.proc / str(pid)
    (place / "comm").write_text(f"{name}\n")
    (place / "cmdline").write_text(f"/usr/bin/{name}\0--name\0etcd\0")
    link(place / "exe", f"/usr/bin/{name}")
    link(place / "ns/net", network)
    link(place / "fd/0", "/dev/null")
    link(place / "fd/7", f"socket:[{7000 + pid if owned else 1}]")
    (place / "net").mkdir(exist_ok=True)
    line = f"0: 0100007F:{port:04X} 00000000:0000 {state} 0:0 00:0 0 0 0 {7000 + pid} 1"
    (place / "net" / table).write_text(f"sl local_address rem_address st\n{line}\n")


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    machine = Machine(tmp_path)
    (machine.proc / "uptime").write_text(f"{UP} 1.00\n")
    link(machine.proc / "1/ns/net", HOST)
    (machine.proc / "1/comm").write_text("systemd\n")
    (machine.proc / "1/cmdline").write_text("/sbin/init\0")
    return machine


@pytest.mark.parametrize("table", ["tcp", "tcp6"])
def test_only_the_member_is_killed(machine: Machine, table: str) -> None:
    serve(machine, 500, table=table)
    serve(machine, 501, port=2382)
    serve(machine, 502, network="net:[4026532600]")
    serve(machine, 503, name="haproxy")
    assert machine.run(ORDER) == (KILLED, "killed process 500, etcd on TCP port 2380\n")
    assert machine.killed == [500]


def replace_when_opened(machine: Machine) -> None:
    serve(machine)
    machine.on_open = lambda pid: serve(machine, pid, started=2000.0)


def restart_machine(machine: Machine) -> None:
    serve(machine)
    (machine.proc / "sys/kernel/random/boot_id").write_text("another\n")


def set_clock(seconds: float) -> Change:
    def change(machine: Machine) -> None:
        serve(machine)
        machine.now[:] = [ORDERED + timedelta(seconds=seconds)]

    return change


def garble_sockets(machine: Machine) -> None:
    serve(machine)
    (machine.proc / "500/net/tcp").write_text("head\nnonsense\n")


@named_rows(
    ("change", "code", "words"),
    {
        "another program": (
            lambda machine: serve(machine, name="nginx"),
            GONE,
            "no process etcd listens",
        ),
        "not listening": (
            lambda machine: serve(machine, state="01"),
            GONE,
            "no process etcd listens",
        ),
        "not its socket": (
            lambda machine: serve(machine, owned=False),
            GONE,
            "no process etcd listens",
        ),
        "another network": (
            lambda machine: serve(machine, network="net:[7]"),
            GONE,
            "no process etcd listens",
        ),
        "two listeners": (
            lambda machine: [serve(machine, 500), serve(machine, 600)],
            REFUSED,
            "several",
        ),
        "started after the order": (
            lambda machine: serve(machine, started=AT_ORDER + 1),
            GONE,
            "after the order",
        ),
        "started just before": (
            lambda machine: serve(machine, started=AT_ORDER - 4),
            REFUSED,
            "just before the order",
        ),
        "replaced when opened": (replace_when_opened, REFUSED, "has changed"),
        "machine restarted": (restart_machine, GONE, "the machine has restarted"),
        "too early": (set_clock(-1), REFUSED, "the order is for"),
        "too late": (set_clock(40), REFUSED, "too late"),
        "garbled sockets": (garble_sockets, REFUSED, "can't be read"),
        "unknown network namespace": (
            lambda machine: (machine.proc / "1/ns/net").unlink(),
            REFUSED,
            "network namespace",
        ),
    },
)
def test_in_doubt_nothing_is_killed(
    machine: Machine, change: Change, code: int, words: str
) -> None:
    change(machine)
    ended, message = machine.run(ORDER)
    assert (ended, machine.killed) == (code, [])
    assert words in message


@pytest.mark.parametrize("wrong", [["--program", "sshd"], ["--port", "0"], ["--port", "http"]])
def test_only_etcd_and_a_real_port_can_be_ordered(machine: Machine, wrong: list[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        machine.run([*ORDER, *wrong])
    assert ended.value.code == 2


@pytest.mark.parametrize("file", ["cmdline", "net/tcp"])
def test_a_pod_that_cannot_be_read_does_not_protect_etcd(machine: Machine, file: str) -> None:
    serve(machine, 500)
    serve(machine, 502, network="net:[4026532600]")
    link(machine.proc / "502" / file, "x" * 300)
    assert (machine.run(ORDER)[0], machine.killed) == (KILLED, [500])
