"""A sandbox with many workloads that all opted in, and a daemon that serves its page."""

import io
from pathlib import Path
from typing import Any

import httpx

from chaosd.cli.sandbox import Stage
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.sandbox.server import AcceleratedClock
from tools.benchmarks.bulk import bulk
from tools.benchmarks.children import until

_CONFIGURATION = """
cluster: large
dryRun: false
timezone: UTC
windows: {allow: always}
limits: {perHour: 100, perDay: 1000, concurrent: 5}
policies:
"""
_POLICY = """
  - name: team-{number:03}
    target: pod
    action: evict
    schedule: {{meanTimeBetweenKills: 5d, minGap: 12h}}
    select: {{namespaces: [ns-{number:03}]}}
"""


def crowded(file: Path, *, workloads: int, namespaces: int) -> Stage:
    """Build a stage without starting it. Writes one policy for each namespace to ``file``."""
    policies = "".join(_POLICY.format(number=number) for number in range(namespaces))
    file.write_text(_CONFIGURATION + policies)
    stage = Stage(1, None, file, 0, 0, silent)
    bulk(stage.cluster, deployments=workloads, pods_each=2, namespaces=namespaces, opted_in=1)
    return stage


def silent(metrics: Metrics, clock: AcceleratedClock) -> Reporter:
    """Build a reporter that prints nothing."""
    return Reporter(metrics, configure(clock.now, stream=io.StringIO()), clock.now)


def surveyed(stage: Stage, workloads: int) -> None:
    """Wait until the page knows all of them as candidates. Raises TimeoutError."""
    what = f"the survey of {workloads:,} workloads"
    until(lambda: _candidates(stage) == workloads, what, seconds=170, every=0.2)


def _candidates(stage: Stage) -> int:
    response = httpx.get(f"{stage.address}/api/v1/status", timeout=30)
    status: dict[str, Any] = response.raise_for_status().json()
    return sum(sum(policy["candidates"].values()) for policy in status["policies"])
