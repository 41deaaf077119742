"""Foresee which workloads would have no Ready pod if a node lost all its pods. Pure.

This leaves out Jobs, custom kinds whose spec has no count of pods, and workloads whose budget keeps
a pod Ready. A DaemonSet loses its pod only with the machine.
"""

from collections.abc import Callable, Container, Iterable, Mapping, Sequence

from chaosd.k8s.budgets import Budget
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod, Taint
from chaosd.k8s.scheduling import is_tolerated
from chaosd.k8s.workloads import Workload
from chaosd.victims.budgets import budgets_of, is_outage
from chaosd.victims.node.blockers import Owned, is_left_by_drain
from chaosd.victims.serving import is_serving
from chaosd.victims.target import SuddenLoss
from chaosd.victims.workloads import BARE

_UNREACHABLE = Taint("node.kubernetes.io/unreachable", effect="NoExecute")
_NEVER_SECONDS = 365 * 86_400


def foresee_outages(
    owned: Iterable[Owned],
    workloads: Mapping[WorkloadKey, Workload | None],
    budgets: Sequence[Budget],
) -> dict[str, int]:
    """Return the workloads whose Ready pods would all go at once, with the number of those pods.

    ``owned`` are the node's pods, and ``budgets`` those that its drain respects.
    """
    last_pods = find_last_pods(owned, workloads, budgets)
    return dict(sorted((str(key), len(pods)) for key, pods in last_pods.items()))


def find_last_pods(
    owned: Iterable[Owned],
    workloads: Mapping[WorkloadKey, Workload | None],
    budgets: Sequence[Budget],
    *,
    stops_machine: bool = False,
    count_ready: Callable[[WorkloadKey], int | None] = lambda _: None,
) -> dict[WorkloadKey, list[Pod]]:
    """Return the pods of :func:`foresee_outages`. With ``stops_machine``, DaemonSets count too.

    ``count_ready`` is asked about custom kinds, whose objects don't say how many pods are Ready.
    """
    return {
        key: pods
        for key, pods in _ready_pods(owned, stops_machine=stops_machine).items()
        if _are_last_pods(pods, workloads.get(key), budgets, count_ready)
    }


def serves_workload(pod: Pod) -> bool:
    """Whether a pod is Ready, stays, and has a workload that is meant to be up at all times."""
    is_job = pod.owner is not None and pod.owner.kind == "Job"
    return is_serving(pod) and not is_job


def foresee_sudden_loss(owned: Iterable[Owned], outages: Container[str]) -> SuddenLoss:
    """Say for how long the workloads of :func:`foresee_outages` would wait for a dead node."""
    by_workload = sorted(_ready_pods(owned).items(), key=lambda item: str(item[0]))
    down = {key: pods for key, pods in by_workload if str(key) in outages}
    dns = (str(key) for key, pods in down.items() if any(pod.is_cluster_dns for pod in pods))
    return SuddenLoss(
        waits={str(key): _shortest_wait(pods) for key, pods in down.items()},
        weakened=tuple(str(key) for key, _ in by_workload if key not in down and key.kind != BARE),
        cluster_dns=next(dns, None),
    )


def _shortest_wait(pods: Sequence[Pod]) -> int | None:
    """Only a ReplicaSet is known to replace a pod that can't finish terminating."""
    replaced = (pod for pod in pods if pod.owner and pod.owner.kind == "ReplicaSet")
    waits = [wait for pod in replaced if (wait := _tolerated_seconds(pod)) is not None]
    return min(waits, default=None)


def _tolerated_seconds(pod: Pod) -> int | None:
    """For how long a pod may stay on a node that is unreachable; None for ever."""
    matching = (each for each in pod.spec.tolerations or () if is_tolerated(_UNREACHABLE, [each]))
    if (toleration := next(matching, None)) is None:  # the controller takes the first that matches
        return 0
    seconds = toleration.toleration_seconds
    return max(0, seconds) if isinstance(seconds, int) and seconds < _NEVER_SECONDS else None


def _ready_pods(
    owned: Iterable[Owned], *, stops_machine: bool = False
) -> dict[WorkloadKey, list[Pod]]:
    ready: dict[WorkloadKey, list[Pod]] = {}
    for pod, key in owned:
        goes_down = not is_left_by_drain(pod) or (stops_machine and pod.of_daemon_set)
        if key and goes_down and serves_workload(pod):
            ready.setdefault(key, []).append(pod)
    return ready


def _are_last_pods(
    pods: Sequence[Pod],
    workload: Workload | None,
    budgets: Sequence[Budget],
    count_ready: Callable[[WorkloadKey], int | None],
) -> bool:
    if workload is None:
        return False
    counts = workload.counts
    total = count_ready(workload.key) if counts.ready is None else counts.ready
    total = counts.desired if total is None else total
    covered = ((it, sum(bool(budgets_of(pod, [it])) for pod in pods)) for it in budgets)
    return total is not None and is_outage(len(pods), total, covered)
