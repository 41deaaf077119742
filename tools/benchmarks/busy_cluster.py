"""A sandbox whose pods answer on loopback, and policies that kill them as fast as chaosd can."""

import secrets
from collections.abc import Callable
from datetime import datetime
from functools import partial

from chaosd.sandbox import examples, scenarios
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.objects import Json
from chaosd.sandbox.pods import START, Timings
from chaosd.sandbox.server import HttpPods, SandboxServer

HOME = "chaosd"
CONFIGURATION = """
dryRun: false
seed: endurance
pauseAfterOutage: 0s
windows: {{allow: always}}
helper: {{namespace: chaosd-helper, image: "chaosd@sha256:{digest}"}}
limits: {{perHour: {kills}, perDay: {kills}, concurrent: 18}}
policies:
  - &pods
    name: crash
    target: pod
    action: crash
    schedule: {{every: 10s}}
    limits: {{perDay: 8}}
    select: {{minAge: 0s, minReplicas: 1, namespaces: ["team-*"]}}
    draw: evidence
    after: [evict]
    cooldown: 10s
    spareFailed: false
  # Of the attempts with one scheduled time, all but the first take the shortest baseline.
  - {{<<: *pods, name: evict, action: evict, schedule: {{every: 12s}}, count: 12, after: [],
     limits: {{}}}}
  - {{<<: *pods, name: freeze, action: freeze, schedule: {{every: 6s}}, limits: {{perDay: 3}},
     hold: 12s, tolerance: 6s, after: []}}
  - {{<<: *pods, name: cut, action: cut, schedule: {{every: 6s}}, limits: {{perDay: 2}},
     hold: 10s, after: []}}
  - {{name: drain, target: node, action: drain, schedule: {{every: 6s}}, limits: {{perDay: 1}},
     hold: 0s, cooldown: 0s, node: {{allowOutage: true}}}}
"""
_TEAMS = 12
_TIMINGS = Timings(schedule=(0.05, 0.05), start=(0.2, 0.2), stop=(0.2, 0.2), proxy=(0.1, 0.1))
_PROBE = {"httpGet": {"path": "/ready", "port": scenarios.HTTP["containerPort"]}}
_ABRUPT: Json = {"ports": [scenarios.HTTP], "readinessProbe": {**_PROBE, "periodSeconds": 1}}
_GRACEFUL: Json = {**_ABRUPT, "lifecycle": {"preStop": {"sleep": {"seconds": 1}}}}


def make_server(now: Callable[[], datetime]) -> SandboxServer:
    """Fill a cluster with services that survive a kill, and some that don't."""
    cluster = Cluster(now, seed=1, salt=secrets.randbits(24))
    with cluster.backdated(examples.AGE):
        for pool in ("fixed", "drained"):
            for number in range(2):
                labels = {examples.POOL: pool}
                opt_in = pool == "drained" or None
                scenarios.node(cluster, f"{pool}-{number}", labels=labels, opt_in=opt_in)
        for name in ("default", "kube-system", HOME, "chaosd-helper"):
            scenarios.namespace(cluster, name)
        for number in range(_TEAMS):
            _add_service(cluster, f"team-{number}", "api", 2, _GRACEFUL)
            _add_service(cluster, f"team-{number}", "web", 2, _GRACEFUL)
            _add_service(cluster, f"team-{number}", "single", 1, _ABRUPT)
        scenarios.witness(cluster, "deployments.apps", "team-0", "api", _in_pool("fixed"))
        _add_service(cluster, "movers", "web", 2, _GRACEFUL, pool="drained")
        scenarios.settle(cluster)
    controllers = partial(Controllers, timings=_TIMINGS, kubelet=HttpPods)
    return SandboxServer(cluster, controllers=controllers)


def _add_service(
    cluster: Cluster, namespace: str, name: str, replicas: int, container: Json, pool: str = "fixed"
) -> None:
    scenarios.deployment(
        cluster,
        namespace,
        name,
        replicas,
        opt_in=True,
        container=container,
        pod_spec=_in_pool(pool),
    )
    scenarios.service(cluster, namespace, name)
    scenarios.settle(cluster)
    with cluster.edit("deployments.apps", namespace, name) as item:
        item["metadata"]["annotations"] = {"chaosd.io/check-path": "/", "chaosd.io/cut": "*:5432"}
        if replicas == 1:  # its replacements start so slowly that an eviction is an outage
            item["spec"]["template"]["metadata"]["annotations"] = {START: "2"}


def _in_pool(pool: str) -> Json:
    return {"nodeSelector": {examples.POOL: pool}}
