"""Uses /proc to find every process of a container, and signals them without a race for pids."""

import os
import signal
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from chaosd.helper.processes import Refused, is_in_container
from chaosd.helper.world import World

STOPPED = "T"
"""The state of a thread that a signal has stopped (proc_pid_stat(5))."""
HALTED = frozenset((STOPPED, "t", "D"))
"""With SIGSTOP pending, a thread that waits in the kernel (D) runs no more of its program. One that
is in vfork(2) waits there for as long as its child is stopped."""
_DYING_FLAGS = 0x4 | 0x400
"""PF_EXITING and PF_SIGNALED of the kernel's sched.h."""
_SIGKILL_PENDING = 1 << (signal.SIGKILL - 1)


class Member(NamedTuple):
    """A process of the container. Members sort by age, so parents come before their children."""

    started: int
    pid: int


def read_member(proc: Path, pid: int, container: str) -> Member | None:
    """The process with this pid, if it is in the container and lives. Raises Refused."""
    directory = proc / str(pid)
    try:
        if not is_in_container(proc, pid, container):
            return None
        member = Member(int(_read_fields(directory)[19]), pid)
    except FileNotFoundError, ProcessLookupError:
        return None
    except (OSError, ValueError, IndexError) as error:
        raise Refused(f"{directory} can't be read: {error}") from None
    return member if next(thread_states(proc, member), None) else None


def thread_states(proc: Path, member: Member) -> Iterator[str]:
    """The state of each living thread of a process; none if it is gone. Raises Refused.

    A process's own state is only that of its first thread, which may have ended before the others.
    """
    directory = proc / str(member.pid)
    try:
        if int(_read_fields(directory)[19]) != member.started:
            return
        for thread in (directory / "task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):
                fields = _read_fields(thread)
                is_dying = int(fields[6]) & _DYING_FLAGS or int(fields[28]) & _SIGKILL_PENDING
                if fields[0] not in "ZXx" and not is_dying:
                    yield fields[0]
    except FileNotFoundError, ProcessLookupError:
        return
    except (OSError, ValueError, IndexError) as error:
        raise Refused(f"{directory} can't be read: {error}") from None


def _read_fields(directory: Path) -> list[str]:
    """The fields of ``stat`` after the command's name, which may itself hold anything."""
    return (directory / "stat").read_text(errors="replace").rpartition(")")[2].split()


def pin(world: World, member: Member, container: str) -> int | None:
    """Open a descriptor for exactly this process; None if it is gone. Raises OSError, Refused.

    If /proc shows the same start time and container after the descriptor was opened as before, the
    pid wasn't reused in between.
    """
    try:
        descriptor = world.open_process(member.pid)
    except ProcessLookupError:
        return None
    is_same = False
    try:
        is_same = read_member(world.proc, member.pid, container) == member
    finally:
        if not is_same:
            os.close(descriptor)
    return descriptor if is_same else None
