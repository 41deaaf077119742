"""Whether the pods that a node would lose fit on the other nodes. Pure.

This is a simple estimate. Like the scheduler, it compares CPU and memory requests and the number of
pods with what the nodes that :mod:`chaosd.k8s.scheduling` allows can allocate. It ignores host
ports, GPUs, pending pods and autoscalers. :mod:`chaosd.victims.node.destinations` adds what depends
on volumes and on other pods.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import islice

from chaosd.k8s.nodes import Node, index_nodes
from chaosd.k8s.pods import NodeTerms, Pod
from chaosd.k8s.quantity import Resources
from chaosd.k8s.scheduling import numbers_in
from chaosd.k8s.topology import Domain
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import several

_MAX_NODES_PER_POD = 50


def capacity_reasons(
    pods: Iterable[Pod], others: Sequence[Node], pods_on: Callable[[str], Iterable[Pod]]
) -> Reasons:
    """Why ``pods`` would not all fit on the ``others``. The largest pod goes first."""
    room = Room(others, pods_on)
    for pod in sorted(pods, key=largest_first):
        destination = room.find(pod)
        if isinstance(destination, Reason):
            return (destination,)
        room.take(pod, destination)
    return ()


def largest_first(pod: Pod) -> tuple[int, int, str]:
    """The order in which pods get nodes."""
    needs = pod.requests
    return -needs.memory, -needs.cpu, str(pod)


class Room:
    """The room that some nodes have left for more pods.

    A node's pods are only read when needed, and each pod tries at most 50 nodes: all pods of a
    large cluster take hundreds of megabytes.
    """

    def __init__(self, nodes: Sequence[Node], pods_on: Callable[[str], Iterable[Pod]]) -> None:
        self._nodes = nodes
        self._pods_on = pods_on
        self._free: dict[str, Resources] = {}
        self._index = index_nodes(nodes)

    def find(
        self, pod: Pod, closed: Collection[Domain] = (), volumes: Iterable[NodeTerms] = ()
    ) -> Node | Reason:
        """Find the first node with room for a pod, outside the ``closed`` domains.

        ``volumes`` has the node affinity of each of its volumes.
        """
        needs = pod.requests
        numbers = matching = self._index.allowed(pod.spec)
        for affinity in volumes:
            numbers &= self._index.selected((), affinity)
        allowed = (self._nodes[number] for number in numbers_in(numbers))
        open_nodes = (node for node in allowed if node.labels.items().isdisjoint(closed))
        admitting = [*islice(open_nodes, _MAX_NODES_PER_POD)]
        if node := next((node for node in admitting if self._has_room(node, needs)), None):
            return node
        why = "no other node matches its labels and taints"
        if admitting:
            why = f"no room on {several(len(admitting), 'other node')}"
        elif numbers:
            why = "its anti-affinity or topology spread keeps it off the other nodes"
        elif matching:
            why = "no other node that accepts it is in the zone of its volumes"
        requests = f"{needs.cpu}m CPU and {needs.memory >> 20}Mi of memory"
        detail = f"{pod}, which requests {requests}, would not fit elsewhere: {why}"
        return Reason(Code.NO_CAPACITY, detail)

    def take(self, pod: Pod, node: Node) -> None:
        """Reserve room for a pod on the node that :meth:`find` returned."""
        needs, free = pod.requests, self._free[node.name]
        self._free[node.name] = Resources(
            free.cpu - needs.cpu, free.memory - needs.memory, free.pods - 1
        )

    def _has_room(self, node: Node, needs: Resources) -> bool:
        """A pod without requests fits an overcommitted node."""
        if node.name not in self._free:
            self._free[node.name] = _free_resources(node, self._pods_on(node.name))
        free = self._free[node.name]
        fits = needs.cpu <= max(free.cpu, 0) and needs.memory <= max(free.memory, 0)
        return fits and free.pods >= 1


def _free_resources(node: Node, pods: Iterable[Pod]) -> Resources:
    """What a node has left after the requests of its pods."""
    allocatable = node.allocatable
    used = [pod.requests for pod in pods if not pod.finished]
    cpu = sum(requests.cpu for requests in used)
    memory = sum(requests.memory for requests in used)
    return Resources(
        allocatable.cpu - cpu, allocatable.memory - memory, allocatable.pods - len(used)
    )
