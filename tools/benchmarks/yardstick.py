"""The memory of a Python with the daemon's libraries, for figures that have no baseline."""

from functools import cache
from importlib import import_module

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


def import_libraries() -> float:
    """Import them, and return this process's peak MiB, or 0 if that is unknown."""
    for name in _LIBRARIES:
        import_module(name)
    return memory_of().peak if HAS_PROC else 0.0


@cache
def measure() -> float:
    """Run :func:`import_libraries` in a new process."""
    return children.run(import_libraries)
