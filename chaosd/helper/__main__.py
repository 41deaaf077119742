"""``python -m chaosd.helper``: checks everything first, then acts, and never acts twice."""

import os
import re
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial
from ipaddress import ip_address

from chaosd.helper.cut import CutOrder, cut
from chaosd.helper.freeze import freeze
from chaosd.helper.holding import MAX_HOLD_SECONDS
from chaosd.helper.listeners import Listener, find_listener, read_listener
from chaosd.helper.processes import Ended, Gone, Process, Refused, main_process, read, reread
from chaosd.helper.rules import peers
from chaosd.helper.thaw import thaw
from chaosd.helper.world import World

__all__ = ["EARLY", "World", "main", "utc"]

EARLY = timedelta(seconds=5)
"""How far this machine's clock may be behind the clock of the daemon that gave the order."""
_MAX_SYNC = timedelta(seconds=15)
_HOST_PID_NAMESPACE = "pid:[4026531836]"
"""The machine's own pid namespace: PROC_PID_INIT_INO of the kernel's proc_ns.h."""


def main(argv: Sequence[str], world: World = World()) -> int:  # noqa: B008 - immutable
    """Carry out one order, log what happened, and return the exit code."""
    order = _build_parser().parse_args(argv)
    code = 0
    try:
        message = _ACTIONS[order.action](order, world)
    except Ended as ended:
        message = str(ended)
        code = ended.code
    sys.stderr.write(" ".join(message.split()) + "\n")
    return code


def _build_parser() -> ArgumentParser:
    """Build the argument parser. Malformed arguments exit with code 2."""
    parser = ArgumentParser(prog="chaosd.helper", description="Carry out one order, once.")
    actions = parser.add_subparsers(dest="action", required=True)
    for action, option, kind in (
        ("reboot", "--boot-id", str),
        ("crash", "--container-id", container_id),
        ("kill", "--boot-id", str),
        ("freeze", "--container-id", container_id),
        ("cut", "--container-id", container_id),
    ):
        subparser = actions.add_parser(action, allow_abbrev=False)
        subparser.add_argument(option, dest="identity", required=True, type=kind)
        if action == "reboot":
            subparser.add_argument("--no-sync", action="store_true", help="as in a power cut")
        if action == "kill":
            subparser.add_argument("--program", required=True, choices=["etcd"])
            subparser.add_argument("--port", required=True, type=tcp_port)
        if action == "cut":
            subparser.add_argument("--pod-ip", required=True, type=ip_address)
            subparser.add_argument("--peers", required=True, type=peers)
        if action in ("freeze", "cut"):
            subparser.add_argument("--hold", required=True, type=hold_seconds)
        for bound in ("--not-before", "--not-after"):
            subparser.add_argument(bound, required=True, type=utc, help="like 2026-01-31T09:00:00Z")
    subparser = actions.add_parser("thaw", allow_abbrev=False)
    subparser.add_argument("--container-id", dest="identity", required=True, type=container_id)
    subparser.add_argument("--until", type=utc, help="the --not-after of a freeze that may be late")
    return parser


def container_id(text: str) -> str:
    """Parse 64 hex digits, with an optional runtime prefix; raises ValueError."""
    match = re.fullmatch(r"(?:[a-z0-9.+-]+://)?([0-9a-f]{64})", text)
    if not match:
        raise ValueError(text)
    return match[1]


def tcp_port(text: str) -> int:
    """Parse a port number; raises ValueError."""
    if not 0 < int(text) < 1 << 16:
        raise ValueError(text)
    return int(text)


def hold_seconds(text: str) -> int:
    """Parse the length of a freeze or a cut; raises ValueError."""
    if not 0 < int(text) <= MAX_HOLD_SECONDS:
        raise ValueError(text)
    return int(text)


def utc(text: str) -> datetime:
    """Parse a time that has a zone; raises ValueError."""
    at = datetime.fromisoformat(text)
    if at.tzinfo is None:
        raise ValueError(text)
    return at.astimezone(UTC)


def _rfc3339(at: datetime) -> str:
    return at.isoformat(timespec="seconds").replace("+00:00", "Z")


def _check_boot_id(order: Namespace, world: World) -> None:
    boot = read(world.proc / "sys/kernel/random/boot_id").strip().lower()
    if boot != order.identity:
        raise Gone(f"the machine has restarted: its boot ID is {boot}, not {order.identity}")


def _check_time_window(order: Namespace, now: datetime) -> None:
    # A process that is killed early would have a successor that is older than the order.
    early = timedelta(0) if order.action == "kill" else EARLY
    if now < order.not_before - early:
        raise Refused(
            f"it is {_rfc3339(now)}, and the order is for {_rfc3339(order.not_before)} on"
        )
    if now >= order.not_after:
        raise Refused(f"it is {_rfc3339(now)}, too late: it was until {_rfc3339(order.not_after)}")


