"""What one slot asks of the API server, in a cluster of 10,000 workloads.

A slot that names its workload reads that workload and what belongs to it, however large the cluster
is; one that names none reads what opted in, by pages.
"""

from collections.abc import Iterator
from urllib.parse import parse_qs

from chaosd.k8s.meta import WorkloadKey
from tools.benchmarks import attempts
from tools.benchmarks.cluster import HOMES
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

_KIB = 1024
_WORKLOAD_RESOURCES = ("deployments", "statefulsets")


def measure(lab: Lab) -> Iterator[Figure]:
    """Requests and bytes of both kinds of slots."""
    scale = lab.scale
    paths = {"kubeconfig": str(lab.cluster.kubeconfig), "folder": str(lab.cluster.folder)}
    survey = lab.run(attempts.surveys, home=HOMES[0], repeat=1, **paths)
    names = survey["results"][: scale.repeat]
    named = lab.run(attempts.attempts, home=HOMES[1], workloads=names, **paths)
    drawn = lab.run(attempts.attempts, home=HOMES[2], workloads=["*"] * scale.repeat, **paths)
    for cost in (named, drawn):
        if set(cost["results"]) != {"dryRun"}:
            raise RuntimeError(f"attempts should have ended as dry runs: {cost['results']}")
    cluster = f"of {scale.deployments:,} Deployments"
    against = "one that draws"
    yield Figure(f"cluster {cluster}, opted in", len(survey["results"]), "workloads")
    for label, value, baseline, unit in (
        ("requests", len(named["requests"]), len(drawn["requests"]), "requests"),
        ("received", named["received"] / _KIB, drawn["received"] / _KIB, "KiB"),
        ("CPU", named["cpu"] * 1e3, drawn["cpu"] * 1e3, "ms"),
    ):
        yield Figure(f"a slot that draws its workload: {label}", baseline, unit, is_watched=True)
        yield Figure(
            f"a slot that names its workload: {label}",
            value,
            unit,
            baseline,
            against,
            is_watched=True,
        )
    foreign = [
        request
        for request in named["requests"]
        if reads_others(request, WorkloadKey.parse(names[-1]))
    ]
    yield Figure("  of these, for other workloads", len(foreign), "requests", at_most=0)


def reads_others(request: str, own: WorkloadKey) -> bool:
    """Whether ``METHOD PATH?QUERY`` reads objects of other workloads.

    That is another workload by name, a list of workloads, or pods or ReplicaSets without a
    selector.
    """
    if "spec.nodeName%3D%2C" in request:  # only pods without a node, which may wait for its room
        return False
    path, _, query = request.partition(" ")[2].partition("?")
    parts = path.strip("/").split("/")
    if "namespaces" not in parts:
        return "nodes" not in parts
    inside = parts[parts.index("namespaces") + 1 :]
    if len(inside) > 1 and inside[1] in ("pods", "replicasets"):
        return len(inside) == 2 and "labelSelector" not in parse_qs(query)
    return len(inside) > 1 and inside[1] in _WORKLOAD_RESOURCES and inside[2:] != [own.name]
