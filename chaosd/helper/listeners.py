"""Uses /proc to find the process that listens on a port of the host."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from chaosd.helper.processes import Gone, Refused, list_pids, read_stat

_LISTEN = "0A"
"""TCP_LISTEN of the kernel's tcp_states.h, as /proc/net/tcp writes it."""
_SOCKET = re.compile(r"socket:\[(\d+)\]")


class Listener(NamedTuple):
    """A process that listens on ``sockets`` (inodes) in the network namespace ``network``.

    ``started`` is in clock ticks since the machine started.
    """

    pid: int
    started: int
    network: str
    sockets: frozenset[str]


def find_listener(proc: Path, program: str, port: int) -> Listener:
    """The only process called ``program`` that listens on TCP ``port`` in the host's network.

    The host's network is that of its first process. Raises Gone if there is no such process, and
    Refused if there are several or /proc can't be read.
    """
    try:
        network = os.readlink(proc / "1/ns/net")
    except OSError as error:
        raise Refused(f"the host's network namespace can't be read: {error}") from None
    # Nothing else is read of the processes of pods, which can make their files huge or unreadable.
    on_host = (pid for pid in list_pids(proc) if _read_network(proc / str(pid)) == network)
    listeners = sorted(filter(None, (read_listener(proc, pid, program, port) for pid in on_host)))
    if not listeners:
        raise Gone(f"no process {program} listens on TCP port {port} of this host")
    if len(listeners) > 1:
        pids = ", ".join(str(listener.pid) for listener in listeners)
        raise Refused(f"several processes {program} listen on TCP port {port}: {pids}")
    return listeners[0]


def read_listener(proc: Path, pid: int, program: str, port: int) -> Listener | None:
    """Read a listener's current state. Raises Refused if it is unreadable.

    Returns None if the process is gone, has another name, or doesn't listen on the port in its own
    network namespace.
    """
    directory = proc / str(pid)
    try:
        stat = read_stat(directory)
        if stat is None or program not in _read_names(directory):
            return None
        sockets = frozenset(_open_sockets(directory)) & frozenset(
            _listening_sockets(directory, port)
        )
        if not sockets:
            return None
        return Listener(pid, stat.started, os.readlink(directory / "ns/net"), sockets)
    except FileNotFoundError, ProcessLookupError:
        return None
    except (OSError, ValueError, IndexError) as error:
        raise Refused(f"{directory} can't be read: {error}") from None


def _read_network(directory: Path) -> str | None:
    """The network namespace of a process; None if it is gone. Raises Refused."""
    try:
        return os.readlink(directory / "ns/net")
    except FileNotFoundError, ProcessLookupError:
        return None
    except OSError as error:
        raise Refused(f"{directory} can't be read: {error}") from None


def _read_names(directory: Path) -> set[str]:
    """The names of a process: the kernel's, its first argument, and its executable's.

    An upgrade may have replaced the executable. Kernel threads have none.
    """
    argument = (directory / "cmdline").read_bytes().partition(b"\0")[0]
    paths = [(directory / "comm").read_text(errors="replace").rstrip("\n"), os.fsdecode(argument)]
    with suppress(FileNotFoundError):
        paths.append(os.readlink(directory / "exe").removesuffix(" (deleted)"))
    return {os.path.basename(path) for path in paths}


def _listening_sockets(directory: Path, port: int) -> Iterator[str]:
    """The inodes of the sockets that listen on the port in a process's network (proc_pid_net(5)).

    Read line by line, because a busy host has very many. A kernel without IPv6 has no tcp6.
    """
    for file in ("tcp", "tcp6"):
        with suppress(FileNotFoundError), (directory / "net" / file).open() as lines:
            next(lines, None)
            for line in lines:
                fields = line.split()
                if fields[3] == _LISTEN and int(fields[1].rpartition(":")[2], 16) == port:
                    yield fields[9]


def _open_sockets(directory: Path) -> Iterator[str]:
    """The inodes of the sockets that a process has open."""
    for entry in (directory / "fd").iterdir():
        with suppress(FileNotFoundError):  # closed meanwhile
            if socket := _SOCKET.fullmatch(os.readlink(entry)):
                yield socket[1]
