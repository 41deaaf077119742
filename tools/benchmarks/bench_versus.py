"""This checkout beside the last release and chaoskube, on a real API server with 50,000 pods.

All of them run at the same time, so a busy machine slows them alike. Each runs twice: one process
makes a dry run at short intervals, and its twin makes none. A decision costs what the first uses
beyond its twin. An idle hour is extrapolated from the twin's few minutes.

Both programs scan the cluster once when they start, so a start is all that the twin has used beyond
idling. chaosd is ready before that scan ends, and its releases are also compared up to that point.
chaosd repeats the scan hourly, which the few minutes don't show, so an hour includes it once more.

With the selector, this checkout also runs with 20 and 100 policies. Each added one has a namespace
and a long mean time between kills, so it seldom decides, but needs a survey every five minutes.

On a busy machine, a survey of everything can outlast the time that an attempt has. That still
counts as a decision, although it ends before its write to the ledger.
"""

import sys
import time
from collections.abc import Callable, Iterator, Mapping
from compileall import compile_dir
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import NamedTuple, Protocol

from tests.support.releases import LATEST, check_out
from tools.benchmarks import chaoskube
from tools.benchmarks.api_server import HOMES, ApiServer
from tools.benchmarks.bench_real import DAEMON, IMAGE, has_binaries, show_progress
from tools.benchmarks.children import ROOT, until
from tools.benchmarks.daemon import Daemon, zone_at_noon
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab, Scale
from tools.benchmarks.stock import BY_NAMESPACE, BY_POD, OptIn, Stock
from tools.benchmarks.timing import Memory

OURS = "this checkout"
RELEASE = f"release {LATEST}"
POLICIES = (20, 100)
_DECISION = "a decision"
_SHORT_RUN = "a start and three decisions"
_HOUR = "an hour with six decisions"
_MEMORY = "peak memory"
GOALS = {
    BY_POD: {_DECISION: 0.5, _SHORT_RUN: 1.5, _HOUR: 3.0, _MEMORY: 0.4},
    BY_NAMESPACE: {_DECISION: 0.05, _SHORT_RUN: 0.1, _HOUR: 0.1},
}
"""As multiples of what chaoskube takes."""
_TEAM_POLICY = """
  - name: team-{number}
    target: pod
    action: evict
    schedule: {{meanTimeBetweenKills: 2000d, minGap: 12h}}
    select: {{namespaces: [{namespace}]}}
"""
_NEVER = "8760h"
_SLACK_SECONDS = 120


class Contender(Protocol):
    """A running process."""

    def cpu_seconds(self) -> float: ...

    def decisions(self) -> int: ...

    def memory(self) -> Memory: ...


class Twins(NamedTuple):
    """Two processes of one program. ``began`` is when the idle one started, on the monotonic clock.

    ``ready`` is its CPU seconds until it is ready, if it says.
    """

    deciding: Contender
    idle: Contender
    began: float
    ready: float | None = None


class Reading(NamedTuple):
    """The CPU seconds of two twins at the end of a decision, and how many there have been."""

    at: float
    decisions: int
    deciding: float
    idle: float


class Costs(NamedTuple):
    """CPU seconds, and the ``peak`` memory of the deciding twin in MiB."""

    start: float
    decision: float
    idle_hour: float
    ready: float | None = None
    peak: float = 0.0

    def by_label(self) -> dict[str, float]:
        """Return the figures that are compared."""
        is_chaoskube = self.ready is None
        # chaoskube's first scan is a decision too.
        short_run = self.start + (2 if is_chaoskube else 3) * self.decision
        hourly_scan = 0.0 if self.ready is None else max(0.0, self.start - self.ready)
        return {
            "a start, with its first scan": self.start,
            _DECISION: self.decision,
            "an idle hour, extrapolated": self.idle_hour,
            _SHORT_RUN: short_run,
            _HOUR: self.idle_hour + hourly_scan + 6 * self.decision,
            _MEMORY: self.peak,
        }


def measure(lab: Lab) -> Iterator[Figure]:
    """Compare them with a pod selector, and when everything has opted in."""
    if not has_binaries():
        return
    stock = Stock(lab.scale.real[1])
    with show_progress() as progress, ApiServer(stock, progress, lab.scale.real_store) as server:
        yield from compare(lab.scale, server, progress)


