"""The CPU time and resident memory of the daemon's imports.

They are imported in order in one process, so a shared dependency counts for the first library
that needs it. Some are also measured alone.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

from tools.benchmarks import children
from tools.benchmarks.figures import Figure
from tools.benchmarks.importing import Step, measure_imports
from tools.benchmarks.lab import Lab

_CLIENT = ("chaosd.api_client.official_client:import_client", "kubernetes.client.configuration")
STEPS: Mapping[str, Sequence[str]] = {
    "typer": ("typer", "typer.core"),
    "msgspec, cronsim": ("msgspec.json", "cronsim"),
    "pydantic-settings, yaml": ("pydantic", "pydantic_settings", "yaml"),
    "prometheus-client": ("prometheus_client.exposition",),
    "structlog": ("chaosd.cli.interpreter:import_structlog_alone",),
    "apscheduler": ("apscheduler.schedulers.background", "apscheduler.executors.pool"),
    "starlette, uvicorn": ("starlette.applications", "uvicorn"),
    "urllib3": ("urllib3",),
    "kubernetes": _CLIENT,
    "chaosd itself": ("chaosd.cli.main", "chaosd.cli.run", "chaosd.daemon.run"),
}
ALONE: Mapping[str, Sequence[str]] = {
    "holidays (imported when a calendar is configured)": ("holidays",),
    "kubernetes": _CLIENT,
}


def measure(lab: Lab) -> Iterator[Figure]:
    """Measure each step, their total, and some libraries alone."""
    scale = lab.scale
    steps = dict(islice(STEPS.items(), scale.imports))
    base, costs = _fastest(list(steps.values()), scale.repeat)
    cpu = sum(step.cpu for step in costs)
    memory = base + sum(step.memory for step in costs)
    yield Figure("Python itself: memory", base, "MiB", memory, "all")
    for name, step in zip(steps, costs, strict=True):
        yield Figure(f"{name}: memory", step.memory, "MiB", memory, "all")
    yield Figure("all: memory", memory, "MiB", is_watched=True)
    for name, step in zip(steps, costs, strict=True):
        yield Figure(f"{name}: CPU", step.cpu * 1e3, "ms", cpu * 1e3, "all")
    yield Figure("all: CPU", cpu * 1e3, "ms")
    for name, modules in islice(ALONE.items(), scale.imports):
        _, (step,) = _fastest([modules], scale.repeat)
        yield Figure(f"{name}, alone: memory", step.memory, "MiB")
        yield Figure(f"{name}, alone: CPU", step.cpu * 1e3, "ms")


def _fastest(steps: Sequence[Sequence[str]], repeat: int) -> tuple[float, list[Step]]:
    """Return each step's minimum over several new processes, since noise only adds cost."""
    runs = [children.run(measure_imports, steps=steps) for _ in range(repeat)]
    steps_by_run = [[Step(*step) for step in taken] for _, taken in runs]
    minimums = [
        Step(min(run.cpu for run in samples), min(run.memory for run in samples))
        for samples in zip(*steps_by_run, strict=True)
    ]
    return min(base for base, _ in runs), minimums
