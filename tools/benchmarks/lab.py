"""What benchmarks share: their sizes, and one large simulated cluster, made when it is needed."""

from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path
from typing import Any, Self

from tools.benchmarks import children
from tools.benchmarks.cluster import SimulatedCluster

CACHE = children.ROOT / ".tools"
"""Where filled stores of real API servers are kept."""


@dataclass(frozen=True)
class Scale:
    """The sizes of the benchmarks.

    ``repeat`` is the number of runs, of which the fastest counts. With ``isolated``,
    measurements run in child processes; daemons and clusters always do.
    """

    repeat: int = 5
    isolated: bool = True
    workloads: tuple[int, ...] = (1_000, 10_000)
    candidates: tuple[int, ...] = (10_000, 100_000)
    pages: int = 10
    pods: int = 500  # a page
    modelled_pages: int = 2
    listed_pages: int = 10
    deployments: int = 10_000
    pods_each: int = 5
    pods_per_node: int = 10
    opted_in: float = 0.05
    daemons: int = 4
    starts: int = 2
    policies: int = 20
    remembered_kills: int = 15_000
    idle_seconds: float = 30.0
    imports: int | None = None  # how many steps; all of them
    drains: int = 3
    drained: int = 10  # Deployments of three pods each
    stopping: float = 10.0  # seconds that a pod takes to end
    shown: tuple[int, int] = (20, 15_000)  # Deployments on the status page
    real: tuple[int, int] = (2_000, 10_000)  # Deployments
    real_store: Path = CACHE
    real_pages: int = 20
    real_every: str = "20s"
    real_decisions: int = 3
    versus_every: int = 75  # seconds; longer than chaosd reuses a survey
    versus_decisions: int = 4
    largest: int = 30_000  # Deployments
    fleet: int = 300  # services
    fleet_weeks: int = 52
    measured_kills: int = 1_000
    kills_per_day: int = 100
    retention_days: int = 315
    kills_per_step: int = 225  # 30 a day


SMALL = Scale(
    repeat=1,
    isolated=False,
    workloads=(10, 20),
    candidates=(10, 20),
    pages=2,
    pods=5,
    modelled_pages=1,
    listed_pages=1,
    deployments=40,
    daemons=1,
    starts=1,
    policies=2,
    remembered_kills=10,
    idle_seconds=0.1,
    imports=1,
    drains=1,
    drained=2,
    shown=(2, 4),
    real=(40, 80),
    real_pages=1,
    real_every="1s",
    real_decisions=1,
    versus_every=2,
    versus_decisions=1,
    largest=40,
    fleet=16,
    fleet_weeks=1,
    measured_kills=16,
    kills_per_day=15,
    retention_days=15,
    kills_per_step=5,
)
"""Just enough to see that everything runs."""


class Lab:
    """A context manager that holds the scale and the shared cluster."""

    def __init__(self, scale: Scale) -> None:
        self.scale = scale
        self._open = ExitStack()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._open.close()

    @cached_property
    def cluster(self) -> SimulatedCluster:
        """The cluster of this scale."""
        scale = self.scale
        nodes = scale.deployments * scale.pods_each // scale.pods_per_node
        cluster = SimulatedCluster(scale.deployments, scale.pods_each, nodes, scale.opted_in)
        return self._open.enter_context(cluster)

    def run[T](self, function: Callable[..., T], **arguments: Any) -> T:
        """Call a function, in a child process if the scale is ``isolated``."""
        call = partial(children.run, function) if self.scale.isolated else function
        return call(**arguments)
