"""One complete node decision, with 5,000 opted-in nodes and 50,000 pods.

It runs from reading the ledger to writing the intent. It surveys all nodes, reads the drawn
node's pods and budgets, reads all nodes again, then reads other nodes' pods until the evicted
pods fit. The baseline is the official client listing all nodes and pods. It lists a tenth of the
pods, and its costs except memory are multiplied by ten.
"""

from collections.abc import Iterator

from tools.benchmarks import attempts, official
from tools.benchmarks.cluster import HOMES
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

_MIB = 1024 * 1024
CPU = 3.0
"""Goal: seconds of one decision."""
PEAK = 128.0
"""Goal: MiB of the process."""


def measure(lab: Lab) -> Iterator[Figure]:
    """CPU, requests, bytes and peak memory of the decision and of its baseline."""
    scale = lab.scale
    kubeconfig = str(lab.cluster.kubeconfig)
    folder = str(lab.cluster.folder)
    arguments = {"kubeconfig": kubeconfig, "folder": folder, "target": "node"}
    arguments["schedule"] = attempts.EVERY
    survey = lab.run(attempts.surveys, home=HOMES[9], repeat=scale.repeat, **arguments)
    decision = lab.run(
        attempts.attempts, home=HOMES[10], workloads=["*"] * scale.repeat, **arguments
    )
    nodes = lab.run(official.nodes, kubeconfig=kubeconfig, labels="", pages=None)
    pods = lab.run(official.pods, kubeconfig=kubeconfig, labels="", pages=scale.listed_pages)
    factor = scale.deployments * scale.pods_each / pods["objects"]
    yield from figures("", decision, nodes, pods, factor)
    yield Figure("  of it, the survey: eligible", len(survey["results"]), "nodes")
    yield Figure("  of it, the survey: CPU", survey["cpu"], "s", decision["cpu"], "the decision")


def figures(
    name: str,
    decision: attempts.Cost,
    nodes: official.ListCost,
    pods: official.ListCost,
    factor: float,
) -> Iterator[Figure]:
    """Compare a decision with the official client listing all nodes and ``1/factor`` of pods."""
    if set(decision["results"]) != {"dryRun"}:
        raise RuntimeError(f"decisions should have ended as dry runs: {decision['results']}")
    listed = nodes["objects"], round(pods["objects"] * factor)
    against = "official client: {:,} nodes, {:,} pods".format(*listed)
    cpu = nodes["cpu"] + pods["cpu"] * factor
    yield Figure(f"{name}a decision: CPU", decision["cpu"], "s", cpu, against, at_most=CPU)
    received = (nodes["received"] + pods["received"] * factor) / _MIB
    yield Figure(
        "  received", decision["received"] / _MIB, "MiB", received, against, is_watched=True
    )
    sent = nodes["requests"] + pods["requests"] * factor
    yield Figure(
        "  requests", len(decision["requests"]), "requests", sent, against, is_watched=True
    )
    memory_baseline = f"official client: {pods['objects']:,} pods alone"
    yield Figure(
        "  peak memory", decision["peak"], "MiB", pods["peak"], memory_baseline, at_most=PEAK
    )
