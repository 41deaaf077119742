"""CPU seconds and memory, of this process and of others. Memory and others need Linux's /proc."""

import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

PROC = Path("/proc")
HAS_PROC = (PROC / "self" / "status").exists()


class Memory(NamedTuple):
    """In MiB: resident now, peak resident, and private (neither file-backed nor shared)."""

    resident: float
    peak: float
    private: float


def cpu_seconds[T](work: Callable[[], T]) -> tuple[float, T]:
    """Run it once: its CPU seconds and its result."""
    begin = time.process_time()
    result = work()
    return time.process_time() - begin, result


def fastest[T](jobs: Mapping[T, Callable[[], object]], rounds: int) -> dict[T, float]:
    """Return the CPU seconds of each job's fastest run.

    Every round runs each job once, so noise affects all of them and their ratios stay valid.
    """
    best = dict.fromkeys(jobs, float("inf"))
    for _ in range(max(1, rounds)):
        for name, work in jobs.items():
            best[name] = min(best[name], cpu_seconds(work)[0])
    return best


def cpu_seconds_of(pid: int) -> float:
    """Return the CPU seconds that a process has used since its start.

    /proc is too coarse: its 10 ms steps are a sixth of what an idle daemon uses in 30 seconds.
    """
    return time.clock_gettime(~pid << 3 | 2)  # what clock_getcpuclockid(3) gives on Linux


def bytes_read_by(pid: int | str = "self") -> int:
    """Bytes that a process has read since its start, from files and sockets."""
    lines = (PROC / str(pid) / "io").read_text().splitlines()
    return int(dict(line.split(": ") for line in lines)["rchar"])


def cpu_wait_seconds_of(pid: int) -> float:
    """Return the seconds that a process's main thread waited for a core, or 0 if unknown."""
    try:
        return int((PROC / str(pid) / "schedstat").read_text().split()[1]) / 1e9
    except OSError:
        return 0.0  # a kernel without CONFIG_SCHEDSTATS


def memory_of(pid: int | str = "self") -> Memory:
    """The memory of a process.

    Not by getrusage: its peak begins with that of the process that started this one.
    """
    lines = (PROC / str(pid) / "status").read_text().splitlines()
    fields = dict(line.split(":", 1) for line in lines)
    kib = (int(fields[name].split()[0]) for name in ("VmRSS", "VmHWM", "RssAnon"))
    return Memory(*(size / 1024 for size in kib))
