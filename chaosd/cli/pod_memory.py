"""Hold a command to its share of the memory of chaosd's container.

With cgroup v2, Kubernetes kills every process of a container that passes its limit. So a command
must end before that. This module uses only the standard library, like ``start``.
"""

import atexit
import os
import signal
import sys
import threading
from contextlib import suppress
from typing import NoReturn
lazy import resource  # Windows lacks it

MIB = 1024 * 1024
SMALL_COMMAND_BYTES = 48 * MIB
"""What ``halt`` or ``undo`` needs for itself. They keep no list of the cluster's objects."""
CGROUP = "/sys/fs/cgroup"
_UNLIMITED_BYTES = 1 << 60
"""cgroup v1 writes "no limit" as a number above this."""
_CHECK_CPU_SECONDS = 0.01
_MARGIN_BYTES = 8 * MIB
"""More than Python code allocates between two checks."""
_THREAD_STACK_BYTES = _MARGIN_BYTES // 2
"""The kernel counts a whole stack as data. The usual 8 MiB would use up the margin."""
_NEXT_STEP = (
    "Ask about one namespace or workload, run the command on your own machine, or raise the"
    " chart's resources.limits.memory"
)


def read_memory_limit(cgroup: str = CGROUP) -> int | None:
    """Return this container's memory limit in bytes, or None if it has none."""
    for name in ("memory.max", "memory/memory.limit_in_bytes"):
        try:
            with open(f"{cgroup}/{name}", "rb") as file:
                limit = int(file.read())
        except OSError, ValueError:  # cgroup v2 writes "max"
            continue
        return limit if limit < _UNLIMITED_BYTES else None
    return None


def read_spare_memory(limit: int, cgroup: str = CGROUP) -> int:
    """Return the bytes that the container has left, once a ``halt`` has taken its own.

    Cached files don't count as used, because the kernel takes them back.
    """
    used = _sum_fields(f"{cgroup}/memory.stat", b"anon", b"shmem") or _sum_fields(
        f"{cgroup}/memory/memory.stat", b"total_rss", b"total_shmem"
    )
    return limit - used - SMALL_COMMAND_BYTES


def _sum_fields(path: str, *names: bytes) -> int:
    """Add up the numbers that follow ``names`` in a file of the kernel; 0 if it has none."""
    try:
        with open(path, "rb") as file:
            words = file.read().split()
    except OSError:
        return 0
    return sum(int(words[words.index(name) + 1]) for name in names if name in words)


class MemoryShare:
    """Ends this process before it takes more than ``share`` bytes, or the container's last ones.

    A timer checks while the process computes, and ends it in good order. One call into C can take
    any amount between two checks, so the kernel also refuses data beyond the share. That limit
    alone won't do: some libraries abort or report another error when a small allocation fails.
    """

    def __init__(self, share: int, limit: int, exit_code: int, cgroup: str = CGROUP) -> None:
        self._share = share
        self._limit = limit
        self._exit_code = exit_code
        self._cgroup = cgroup
        self._is_container_short = False

    def enforce(self) -> None:
        """Hold the process to the share until it exits. Call this in the main thread."""
        report_error = threading.excepthook
        threading.excepthook = lambda failure: (
            self.end() if issubclass(failure.exc_type, MemoryError) else report_error(failure)
        )
        threading.stack_size(_THREAD_STACK_BYTES)
        sys.addaudithook(self._check_before_thread)
        self._check()
        signal.signal(signal.SIGPROF, self._check)
        signal.setitimer(signal.ITIMER_PROF, _CHECK_CPU_SECONDS, _CHECK_CPU_SECONDS)
        # An exiting Python removes its handlers, and the signal would then kill it.
        atexit.register(signal.setitimer, signal.ITIMER_PROF, 0)

    def _check_before_thread(self, event: str, _: object) -> None:
        """Check before a thread starts. The stacks of many could add up between two checks."""
        if event == "_thread.start_joinable_thread":
            self._check()

    def _check(self, *_: object) -> None:
        own = 1024 * _sum_fields("/proc/self/status", b"RssAnon:")
        mapped = 1024 * _sum_fields("/proc/self/status", b"VmData:")
        spare = read_spare_memory(self._limit, self._cgroup)
        self._is_container_short = spare < self._share - own
        left = min(self._share - own, spare)
        if left < _MARGIN_BYTES:
            self.end()
        with suppress(ValueError):  # a lower hard limit is in force
            hard_limit = resource.getrlimit(resource.RLIMIT_DATA)[1]
            resource.setrlimit(resource.RLIMIT_DATA, (mapped + left, hard_limit))

    def end(self) -> NoReturn:
        """Say why the command stops, and exit. An exception could be caught as another error."""
        signal.setitimer(signal.ITIMER_PROF, 0)
        needed = (
            "more memory than chaosd's pod has free"
            if self._is_container_short
            else f"more than its {self._share // MIB} MiB of memory in chaosd's pod"
        )
        try:
            message = f"chaosd: this command needs {needed}, so it stopped. {_NEXT_STEP}\n"
            os.write(sys.stderr.fileno(), message.encode())
        finally:
            os._exit(self._exit_code)
