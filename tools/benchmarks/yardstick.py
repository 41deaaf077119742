"""A fixed piece of work that is not chaosd's, to compare figures that have no baseline."""

from __future__ import annotations

import time
from importlib import import_module
from statistics import median
from typing import NamedTuple

from tools.benchmarks import children
from tools.benchmarks.timing import HAS_PROC, memory_of

_LIBRARIES = (
    "apscheduler.schedulers.background",
    "msgspec",
    "prometheus_client",
    "pydantic_settings",
    "structlog",
    "typer",
    "urllib3",
    "uvicorn",
    "yaml",
)
_RUNS = 5


class Yardstick(NamedTuple):
    """CPU seconds and peak MiB of a Python that imports the daemon's libraries."""

    cpu: float
    peak: float


def import_libraries() -> Yardstick:
    """Import them, and return what this process has used."""
    for name in _LIBRARIES:
        import_module(name)
    return Yardstick(time.process_time(), memory_of().peak if HAS_PROC else 0.0)


def sample() -> list[Yardstick]:
    """Measure it in a few new processes."""
    return [Yardstick(*children.run(import_libraries)) for _ in range(_RUNS)]


def typical(samples: list[Yardstick]) -> Yardstick:
    """The median of each part."""
    return Yardstick(median(run.cpu for run in samples), median(run.peak for run in samples))