def _reboot(order: Namespace, world: World) -> str:
    """Restart the machine, if it is still in the boot that was chosen.

    Outside the machine's own pid namespace, reboot(2) only ends that namespace's first process and
    restarts nothing. That is the case on a node that is itself a container.
    """
    try:
        namespace = os.readlink(world.proc / "self/ns/pid")
    except OSError as error:
        raise Refused(f"its pid namespace can't be told: {error}") from None
    if namespace != _HOST_PID_NAMESPACE:
        raise Refused(
            f"it runs in {namespace}, not in the machine's own pid namespace, from which alone a"
            " machine can be restarted (no hostPID, or a node that is a container)"
        )
    _check_boot_id(order, world)
    now = world.now()
    _check_time_window(order, now)
    try:
        if not order.no_sync:
            # Otherwise a young pod loses its file in /var/lib/cni/results, and can't be removed.
            world.sync(min(_MAX_SYNC, (order.not_after - now) / 2).total_seconds())
            _check_time_window(order, world.now())
        world.restart()
    except OSError as error:
        raise Refused(f"the machine was not restarted: {error}") from None
    return f"restarted the machine with boot ID {order.identity}"


def _crash(order: Namespace, world: World) -> str:
    """Kill the main process of a container.

    A missing container is reported before anything else is checked: an earlier run may have killed
    it, and its replacement has another ID.
    """
    victim = main_process(world.proc, order.identity)
    _kill_if_unchanged(order, world, victim, lambda: reread(world.proc, victim.pid, order.identity))
    return f"killed process {victim.pid} of container {order.identity}"


def _kill_listener(order: Namespace, world: World) -> str:
    """Kill the process that listens on a port of the host.

    Only the start time distinguishes it from its successor, so it must be older than the order. If
    it started just before the order, it is refused: times are rounded, and clocks can be set back.
    """
    _check_boot_id(order, world)
    victim = find_listener(world.proc, order.program, order.port)
    uptime = float(read(world.proc / "uptime").split()[0])
    # The clock is read last: after a delay the process seems younger, never older.
    started = world.now() - timedelta(seconds=uptime - victim.started / os.sysconf("SC_CLK_TCK"))
    when = f"process {victim.pid} started at {_rfc3339(started)}"
    if started >= order.not_before:
        raise Gone(f"{when}, after the order of {_rfc3339(order.not_before)}")
    if started >= order.not_before - EARLY:
        raise Refused(f"{when}, just before the order of {_rfc3339(order.not_before)}")
    read_again = partial(read_listener, world.proc, victim.pid, order.program, order.port)
    _kill_if_unchanged(order, world, victim, read_again)
    return f"killed process {victim.pid}, {order.program} on TCP port {order.port}"


def _kill_if_unchanged(
    order: Namespace,
    world: World,
    victim: Process | Listener,
    read_again: Callable[[], Process | Listener | None],
) -> None:
    """Kill the process if it is still the same one and the order hasn't expired."""
    try:
        process = world.open_process(victim.pid)
    except ProcessLookupError:
        raise Gone(f"process {victim.pid} has ended by itself") from None
    except OSError as error:
        raise Refused(f"process {victim.pid} can't be held on to: {error}") from None
    try:
        # The descriptor pins one process. If /proc shows the same start tick before and after it
        # was opened, that process is the victim.
        current = read_again()
        if current is None:
            raise ProcessLookupError
        if current != victim:
            raise Refused(f"process {victim.pid} has changed: it was {victim}, and is {current}")
        _check_time_window(order, world.now())
        world.kill(process)
    except ProcessLookupError:
        raise Gone(f"process {victim.pid} has ended by itself") from None
    except OSError as error:
        raise Refused(f"process {victim.pid} was not killed: {error}") from None
    finally:
        os.close(process)


def _freeze(order: Namespace, world: World) -> str:
    return freeze(world, order.identity, order.hold, lambda: _check_time_window(order, world.now()))


def _cut(order: Namespace, world: World) -> str:
    what = CutOrder(order.identity, order.pod_ip, order.peers, order.hold)
    return cut(world, what, lambda: _check_time_window(order, world.now()))


def _thaw(order: Namespace, world: World) -> str:
    return thaw(world, order.identity, order.until)


_ACTIONS = {
    "reboot": _reboot,
    "crash": _crash,
    "kill": _kill_listener,
    "freeze": _freeze,
    "cut": _cut,
    "thaw": _thaw,
}

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
