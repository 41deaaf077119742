"""The daemon as a process: startup time, idle CPU and memory.

Four daemons run on a cluster of 10,000 Deployments: one policy with a slot a month; 20 policies
with mean times; the same with many kills in the ledger; and that with fewer malloc arenas. They
start one after the other, then idle side by side. No slot is due during the run.
"""

import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from datetime import timedelta
from typing import NamedTuple

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.documents import LedgerDocument
from chaosd.api_client.transport import ApiServer
from chaosd.ledger import store
from chaosd.ledger.ledger import LastKill, Ledger, workload_hash
from tools.benchmarks.cluster import HOMES
from tools.benchmarks.daemon import Daemon, zone_at_noon
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab, Scale

MAX_IDLE_PERCENT = 0.2
"""Goal: percent of a core, with one policy."""
MAX_IDLE_PERCENT_MANY_POLICIES = 0.3
PEAK = 128.0
"""Goal: MiB."""
_HEAD = """
dryRun: true
windows:
  allow:
    - weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}
    - weekly: {days: Mon-Sun, from: "00:00", to: "24:00"}
policies:
"""
_ONE_POLICY = _HEAD + "  - {name: web, target: pod, action: evict, schedule: {every: 30d}}\n"
_TEAM_POLICY = """
  - name: team-{number}
    target: pod
    action: evict
    schedule: {{meanTimeBetweenKills: 1000d, minGap: 12h}}
    select: {{namespaces: [ns-{number:03}]}}
"""
_SETTLE_SECONDS = 5.0
"""Seconds after which a daemon has planned and surveyed for the first time."""


class Case(NamedTuple):
    """A daemon: its configuration, its environment, and how many kills its ledger remembers."""

    name: str
    configuration: str
    kills: int = 0
    environ: Mapping[str, str] = frozendict()
    max_idle_percent: float = MAX_IDLE_PERCENT_MANY_POLICIES


def cases(scale: Scale) -> list[Case]:
    """Return the daemons to measure at this scale."""
    policies = (_TEAM_POLICY.format(number=number) for number in range(scale.policies))
    many = "".join([_HEAD, *policies])
    name = f"{scale.policies} policies"
    kills = scale.remembered_kills
    two_arenas = {"MALLOC_ARENA_MAX": "2"}
    return [
        Case("one policy", _ONE_POLICY, max_idle_percent=MAX_IDLE_PERCENT),
        Case(name, many),
        Case(f"{name}, {kills:,} kills", many, kills),
        Case(f"{name}, {kills:,} kills, 2 arenas", many, kills, two_arenas),
    ][: scale.daemons]


def measure(lab: Lab) -> Iterator[Figure]:
    """Start the daemons, then measure them while they are idle."""
    scale = lab.scale
    daemons: dict[str, Daemon] = {}
    with ExitStack() as running:
        for case, home in zip(cases(scale), HOMES[5:], strict=False):
            _create_ledger(lab, home, case.kills)
            starts = [_daemon(lab, home, case) for _ in range(scale.starts)]
            for daemon in starts[:-1]:
                with daemon:
                    pass
            daemons[case.name] = running.enter_context(starts[-1])
            fastest = min(starts, key=lambda daemon: daemon.seconds - daemon.waited)
            yield from _start_figures(case.name, fastest)
        time.sleep(min(_SETTLE_SECONDS, scale.idle_seconds))
        goals = {case.name: case.max_idle_percent for case in cases(scale)}
        yield from _idle_figures(daemons, goals, scale.idle_seconds)
        yield from _memory_figures(daemons)


def _daemon(lab: Lab, home: str, case: Case) -> Daemon:
    cluster = lab.cluster
    configuration = f"timezone: {zone_at_noon()}\n{case.configuration}"
    return Daemon(cluster.folder, cluster.kubeconfig, home, configuration, case.environ)


def _start_figures(name: str, fastest: Daemon) -> Iterator[Figure]:
    own_seconds = fastest.seconds - fastest.waited
    yield Figure(f"start to ready, {name}", own_seconds, "s")
    yield Figure("  and waiting while others had the cores", fastest.waited, "s")
    for stage, seconds in fastest.stages.items():
        yield Figure(f"  of both, {stage}", seconds, "s", fastest.seconds, "both")
    yield Figure("  CPU", fastest.cpu, "s")


def _idle_figures(
    daemons: Mapping[str, Daemon], goals: Mapping[str, float], seconds: float
) -> Iterator[Figure]:
    begin = time.monotonic()
    before = {name: daemon.cpu_seconds() for name, daemon in daemons.items()}
    time.sleep(seconds)
    elapsed = time.monotonic() - begin
    for name, daemon in daemons.items():
        share = 100 * (daemon.cpu_seconds() - before[name]) / elapsed
        yield Figure(f"idle, {name}", share, "% of a core", at_most=goals[name])


def _memory_figures(daemons: Mapping[str, Daemon]) -> Iterator[Figure]:
    for name, daemon in daemons.items():
        memory = daemon.memory()
        yield Figure(f"memory, {name}: resident", memory.resident, "MiB")
        yield Figure(f"memory, {name}: private", memory.private, "MiB", memory.resident, "resident")
        yield Figure(f"memory, {name}: peak", memory.peak, "MiB", at_most=PEAK)


def _create_ledger(lab: Lab, home: str, kills: int) -> None:
    """Make a ledger that remembers a kill of each of so many workloads, as after a busy year."""
    clock = ServerClock()
    at = int((clock.now() - timedelta(days=30)).timestamp())
    last_kills = {
        workload_hash(f"team/Deployment/service-{number}"): LastKill(at + number, 40)
        for number in range(kills)
    }
    api = Api(ApiServer(str(lab.cluster.kubeconfig), environ={}), clock)
    LedgerDocument(api, home).create(store.encode(Ledger(last_kills=last_kills)), {})
