"""Uses /proc to find the main process of a container."""

import errno
import re
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

_DEAD = frozenset("ZXx")
_CONTAINER_CGROUP = re.compile(
    r"(?:(?:[^/]*:)?(?:cri-containerd|crio|docker|libpod)[:-])?([0-9a-f]{64})(?:\.scope)?"
)
"""The forms of cgroup v1 and v2, with the cgroupfs and the systemd driver, of containerd, CRI-O,
Docker and Podman: ``.../ID``, ``.../cri-containerd-ID.scope``, ``.../crio-ID.scope``,
``...:cri-containerd:ID``. A monitor's own (``crio-conmon-ID.scope``) is none."""


class Ended(Exception):
    """The order was not carried out; the message says why, and ``code`` is the exit code."""

    code = 3


class Refused(Ended):
    """Something doesn't match the order, or can't be proven."""


class Gone(Ended):
    """The victim doesn't exist (any more). An earlier run may have killed it."""

    code = 4


class Stat(NamedTuple):
    """A process's parent, and its start time in clock ticks since boot."""

    parent: int
    started: int


class Process(NamedTuple):
    """A process of the container.

    ``started`` is in clock ticks since boot (proc_pid_stat(5)). Together with ``pid`` it identifies
    the process, even if the pid is reused. ``inner`` are its pids in each of its pid namespaces,
    from the host's inwards.
    """

    pid: int
    parent: int
    started: int
    inner: tuple[int, ...]


def names_container(cgroups: str, container: str, outer: Collection[str] = ()) -> bool:
    """Whether the text of a ``/proc/PID/cgroup`` says that the process is in ``container``, or in a
    cgroup that it made below its own.

    Only the first container of a path counts, because it may have named the cgroups below it.
    ``outer`` are those that hold the whole node, as in kind.
    """
    return any(
        next((name for name in path if name == container or name not in outer), None) == container
        for path in _containers_by_hierarchy(cgroups)
    )


def _containers_by_hierarchy(cgroups: str) -> Iterator[list[str]]:
    """The container IDs in each line of a ``/proc/PID/cgroup``, outermost first."""
    for line in cgroups.split("\n"):  # a name may hold any other line break
        parts = line.split(":", 2)[-1].removesuffix(" (deleted)").split("/")
        yield [match[1] for part in parts if (match := _CONTAINER_CGROUP.fullmatch(part))]


def is_in_container(proc: Path, pid: int, container: str) -> bool:
    """Whether a process is in ``container``. Raises OSError."""
    try:
        cgroups = _read_text(proc / str(pid) / "cgroup")
    except OSError as error:
        # It has moved into cgroups of its own making, which a stopped process can't do.
        if error.errno == errno.ENAMETOOLONG:
            return False
        raise
    if container not in cgroups:
        return False
    own = ""
    with suppress(FileNotFoundError):
        own = _read_text(proc / "self/cgroup")
    outer = {found for path in _containers_by_hierarchy(own) for found in path}
    return names_container(cgroups, container, outer)


def main_process(proc: Path, container: str) -> Process:
    """Find the main process of a container, if exactly one process can be it.

    The runtime started the main process, so its parent is outside the container. If the container
    has its own pid namespace, it is also pid 1 there, unlike what ``kubectl exec`` starts. In a
    shared namespace (``shareProcessNamespace``, ``hostPID``) those have a parent outside too, and
    so do daemons such as Patroni's PostgreSQL. But all of them started later than the main process.
    https://kubernetes.io/docs/tasks/configure-pod-container/share-process-namespace/

    Raises Gone if the container has no process, and Refused if the main one is ambiguous.
    """
    members = {process.pid: process for process in _members(proc, container)}
    if not members:
        raise Gone(f"no process of container {container} runs here")
    roots = [process for process in members.values() if process.parent not in members]
    outermost = min(len(process.inner) for process in members.values())
    inits = [
        process
        for process in roots
        if process.inner[-1] == 1 and len(process.inner) == outermost > 1
    ]
    first_start = min(process.started for process in members.values())
    oldest = [process for process in roots if process.started == first_start]
    candidates = inits or oldest or roots
    if len(candidates) != 1:
        pids = ", ".join(str(process.pid) for process in sorted(candidates)) or "none"
        raise Refused(f"the main process of container {container} can't be told: {pids} may be it")
    return candidates[0]


def _members(proc: Path, container: str) -> Iterable[Process]:
    return [process for pid in list_pids(proc) if (process := reread(proc, pid, container))]


def list_pids(proc: Path) -> list[int]:
    """List the pids of all processes; raises Refused."""
    try:
        return [int(entry.name) for entry in proc.iterdir() if entry.name.isdecimal()]
    except OSError as error:
        raise Refused(f"{proc} can't be read: {error}") from None


def read_stat(directory: Path) -> Stat | None:
    """Read ``/proc/PID/stat``; None for a dead process. Raises OSError, ValueError, IndexError."""
    # The command's name, in parentheses, may hold anything, parentheses too.
    fields = _read_text(directory / "stat").rpartition(")")[2].split()
    return None if fields[0] in _DEAD else Stat(int(fields[1]), int(fields[19]))


def reread(proc: Path, pid: int, container: str) -> Process | None:
    """Read a process's current state; None if it is gone, dead, or not in the container."""
    directory = proc / str(pid)
    try:
        if not is_in_container(proc, pid, container):
            return None
        stat = read_stat(directory)
        if stat is None:
            return None
        return Process(
            pid, stat.parent, stat.started, _namespace_pids(_read_text(directory / "status"))
        )
    except FileNotFoundError, ProcessLookupError:
        return None
    except (OSError, ValueError, IndexError) as error:
        raise Refused(f"{directory} can't be read: {error}") from None


def _namespace_pids(status: str) -> tuple[int, ...]:
    for line in status.split("\n"):  # a process may have any other line break in its name
        name, _, numbers = line.partition(":")
        if name == "NSpid" and numbers.split():
            return tuple(int(number) for number in numbers.split())
    raise ValueError("it has no NSpid")


def _read_text(path: Path) -> str:
    # Text mode would turn a carriage return into the end of a line.
    return path.read_bytes().decode(errors="replace")


def read(path: Path) -> str:
    """Read a file of /proc; raises Refused."""
    try:
        return _read_text(path)
    except OSError as error:
        raise Refused(f"{path} can't be read: {error}") from None
