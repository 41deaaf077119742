"""``chaosd risks --zone each`` as a whole process, on 5,000 nodes and 50,000 pods."""

import time
from collections.abc import Iterator
from typing import Any

from msgspec import convert

from chaosd.risks.cluster import HOSTNAME, ZONE, Cluster
from chaosd.risks.pod_template import REQUIRED
from chaosd.risks.zones import objects
from chaosd.risks.zones.forecast import forecast
from chaosd.risks.zones.layout import Layout
from tools.benchmarks.bench_risks import CPU, PEAK, CommandCost, run_command
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.benchmarks.timing import HAS_PROC, memory_of

ZONES = ("zone-a", "zone-b", "zone-c")


def metadata(name: str, **more: Any) -> dict[str, Any]:
    """The metadata of an object."""
    return {"name": name, "namespace": "shop", "creationTimestamp": "2026-01-01T00:00:00Z", **more}


def add_strict_workload(layout: Layout, name: str, nodes: list[str]) -> None:
    """Add a Deployment with a hard spread by zone and a required anti-affinity by node."""
    own = {"labelSelector": {"matchLabels": {"app": name}}}
    spread = {**own, "topologyKey": ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    spec = {
        "containers": [{"name": "main", "resources": {"requests": {"cpu": "100m"}}}],
        "topologySpreadConstraints": [spread],
        "affinity": {"podAntiAffinity": {REQUIRED: [{**own, "topologyKey": HOSTNAME}]}},
    }
    owner = {"kind": "ReplicaSet", "name": f"{name}-1", "uid": name, "controller": True}
    meta = metadata(name, labels={"app": name, "pod-template-hash": "1"}, ownerReferences=[owner])
    for node in nodes:
        layout.add_pod(convert({"metadata": meta, "spec": {**spec, "nodeName": node}}, objects.Pod))
    workload = {"metadata": metadata(name), "spec": {"template": {"spec": spec}}}
    layout.add_controller("Deployment", convert(workload, objects.Workload), frozenset())


def forecast_strict(deployments: int, pods_each: int, nodes: int) -> CommandCost:
    """Forecast a cluster in which every workload has hard rules, without an API server."""
    started = time.process_time()
    layout = Layout(Cluster(live=True))
    for number in range(nodes):
        name = f"node-{number}"
        meta = metadata(name, labels={HOSTNAME: name, ZONE: ZONES[number % len(ZONES)]})
        status = {"allocatable": {"cpu": "8", "pods": "110"}}
        layout.nodes.add(convert({"metadata": meta, "status": status}, objects.Node))
    for number in range(deployments):
        names = [f"node-{(number * pods_each + pod) % nodes}" for pod in range(pods_each)]
        add_strict_workload(layout, f"app-{number}", names)
    answer = forecast(layout, (), ZONES, most=20)
    return {
        "cpu": time.process_time() - started,
        "peak": memory_of().peak if HAS_PROC else 0.0,
        "lines": sum(sum(outage.counts.values()) for outage in answer.zones),
    }


def measure(lab: Lab) -> Iterator[Figure]:
    """CPU and peak memory of the forecast for three zones."""
    arguments = ["risks", "--zone", "each", "--kubeconfig", str(lab.cluster.kubeconfig)]
    cost = lab.run(run_command, arguments=arguments)
    goals = (CPU, PEAK) if lab.scale.isolated else (None, None)
    yield Figure("chaosd risks --zone each: CPU", cost["cpu"], "s", at_most=goals[0])
    yield Figure("  peak memory", cost["peak"], "MiB", at_most=goals[1])
    scale = lab.scale
    nodes = scale.deployments * scale.pods_each // scale.pods_per_node
    cost = lab.run(
        forecast_strict, deployments=scale.deployments, pods_each=scale.pods_each, nodes=nodes
    )
    yield Figure("hard rules on every workload, without reading: CPU", cost["cpu"], "s")
    yield Figure("  peak memory", cost["peak"], "MiB", is_watched=True)
    yield Figure("  its answer", cost["lines"], "findings")
