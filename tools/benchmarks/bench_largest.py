"""The memory of a daemon in the largest cluster that Kubernetes supports: 150,000 pods on 5,000
nodes, simulated, and all opted in.

https://kubernetes.io/docs/setup/best-practices/cluster-large/
"""

from collections.abc import Iterator
from datetime import UTC, datetime
from functools import partial

from tools.benchmarks.bench_history import night_settings
from tools.benchmarks.bench_real import IMAGE, PEAK
from tools.benchmarks.children import until
from tools.benchmarks.cluster import HOMES, SimulatedCluster
from tools.benchmarks.daemon import Daemon, zone_at_noon
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

_TIMEOUT = 900.0
_FILE = """
seed: {seed}
timezone: {zone}
windows: {{allow: always}}
limits: {{perHour: 1000, perDay: 1000, concurrent: 1000}}
policies:
  - {{name: pods, target: pod, action: evict, schedule: {{every: 1m}}}}
  - {{name: nodes, target: node, action: drain, schedule: {{every: 1m}}}}
  - {{name: each, target: pod, action: evict, schedule: {{meanTimeBetweenKills: 2000d}}}}
"""


def measure(lab: Lab) -> Iterator[Figure]:
    """Measure peak memory by day, and at night with `rbac.risks: true`."""
    deployments = lab.scale.largest
    with SimulatedCluster(deployments, 5, deployments // 6, opted_in=1) as cluster:
        start = partial(Daemon, cluster.folder, cluster.kubeconfig, environ=IMAGE)
        noon = _FILE.format(seed="x", zone=zone_at_noon())
        with start(HOMES[0], noon) as daemon:
            yield _peak(daemon, f"when it is ready, with {5 * deployments:,} pods", PEAK)
            for policy in ("pods", "nodes"):
                until(partial(daemon.dry_runs, policy), daemon, _TIMEOUT, 1)
            yield _peak(daemon, "after surveys, and attempts on pods and nodes", PEAK)
            _wait_for_gauges(daemon)
            yield _peak(daemon, "with the gauges of all workloads", PEAK)
            until(daemon.workloads, daemon, _TIMEOUT, 5)
            yield _peak(daemon, "after it judged every workload", PEAK)
        with start(HOMES[1], _FILE.format(**night_settings(datetime.now(UTC)))) as daemon:
            _wait_for_gauges(daemon)
            # The forecast for zones is the last part of the scan.
            until(lambda: daemon.ask("risks")["zones"], daemon, _TIMEOUT, 1)
            yield _peak(daemon, "with the nightly scan for risks", PEAK)
            until(partial(_reports_risks, daemon), daemon, _TIMEOUT, 5)
            yield _peak(daemon, "with a report after the scan", PEAK)


def _reports_risks(daemon: Daemon) -> bool:
    """A report has the risks only after the scan has stored them."""
    return any(workload["risks"] for workload in daemon.workloads())


def _wait_for_gauges(daemon: Daemon) -> None:
    """The first scrape makes the daemon read the evidence of every workload."""
    until(partial(daemon.scrape, "chaosd_workloads"), daemon, _TIMEOUT, 5)


def _peak(daemon: Daemon, when: str, goal: float) -> Figure:
    return Figure(f"peak memory {when}", daemon.memory().peak, "MiB", at_most=goal)
