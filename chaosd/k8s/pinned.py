"""Finds the Services that are pinned to one pod of a workload, by its name or its index.

For example, a chart sends writes to ``db-0`` through a Service that selects
``statefulset.kubernetes.io/pod-name: db-0``. No other pod can take its place there. A role label,
such as ``role: primary``, pins nothing, because it fails over.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from chaosd.k8s.meta import Texts
from chaosd.k8s.pods import Pod

_POD_INDEX = "apps.kubernetes.io/pod-index"


def list_identities(pod_name: str, labels: Texts) -> list[tuple[str, str]]:
    """List those of these labels, or terms of a selector, that name one pod or give an index."""
    return [(key, value) for key, value in labels.items() if key == _POD_INDEX or value == pod_name]


def may_be_pinned(pod: Pod) -> bool:
    """Whether a pod has a label that no other can take over. Most have none."""
    return bool(list_identities(pod.name, pod.labels))


def find_pins(services: Iterable[tuple[str, Texts]], pods: Sequence[Pod]) -> dict[str, list[str]]:
    """Return the names of the Services that are pinned to each of a workload's pods, by its UID.

    ``services`` has the name and the selector of each. Members often have a Service each, to find
    each other. So a pod counts only if it has more such Services than another one.
    """
    members = [pod for pod in pods if not pod.finished]
    by_identity = {pair: pod for pod in members for pair in list_identities(pod.name, pod.labels)}
    # A label that all pods have may happen to be the name of one.
    holders = Counter(pair for pod in members for pair in pod.labels.items() if pair in by_identity)
    pins: dict[str, set[str]] = {pod.uid: set() for pod in members}
    for name, selector in services:
        pod = next((by_identity[pair] for pair in selector.items() if holders[pair] == 1), None)
        if pod and selector.items() <= pod.labels.items():
            pins[pod.uid].add(name)
    fewest = min(map(len, pins.values()), default=0)
    return {uid: sorted(names) for uid, names in pins.items() if len(names) > fewest}
