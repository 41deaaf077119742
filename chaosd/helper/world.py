"""Everything that the helper can do to its machine. Tests replace parts of it."""

import ctypes
import errno
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

READY_PORT = 8077
"""A helper listens here while its fault lasts, for its own pod's readiness probe."""
_ENDING_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT)
_REBOOT_CMD_RESTART = 0x01234567
"""LINUX_REBOOT_CMD_RESTART of reboot(2)."""
_PIDFD_SEND_SIGNAL = 424
_PIDFD_OPEN = 434
_KNOWN_MACHINES = ("x86_64", "aarch64")
"""The architectures on which the system calls have these numbers."""


def _now() -> datetime:
    return datetime.now(UTC)


def _open_process(pid: int) -> int:
    # A Python that was built for old kernels, such as conda-forge's, lacks the pidfd functions.
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _system_call(_PIDFD_OPEN, pid, 0)


def _send(process: int, number: int) -> None:
    if hasattr(signal, "pidfd_send_signal"):
        signal.pidfd_send_signal(process, number)
    else:
        _system_call(_PIDFD_SEND_SIGNAL, process, number, 0, 0)


def _kill(process: int) -> None:
    _send(process, signal.SIGKILL)


def _sleep(seconds: float) -> bool:
    # The signals stay blocked from the first call on, so that none can cut a thaw short.
    signal.pthread_sigmask(signal.SIG_BLOCK, _ENDING_SIGNALS)
    return signal.sigtimedwait(_ENDING_SIGNALS, seconds) is not None


def _system_call(number: int, *arguments: int) -> int:
    """Make a system call that this Python lacks, as when built with old headers. Raises OSError."""
    system = os.uname()
    if system.sysname != "Linux" or system.machine not in _KNOWN_MACHINES:
        raise OSError(errno.ENOSYS, "this Python has no os.pidfd_open: use chaosd's own image")
    libc = ctypes.CDLL(None, use_errno=True)
    result: int = libc.syscall(*map(ctypes.c_long, (number, *arguments)))
    if result < 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))
    return result


def _sync(seconds: float) -> None:
    """Write all cached data to the disks. Waits at most ``seconds``: a dead mount hangs sync(2)."""
    # Not `subprocess.run`, which would go on waiting for a process that no signal can end.
    child = subprocess.Popen([sys.executable, "-I", "-S", "-c", "import os; os.sync()"])
    with suppress(subprocess.TimeoutExpired):
        child.wait(seconds)


def _restart() -> None:
    """Restart the machine at once: nothing is stopped, no disk is synced. Does not return.

    Raises OSError (EPERM without CAP_SYS_BOOT).
    """
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.reboot(ctypes.c_int(_REBOOT_CMD_RESTART)) != 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))


class World(NamedTuple):
    """Everything that the program can do to the machine, plus its clocks and /proc.

    ``open_process`` returns a descriptor for one process that never refers to a successor with the
    same pid (pidfd_open). ``kill`` sends that process SIGKILL, and ``send`` any signal. ``sleep``
    returns early and True if the helper is told to end. ``report`` becomes the termination message
    in the pod's status.
    """

    now: Callable[[], datetime] = _now
    restart: Callable[[], None] = _restart
    open_process: Callable[[int], int] = _open_process
    kill: Callable[[int], None] = _kill
    proc: Path = Path("/proc")
    send: Callable[[int, int], None] = _send
    monotonic: Callable[[], float] = time.monotonic
    sleep: Callable[[float], bool] = _sleep
    report: Path = Path("/dev/termination-log")
    ready_address: tuple[str, int] = ("", READY_PORT)
    sync: Callable[[float], None] = _sync
