"""The console script. In chaosd's pod, a command waits for a share of memory, and keeps to it.

Commands that ``kubectl exec`` starts share the daemon's memory limit, and in an incident many
people run them at once. Most of a small command's memory goes to its imports, so this module uses
only the standard library, and imports the commands after the wait.
"""

import errno
import os
import socket
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

from chaosd.cli.failure_code import choose_failure_code
from chaosd.cli.interpreter import defer_imports
from chaosd.cli.pod_memory import (
    CGROUP,
    MIB,
    SMALL_COMMAND_BYTES,
    MemoryShare,
    read_memory_limit,
    read_spare_memory,
)
from chaosd.cli.version import print_version
lazy from chaosd.cli.main import main as run_command  # this takes the memory

_DAEMON_BYTES = 160 * MIB
"""The daemon's peak in the largest cluster of docs/performance.md."""
_MIN_SHARE_BYTES = 2 * SMALL_COMMAND_BYTES
_MAX_ORDINARY_COMMANDS = 3
"""More at once would only take CPU time from the daemon."""
_MAX_RESERVED_SLOTS = 3
_MAX_SLOTS = 64
_MAX_WAIT_SECONDS = 300
_RETRY_SECONDS = 0.1
_URGENT_COMMANDS = ("halt", "undo")
_SERVERS = ("run", "witness")
_NICENESS = 15
"""Three commands together then get a tenth of the CPU time that the daemon wants."""
_PREFIX = "chaosd-command"
_OUT_OF_MEMORY = "chaosd: the input is too large for the available memory: read less of it at once"


def _find_command(arguments: Sequence[str]) -> str | None:
    return next((word for word in arguments if not word.startswith("-")), None)


def _count_slots(limit: int) -> int:
    return min(max((limit - _DAEMON_BYTES) // SMALL_COMMAND_BYTES, 2), _MAX_SLOTS)


def choose_slots(command: str | None, limit: int) -> list[range]:
    """Return the groups of slots that a command may run in. It needs all the slots of one.

    A slot is the memory of a small command. Some are in no group of the ordinary commands, which
    therefore never keep ``halt`` or ``undo`` waiting.
    """
    slots = _count_slots(limit)
    if command in _URGENT_COMMANDS:
        return [range(slot, slot + 1) for slot in reversed(range(slots))]
    reserved = min(max(slots // 3, 1), _MAX_RESERVED_SLOTS)
    groups = min(max((slots - reserved) // 2, 1), _MAX_ORDINARY_COMMANDS)
    size = (slots - reserved) // groups
    return [range(group * size, (group + 1) * size) for group in range(groups)]


def choose_share(limit: int) -> int:
    """Return the bytes that an ordinary command may use.

    The minimum is more than a small container can promise, so ``MemoryShare`` also checks its use.
    """
    slot_bytes = max(SMALL_COMMAND_BYTES, (limit - _DAEMON_BYTES) // _MAX_SLOTS)
    return max(len(choose_slots(None, limit)[0]) * slot_bytes, _MIN_SHARE_BYTES)


def _take_name(name: str) -> socket.socket | None:
    """Hold a name until the returned socket is closed; None if it is taken.

    It is the name of an abstract Unix socket that nobody reads. That needs no writable file system,
    belongs to this pod alone, and is free again however its process ends.
    """
    holder = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    try:
        holder.bind(f"\0{name}")
    except OSError as error:
        holder.close()
        if error.errno != errno.EADDRINUSE:
            raise
        return None
    return holder


def _is_taken(name: str) -> bool:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as caller:
        return caller.connect_ex(f"\0{name}") == 0


def take_slots(groups: Sequence[range], prefix: str = _PREFIX) -> list[socket.socket]:
    """Take the first free group, until the returned sockets are closed; none if all are taken."""
    for group in groups:
        holders = []
        for slot in group:
            if not (holder := _take_name(f"{prefix}-{slot}")):
                break
            holders.append(holder)
        else:
            return holders
        for holder in holders:
            holder.close()
    return []


def wait_for_slots(
    groups: Sequence[range],
    may_wait: Callable[[], bool],
    seconds: float = _MAX_WAIT_SECONDS,
    prefix: str = _PREFIX,
) -> list[socket.socket]:
    """Take a group as soon as one is free. Raises SystemExit with a message if it gives up."""
    deadline = time.monotonic() + seconds
    holders = take_slots(groups, prefix)
    if not holders:
        print("waiting for other commands in this pod to finish", file=sys.stderr, flush=True)
    while not holders:
        if time.monotonic() >= deadline or not may_wait():
            raise SystemExit(
                "chaosd: other commands use this pod's spare memory, so this one did not run. "
                "End them, or run chaosd on your own machine"
            )
        time.sleep(_RETRY_SECONDS)
        holders = take_slots(groups, prefix)
    return holders


def _has_memory_to_wait(command: str | None, limit: int, cgroup: str) -> bool:
    """Whether a command may go on waiting. Enough of them would fill the container."""
    return command in _URGENT_COMMANDS or read_spare_memory(limit, cgroup) > 0


def share_pod(
    command: str | None, cgroup: str = CGROUP, prefix: str = _PREFIX
) -> MemoryShare | None:
    """Wait for a command's turn beside a server, and hold it to the returned share, if any.

    A pod without a server, such as that of a pipeline, is the command's own. Raises SystemExit or
    OSError.
    """
    server = f"{prefix}-server"
    if command in _SERVERS:
        if holder := _take_name(server):
            holder.detach()
        return None
    if not _is_taken(server):
        return None
    limit = read_memory_limit(cgroup)
    if limit:
        may_wait = partial(_has_memory_to_wait, command, limit, cgroup)
        for holder in wait_for_slots(choose_slots(command, limit), may_wait, prefix=prefix):
            holder.detach()  # held until the process has ended: only then is its memory free
    if command in _URGENT_COMMANDS:
        return None
    # On a busy node the container gets only its CPU request. A command's imports cost as much as a
    # whole measurement, and would leave gaps in it.
    os.nice(_NICENESS)
    if not limit:
        return None
    share = MemoryShare(choose_share(limit), limit, choose_failure_code(command), cgroup)
    share.enforce()
    return share


def main(cgroup: str = CGROUP, prefix: str = _PREFIX) -> None:
    """Run the command of ``sys.argv``."""
    command = _find_command(sys.argv[1:])
    share = None
    try:
        if os.environ.get("KUBERNETES_SERVICE_HOST"):
            # A sandbox that forbids such sockets must not keep anybody from halting.
            with suppress(OSError):
                share = share_pod(command, cgroup, prefix)
    except KeyboardInterrupt:
        raise SystemExit(130) from None
    except SystemExit as refusal:
        print(refusal, file=sys.stderr)
        raise SystemExit(choose_failure_code(command)) from None
    defer_imports(command, sys.argv[1:])
    if sys.argv[1:] == ["--version"]:
        return print_version()
    try:
        return run_command()
    except MemoryError:
        if command in _SERVERS:
            raise
    # Only here has the traceback let go of what filled the memory.
    if share:
        share.end()
    print(_OUT_OF_MEMORY, file=sys.stderr)
    raise SystemExit(choose_failure_code(command))
