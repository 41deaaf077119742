"""Whether a pod's replacement fits on a node: the one rule for evictions and drains. Pure.

This is an estimate. Like the scheduler, it compares a pod's needs (:mod:`chaosd.k8s.needs`) with
what is left on the nodes that :mod:`chaosd.k8s.scheduling` allows. Pods that already wait for that
room get it first. It counts on no autoscaler. :mod:`chaosd.victims.node.destinations` adds what
depends on volumes and on other pods.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import islice

from chaosd.k8s.needs import HOST_PORT
from chaosd.k8s.nodes import Node, index_nodes
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import NodeTerms, Pod
from chaosd.k8s.scheduling import numbers_in
from chaosd.k8s.topology import Domain
from chaosd.reasons import Code, Reason
from chaosd.text import clipped, listed, several

MAX_NODES_PER_POD = 50


def largest_first(pod: Pod) -> tuple[int, int, str]:
    """The order in which pods get nodes."""
    needs = pod.requests
    return -needs.memory, -needs.cpu, str(pod)


class Room:
    """The room that some nodes have left for more pods. ``waiting`` pods have no node yet.

    A node's pods are only read when needed, and each pod tries only ``max_nodes``: all pods of a
    large cluster take hundreds of megabytes.
    """

    def __init__(
        self,
        nodes: Sequence[Node],
        pods_on: Callable[[str], Iterable[PlacedPod]],
        waiting: Sequence[PlacedPod] = (),
        max_nodes: int = MAX_NODES_PER_POD,
    ) -> None:
        self._nodes = nodes
        self._pods_on = pods_on
        self._waiting = sorted(waiting, key=lambda pod: (-pod.spec.priority, pod.created))
        self._max_nodes = max_nodes
        self._used: dict[str, Counter[str]] = {}
        self._index = index_nodes(nodes)

    def find(
        self, pod: PlacedPod, closed: Collection[Domain] = (), volumes: Iterable[NodeTerms] = ()
    ) -> Node | Reason:
        """Find the first node with room for a pod's replacement, outside the ``closed`` domains.

        ``volumes`` has the node affinity of each of its volumes.
        """
        numbers = matching = self._index.allowed(pod.spec)
        for affinity in volumes:
            numbers &= self._index.selected((), affinity)
        allowed = (self._nodes[number] for number in numbers_in(numbers))
        open_nodes = (node for node in allowed if node.labels.items().isdisjoint(closed))
        admitting = [*islice(open_nodes, self._max_nodes)]
        needs = pod.needs
        lacking: set[str] = set()
        for node in admitting:
            if not (shortages := _find_shortages(node, self._count_used(node, pod), needs)):
                return node
            lacking.update(shortages)
        why = "no other node matches its labels and taints"
        if admitting:
            names = listed([clipped(name, 63) for name in sorted(lacking)])
            why = f"no room on {several(len(admitting), 'other node')} ({names})"
        elif numbers:
            why = "its anti-affinity or topology spread keeps it off the other nodes"
        elif matching:
            why = "no other node that accepts it is in the zone of its volumes"
        requests = f"{needs['cpu']}m CPU and {needs['memory'] >> 20}Mi of memory"
        detail = f"{pod}, which requests {requests}, would not fit elsewhere: {why}"
        return Reason(Code.NO_CAPACITY, detail)

    def has_rival(self, pod: PlacedPod, node: Node) -> bool:
        """Whether a waiting pod would get any room on ``node``, the pod's own, before it."""
        return self._count_used(node, pod) != self._used[node.name] - pod.needs

    def take(self, pod: PlacedPod, node: Node) -> None:
        """Reserve room for a pod on the node that :meth:`find` returned."""
        self._used[node.name].update(pod.needs)

    def _count_used(self, node: Node, pod: PlacedPod) -> Counter[str]:
        """What will be taken on a node when the replacement of ``pod`` has its turn."""
        if node.name not in self._used:
            total = Counter[str]()
            for other in self._pods_on(node.name):
                total.update(() if other.finished else other.needs)
            self._used[node.name] = total
        now = self._used[node.name]
        is_own = node.name == pod.node
        used = now - pod.needs if is_own else now.copy()
        for other in self._waiting:
            is_promised = other.status.nominated_node_name == node.name
            # Only the pod's own node gets new room, which the scheduler hasn't tried yet.
            gets_room = is_promised or (is_own and self._is_waiting_for(other, node, now, used))
            if gets_room and _goes_before(other, pod):
                used.update(other.needs)
        return used

    def _is_waiting_for(
        self, pod: PlacedPod, node: Node, now: Counter[str], later: Counter[str]
    ) -> bool:
        """Whether a pod will fit on a node later. If it fits now, it waits for something else."""
        needs = pod.needs
        if _find_shortages(node, later, needs) or not _find_shortages(node, now, needs):
            return False
        return bool(self._index.allowed(pod.spec) & self._index.named([node.name]))


def _goes_before(waiting: PlacedPod, pod: PlacedPod) -> bool:
    """Whether a waiting pod can keep the replacement of ``pod`` out of the room that it gets."""
    is_sibling = waiting.owner == pod.owner  # the workload has that room either way
    if is_sibling or waiting.deleting or waiting.spec.scheduling_gates:
        return False
    return waiting.spec.priority >= pod.spec.priority or pod.spec.preemption_policy == "Never"


def _find_shortages(node: Node, used: Counter[str], needs: Counter[str]) -> list[str]:
    """The needs that a node can't meet. A pod without requests fits an overcommitted node."""
    return [
        name
        for name, count in needs.items()
        if used[name] + count > (1 if name.startswith(HOST_PORT) else node.offers(name))
    ]
