"""A simulated cluster whose workloads differ, as those of many teams do.

It runs in a process of its own, so that its CPU time is not counted. Nothing moves in it.
"""

import random
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Literal, NamedTuple

import msgspec

from chaosd.k8s.meta import WorkloadKey
from chaosd.sandbox import scenarios
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import Json
from chaosd.sandbox.server import SandboxServer
from chaosd.sandbox.services import SERVICE_LABEL, SLICES
from tools.benchmarks import children
from tools.benchmarks.bulk import App, add_deployment, heavy_metadata
from tools.benchmarks.questions.past import add_past

Layout = Literal["teams", "own", "one"]

HOME = "chaosd"
NODE = "node-0000"
"""The only one that has opted in."""
TEAMS = 100
_TEAM_NAMESPACES = 50
_REPLICAS = (1, 2, 3, 3, 5, 5, 5, 6, 8, 12)
"""Five on average."""
_PODS_PER_NODE = 10
_PROBE = {"readinessProbe": {"httpGet": {"path": "/ready", "port": 8080}}}
_SCRATCH = {"volumes": [{"name": "scratch", "emptyDir": {}}]}


class Shape(NamedTuple):
    """Which cluster to make. ``seed`` decides each workload's size, settings and past.

    With the ``layout`` "teams", the Deployments share 50 namespaces. With "own", each has one, and
    with "one", all are in the same.
    """

    deployments: int
    layout: Layout = "teams"
    seed: int = 1

    def key(self, number: int) -> WorkloadKey:
        """The Deployment with this number. The first one is eligible, and has passed its kills."""
        namespaces = {"teams": _TEAM_NAMESPACES, "own": self.deployments, "one": 1}[self.layout]
        return WorkloadKey(f"ns-{number % namespaces:03}", "Deployment", f"app-{number:05}")


class Doors(NamedTuple):
    """Two servers of one cluster, so that the daemon's requests aren't counted as a command's."""

    commands: str
    daemon: str
    kill: str
    """The ID of a kill that has left the ledger."""


def fill(cluster: Cluster, shape: Shape) -> None:
    """Add nodes in three zones, and the Deployments with their Services and budgets."""
    dice = random.Random(shape.seed)
    nodes = max(3, shape.deployments * 5 // _PODS_PER_NODE)
    keys = [shape.key(number) for number in range(shape.deployments)]
    fields = heavy_metadata()
    with cluster.backdated(timedelta(days=400)):
        for number in range(nodes):
            name, zone = f"node-{number:04}", f"zone-{'abc'[number % 3]}"
            scenarios.node(cluster, name, zone=zone, opt_in=True if name == NODE else None)
        for name in ("kube-system", HOME, *sorted({key.namespace for key in keys})):
            scenarios.namespace(cluster, name)
        for number, key in enumerate(keys):
            is_first = number == 0
            replicas = 3 if is_first else dice.choice(_REPLICAS)
            template = scenarios.TemplateOptions(
                pod_labels={"team": f"team-{number % TEAMS:02}"},
                container=_PROBE if dice.random() < 0.7 else {},
                pod_spec=_SCRATCH if dice.random() < 0.1 else {},
            )
            opt_in = is_first or dice.random() < 0.9
            app = App(number, key.namespace, replicas, nodes, opt_in, fields, template)
            deployment = add_deployment(cluster, app)
            if is_first or dice.random() < 0.9:
                _add(cluster, "services", key, {"spec": _service_spec(key)})
                _add_endpoints(cluster, key, deployment)
            if is_first or dice.random() < 0.6:
                allowed = int(is_first or dice.random() < 0.9)
                _add(cluster, "poddisruptionbudgets.policy", key, _budget(key, replicas, allowed))


def _add(cluster: Cluster, kind: str, key: WorkloadKey, item: Json) -> None:
    cluster.add(kind, {"metadata": {"name": key.name, "namespace": key.namespace}, **item})


def _service_spec(key: WorkloadKey) -> Json:
    return {"selector": {"app": key.name}, "ports": [{"name": "http", "port": 8080}]}


def _add_endpoints(cluster: Cluster, key: WorkloadKey, deployment: Json) -> None:
    """The sandbox's controller would search the whole namespace for each Service."""
    (replica_set,) = cluster.dependents_of(deployment["metadata"]["uid"], "replicasets.apps")
    endpoints = [
        {
            "addresses": [pod["status"]["podIP"]],
            "conditions": {"ready": True, "serving": True, "terminating": False},
            "targetRef": {
                "kind": "Pod",
                **{field: pod["metadata"][field] for field in ("namespace", "name", "uid")},
            },
        }
        for pod in cluster.dependents_of(replica_set["metadata"]["uid"], "pods")
    ]
    meta = {"name": key.name, "namespace": key.namespace, "labels": {SERVICE_LABEL: key.name}}
    content = {"addressType": "IPv4", "endpoints": endpoints, "ports": _service_spec(key)["ports"]}
    cluster.add(SLICES, {"metadata": meta, **content})


def _budget(key: WorkloadKey, replicas: int, allowed: int) -> Json:
    return {
        "spec": {"selector": {"matchLabels": {"app": key.name}}, "maxUnavailable": allowed},
        "status": {
            "observedGeneration": 1,
            "disruptionsAllowed": allowed,
            "currentHealthy": replicas,
            "desiredHealthy": replicas - allowed,
            "expectedPods": replicas,
        },
    }


@contextmanager
def running(shape: Shape, folder: Path) -> Iterator[Doors]:
    """Run the cluster, and write the kubeconfigs ``commands`` and ``daemon`` into ``folder``."""
    arguments = ("-m", __name__, msgspec.json.encode(shape).decode(), str(folder))
    # It serves until its standard input ends, so it can't outlive this process.
    with children.start(*arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        if not (line := process.stdout and process.stdout.readline()):
            raise RuntimeError("the simulated cluster did not start")
        yield msgspec.json.decode(line, type=Doors)


def _serve(shape: Shape, folder: Path) -> None:
    cluster = Cluster(lambda: datetime.now(UTC), seed=shape.seed)
    fill(cluster, shape)
    with (
        SandboxServer(cluster, controllers=None) as commands,
        SandboxServer(cluster, controllers=None) as daemon,
    ):
        daemon.kubeconfig(folder / "daemon", namespace=HOME)
        kubeconfig = commands.kubeconfig(folder / "commands", namespace=HOME)
        kill = add_past(cluster, kubeconfig, HOME, shape.seed)
        print(msgspec.json.encode(Doors(commands.url, daemon.url, kill)).decode(), flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    _serve(msgspec.json.decode(sys.argv[1], type=Shape), Path(sys.argv[2]))
