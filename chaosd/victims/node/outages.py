"""Foresee which workloads would have no Ready pod if a node lost all its pods. Pure.

This leaves out Jobs, DaemonSets, custom kinds whose spec has no count of pods, and workloads whose
budget keeps a pod Ready.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from chaosd.k8s.budgets import Budget
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.victims.budgets import budgets_of
from chaosd.victims.node.blockers import Owned, is_left_by_drain


def foresee_outages(
    owned: Iterable[Owned],
    workloads: Mapping[WorkloadKey, Workload | None],
    budgets: Sequence[Budget],
) -> dict[str, int]:
    """Return the workloads whose Ready pods would all go at once, with the number of those pods.

    ``owned`` are the node's pods, and ``budgets`` those that its drain respects.
    """
    ready_here: dict[WorkloadKey, list[Pod]] = {}
    for pod, key in owned:
        is_job = pod.owner is not None and pod.owner.kind == "Job"
        if key and pod.ready and not (pod.deleting or is_job or is_left_by_drain(pod)):
            ready_here.setdefault(key, []).append(pod)
    outages = {
        str(key): len(pods)
        for key, pods in ready_here.items()
        if _are_all_ready_pods(pods, workloads.get(key)) and _may_go_at_once(pods, budgets)
    }
    return dict(sorted(outages.items()))


def _are_all_ready_pods(pods: Sequence[Pod], workload: Workload | None) -> bool:
    if workload is None:
        return False
    counts = workload.counts
    # A custom kind says at most how many pods it wants.
    total = counts.desired if counts.ready is None else counts.ready
    return total is not None and total <= len(pods)


def _may_go_at_once(pods: Sequence[Pod], budgets: Sequence[Budget]) -> bool:
    return all(
        sum(bool(budgets_of(pod, [budget])) for pod in pods) <= budget.status.disruptions_allowed
        for budget in budgets
    )
