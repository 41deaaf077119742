"""Whether the pods that a node would lose fit on the other nodes. Pure.

This is a simple estimate. Like the scheduler, it compares CPU and memory requests and the number of
pods with what the nodes that :mod:`chaosd.k8s.scheduling` allows can allocate. It ignores affinity
to other pods, topology spread, zones of volumes, host ports, GPUs, pending pods and autoscalers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import islice

from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.k8s.quantity import Resources
from chaosd.k8s.scheduling import NodeIndex, numbers_in
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import several

_MAX_NODES_PER_POD = 50


def capacity_reasons(
    pods: Iterable[Pod], others: Sequence[Node], pods_on: Callable[[str], Iterable[Pod]]
) -> Reasons:
    """Why ``pods`` would not all fit on the ``others``.

    The largest pod goes first, each to the first node with room. A node's pods are only read when
    needed, and each pod tries at most 50 nodes: all pods of a large cluster take hundreds of
    megabytes.
    """
    index = NodeIndex()
    for node in others:
        index.add_node(node.name, node.labels, node.taints)
    free_by_node: dict[str, Resources] = {}

    def try_to_place(node: Node, needs: Resources) -> bool:
        """Reserve room for a pod if it fits. One without requests fits an overcommitted node."""
        if node.name not in free_by_node:
            free_by_node[node.name] = _free_resources(node, pods_on(node.name))
        free = free_by_node[node.name]
        if free.pods < 1 or needs.cpu > max(free.cpu, 0) or needs.memory > max(free.memory, 0):
            return False
        free_by_node[node.name] = Resources(
            free.cpu - needs.cpu, free.memory - needs.memory, free.pods - 1
        )
        return True

    def largest_first(pod: Pod) -> tuple[int, int, str]:
        return -pod.spec.requests.memory, -pod.spec.requests.cpu, str(pod)

    for pod in sorted(pods, key=largest_first):
        needs = pod.spec.requests
        numbers = islice(numbers_in(index.allowed(pod.spec)), _MAX_NODES_PER_POD)
        admitting = [others[number] for number in numbers]
        if not any(try_to_place(node, needs) for node in admitting):
            requests = f"{needs.cpu}m CPU and {needs.memory >> 20}Mi of memory"
            why = "no other node matches its labels and taints"
            if admitting:
                why = f"no room on {several(len(admitting), 'other node')}"
            detail = f"{pod}, which requests {requests}, would not fit elsewhere: {why}"
            return (Reason(Code.NO_CAPACITY, detail),)
    return ()


def _free_resources(node: Node, pods: Iterable[Pod]) -> Resources:
    """What a node has left after the requests of its pods."""
    allocatable = node.allocatable
    used = [pod.spec.requests for pod in pods if not pod.finished]
    cpu = sum(requests.cpu for requests in used)
    memory = sum(requests.memory for requests in used)
    return Resources(
        allocatable.cpu - cpu, allocatable.memory - memory, allocatable.pods - len(used)
    )
