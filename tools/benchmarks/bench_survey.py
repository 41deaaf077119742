"""One complete decision with 10,000 Deployments and 50,000 pods, 5% of them opted in.

It runs from reading the ledger to writing the intent. The baselines are the official client
listing the opted-in pods, and listing all pods. For all pods it lists a tenth, and its costs
except memory are multiplied by ten.
"""

from collections.abc import Iterator

from tools.benchmarks import attempts, official
from tools.benchmarks.cluster import HOMES
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

_MIB = 1024 * 1024
_OPTED_IN = "chaosd.io/enabled=true"
_SURVEY_EVERY = 300.0  # seconds, the default


def measure(lab: Lab) -> Iterator[Figure]:
    """CPU, requests, bytes and peak memory of the decision and of its baselines."""
    scale = lab.scale
    kubeconfig = str(lab.cluster.kubeconfig)
    folder = str(lab.cluster.folder)
    paths = {"kubeconfig": kubeconfig, "folder": folder}
    survey = lab.run(attempts.surveys, home=HOMES[3], repeat=scale.repeat, **paths)
    decision = lab.run(attempts.attempts, home=HOMES[4], workloads=["*"] * scale.repeat, **paths)
    opted_in = lab.run(official.pods, kubeconfig=kubeconfig, labels=_OPTED_IN, pages=None)
    sample = lab.run(official.pods, kubeconfig=kubeconfig, labels="", pages=scale.listed_pages)
    total = scale.deployments * scale.pods_each
    factor = total / sample["objects"]
    yield from _official("the official client, opted-in pods", opted_in, 1.0)
    yield from _official(f"the official client, all {total:,} pods", sample, factor)
    for against, cpu in (("opted-in", opted_in["cpu"]), ("all pods", sample["cpu"] * factor)):
        what = f"a decision: CPU, against {against}"
        yield Figure(what, decision["cpu"], "s", cpu, "official client")
    received = decision["received"] / _MIB
    listed = sample["received"] * factor / _MIB
    yield Figure(
        "a decision: received",
        received,
        "MiB",
        listed,
        "official client, all pods",
        is_watched=True,
    )
    yield Figure("a decision: requests", len(decision["requests"]), "requests", is_watched=True)
    against = "official client, opted-in"
    yield Figure(
        "a decision: peak memory",
        decision["peak"],
        "MiB",
        opted_in["peak"],
        against,
        is_watched=True,
    )
    yield Figure("a survey: CPU", survey["cpu"], "s")
    yield Figure("a survey every 5 min", 100 * survey["cpu"] / _SURVEY_EVERY, "% of a core")


def _official(name: str, listed: official.ListCost, factor: float) -> Iterator[Figure]:
    yield Figure(f"{name}: CPU", listed["cpu"] * factor, "s")
    yield Figure(f"{name}: received", listed["received"] * factor / _MIB, "MiB")
    yield Figure(f"{name}: requests", listed["requests"] * factor, "requests")
    suffix = "" if factor == 1 else f", {listed['objects']:,} of them"
    yield Figure(f"{name}{suffix}: peak memory", listed["peak"], "MiB")