def compare(scale: Scale, server: ApiServer, progress: Callable[[str], None]) -> Iterator[Figure]:
    """Start all twins, and watch them until each has made its decisions."""
    released = check_out(LATEST, server.folder / LATEST, "chaosd")
    compile_dir(released, quiet=2)
    if not chaoskube.is_installed():
        print("LEFT OUT: the comparison with chaoskube, which is not on the PATH", file=sys.stderr)
    homes = iter(HOMES)
    every = f"{scale.versus_every}s"
    twins: dict[tuple[OptIn, str], Twins] = {}
    with ExitStack() as running:
        for way in GOALS:
            progress(f"starting: {way.name}")
            setups = {OURS: (ROOT, 1), RELEASE: (released, 1)}
            if way is BY_POD:
                setups |= {f"{OURS}, {count} policies": (ROOT, count) for count in POLICIES}
            for name, (source, policies) in setups.items():
                make = partial(_daemon, server, source, way, policies)
                daemons = (make(next(homes), interval) for interval in (every, _NEVER))
                deciding, idle = map(running.enter_context, daemons)
                began = time.monotonic() - idle.seconds
                twins[way, name] = Twins(deciding, idle, began, min(deciding.cpu, idle.cpu))
            if chaoskube.is_installed():
                selector = f"{way.label}=true" if way is BY_POD else ""
                start = partial(chaoskube.run, server.kubeconfig, selector)
                pair = running.enter_context(start(every)), running.enter_context(start(_NEVER))
                twins[way, chaoskube.NAME] = Twins(*pair, time.monotonic())
        progress("waiting for decisions")
        costs = _watch(twins, scale)
    for way in GOALS:
        yield from figures(way, {name: cost for (of, name), cost in costs.items() if of is way})


def _daemon(
    server: ApiServer, source: Path, way: OptIn, policies: int, home: str, every: str
) -> Daemon:
    # Each has a seed of its own, which spreads their decisions over the interval.
    configuration = f"seed: {home}" + DAEMON.format(
        label=way.label, every=every, target="pod", action="evict", zone=zone_at_noon()
    )
    for number in range(1, policies):
        namespace = server.stock.namespace(number)
        configuration += _TEAM_POLICY.format(number=number, namespace=namespace)
    environ = {**IMAGE, "PYTHONPATH": str(source), "PYTHONSAFEPATH": "1"}
    return Daemon(server.folder, server.kubeconfig, home, configuration, environ)


def _watch(
    twins: Mapping[tuple[OptIn, str], Twins], scale: Scale
) -> dict[tuple[OptIn, str], Costs]:
    """Take a reading after each decision. Until the first, a process is still warming up."""
    readings: dict[tuple[OptIn, str], list[Reading]] = {key: [] for key in twins}
    counted = {key: pair.deciding.decisions() for key, pair in twins.items()}

    def read_all() -> bool:
        for key, (deciding, idle, *_) in twins.items():
            if (count := deciding.decisions()) > counted[key]:
                counted[key] = count
                cpu = deciding.cpu_seconds(), idle.cpu_seconds()
                readings[key].append(Reading(time.monotonic(), count, *cpu))
        return all(len(taken) > scale.versus_decisions for taken in readings.values())

    seconds = (scale.versus_decisions + 2) * scale.versus_every + _SLACK_SECONDS
    until(read_all, "decisions", seconds, every=0.5)
    return {
        key: split_costs(
            taken[0], taken[scale.versus_decisions], twins[key].began, twins[key].ready
        )._replace(peak=twins[key].deciding.memory().peak)
        for key, taken in readings.items()
    }


def split_costs(first: Reading, last: Reading, began: float, ready: float | None) -> Costs:
    """Work out the costs of twins. The idle one started at ``began``."""
    idle = last.idle - first.idle
    decision = (last.deciding - first.deciding - idle) / (last.decisions - first.decisions)
    idle_second = idle / (last.at - first.at)
    start = first.idle - idle_second * (first.at - began)
    return Costs(start, decision, 3600 * idle_second, ready)


def figures(way: OptIn, costs: Mapping[str, Costs]) -> Iterator[Figure]:
    """Compare each cost with chaoskube's, or else with this checkout's."""
    against = chaoskube.NAME if chaoskube.NAME in costs else OURS
    for what, baseline in costs[against].by_label().items():
        for name, cost in costs.items():
            has_goal = (name, against) == (OURS, chaoskube.NAME)
            yield Figure(
                f"{way.name}: {what}: {name}",
                cost.by_label()[what],
                "MiB" if what == _MEMORY else "CPU s",
                baseline,
                against,
                ratio_at_most=GOALS[way].get(what) if has_goal else None,
            )
    ours, released = costs[OURS].ready, costs[RELEASE].ready if RELEASE in costs else None
    if ours and released:
        what = f"{way.name}: until ready: {OURS}"
        yield Figure(what, ours, "CPU s", released, RELEASE)
