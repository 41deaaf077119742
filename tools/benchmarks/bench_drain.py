"""Compares the requests of chaosd's drain and ``kubectl drain``, on equal nodes with 30 pods.

The cases: pods that stop at once, pods that stop slowly, and budgets that allow one pod of three
at a time. A drain lasts from the taint (kubectl: the cordon) until the last pod is gone. The
total adds chaosd's decision and restoring the node (kubectl: the uncordon). kubectl doesn't
check recovery and has no ledger, lease or Events, so those requests are listed separately.
"""

import sys
from collections.abc import Iterator

from tests.real.control_plane import binary
from tools.benchmarks.drains import (
    BACK,
    DECISION,
    DRAIN,
    RECOVERY,
    DrainCost,
    Shop,
    drain_with_chaosd,
    drain_with_kubectl,
)
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

_MAX_RATIO = 3.0
"""Goal: times as many requests as kubectl. Right before each eviction chaosd reads the pod, its
workload, its namespace and the node again, for a late veto."""
_UNIT = "requests"
_KUBECTL_DRAIN = "kubectl drain"
_KUBECTL_TOTAL = "kubectl drain and uncordon"


def measure(lab: Lab) -> Iterator[Figure]:
    """Requests by part, and of the drain itself by kind."""
    count = lab.scale.drained
    stop = lab.scale.stopping
    shops = (
        Shop("pods that end at once", count),
        Shop(f"pods that take {stop:g} s", count, stop=stop),
        Shop("one of three at a time", count, at_once=1),
    )
    kubectl = binary("kubectl")
    if kubectl is None:
        print("LEFT OUT: kubectl's requests; `make tools` (it needs Go) builds it", file=sys.stderr)
    for shop in shops[: lab.scale.drains]:
        theirs = drain_with_kubectl(shop, kubectl) if kubectl else None
        yield from _figures(f"{shop.pods} {shop.name}", drain_with_chaosd(shop), theirs)


def _figures(name: str, ours: DrainCost, theirs: DrainCost | None) -> Iterator[Figure]:
    parts = {part: float(sum(requests.values())) for part, requests in ours.parts.items()}
    total = parts[DECISION] + parts[DRAIN] + parts[BACK]
    if theirs is None:
        yield Figure(f"{name}: the drain", parts[DRAIN], _UNIT)
        yield Figure("  with the decision and the way back", total, _UNIT)
    else:
        drain, back = (float(sum(theirs.parts[part].values())) for part in (DRAIN, BACK))
        yield Figure(
            f"{name}: the drain",
            parts[DRAIN],
            _UNIT,
            drain,
            _KUBECTL_DRAIN,
            ratio_at_most=_MAX_RATIO,
        )
        label = "  with the decision and the way back"
        yield Figure(label, total, _UNIT, drain + back, _KUBECTL_TOTAL, ratio_at_most=_MAX_RATIO)
        yield Figure("  on the clock", ours.seconds, "s", theirs.seconds, _KUBECTL_DRAIN)
    yield Figure("  until all workloads are healthy", parts.get(RECOVERY, 0.0), _UNIT)
    yield Figure("  its own ledger, lease and Events", float(sum(ours.own.values())), _UNIT)
    kinds = {**(theirs.parts[DRAIN] if theirs else {}), **ours.parts[DRAIN]}
    for kind in sorted(kinds):
        yield Figure(f"  the drain: {kind}", ours.parts[DRAIN][kind], _UNIT)
        if theirs is not None:
            yield Figure("    kubectl", theirs.parts[DRAIN][kind], _UNIT)
