"""Where evicted pods would go, for evictions, full drains and partial drains alike.

To the estimate of :mod:`chaosd.victims.node.capacity`, this adds each pod's volumes, its required
anti-affinity and its topology spread. It ignores affinity to other pods, the anti-affinity of
others against it, and pods in other namespaces.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property, partial

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.nodes import Node, index_nodes
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import Pod, PodSpec
from chaosd.k8s.scheduling import NodeIndex
from chaosd.k8s.selector import MAX_SENT_SELECTOR
from chaosd.k8s.topology import Domain, Rule, crowded_domains, taken_domains
from chaosd.k8s.volumes import PersistentVolume
from chaosd.reasons import Reason, Reasons
from chaosd.victims.node.capacity import MAX_NODES_PER_POD, Room, largest_first
from chaosd.victims.workloads import pods_on


class Destinations:
    """Finds a node for one pod after another. Its methods read the cluster, and raise CallFailed.

    ``others`` may take pods. ``nodes`` are all that count in a topology spread. ``volumes`` are
    those of the pods. Each pod tries only ``max_nodes``.
    """

    def __init__(
        self,
        reads: ClusterClient,
        others: Sequence[Node],
        nodes: Collection[Node],
        volumes: Iterable[PersistentVolume],
        max_nodes: int = MAX_NODES_PER_POD,
    ) -> None:
        self._reads = reads
        self._room = Room(others, partial(pods_on, reads), reads.waiting_pods(), max_nodes)
        self._nodes = nodes
        self._affinities = {volume.claim: volume.affinity for volume in volumes}
        self._listed: dict[tuple[str, str], list[Pod]] = {}
        self._leaving: set[str] = set()
        self._replacements: list[Pod] = []

    def reasons(self, pods: Sequence[PlacedPod]) -> Reasons:
        """Why these pods would not all find a node. The largest pod goes first."""
        self._leaving.update(pod.uid for pod in pods)
        for pod in sorted(pods, key=largest_first):
            destination = self.find(pod)
            if isinstance(destination, Reason):
                return (destination,)
            self.take(pod, destination)
        return ()

    def find(self, pod: PlacedPod) -> Node | Reason:
        """Find a node for the pod's replacement."""
        affinities = filter(None, map(self._affinities.get, pod.lasting_claims))
        # A terminating pod has been replaced already, or was not meant to be.
        closed = () if pod.deleting else set(self._read_closed_domains(pod))
        return self._room.find(pod, closed, tuple(affinities))

    def take(self, pod: PlacedPod, node: Node) -> None:
        """Count the pod on the node that :meth:`find` returned."""
        self._room.take(pod, node)
        self._leaving.add(pod.uid)
        if not pod.deleting:
            self._replacements.append(Pod(pod.metadata, PodSpec(node_name=node.name)))

    def _read_closed_domains(self, pod: PlacedPod) -> Iterator[Domain]:
        rules = pod.topology_rules
        for rule in rules.anti_affinity:
            yield from taken_domains(rule, self._read_others(pod, rule), self._index)
        for rule in rules.spread:
            yield from crowded_domains(rule, pod, self._read_others(pod, rule), self._index)

    def _read_others(self, pod: Pod, rule: Rule) -> list[Pod]:
        """The pods that a rule may be about, where they will be when ``pod`` needs a node."""
        labels = rule.selector.text if len(rule.selector.text) <= MAX_SENT_SELECTOR else ""
        if (pod.namespace, labels) not in self._listed:
            # A list that was restarted returns some pods twice.
            running = {
                each.uid: Pod(each.metadata, PodSpec(node_name=each.node))
                for page in self._reads.pods(pod.namespace, labels)
                for each in page
                if not (each.finished or each.deleting)
            }
            self._listed[pod.namespace, labels] = [*running.values()]
        gone = self._leaving | {pod.uid}
        staying = (each for each in self._listed[pod.namespace, labels] if each.uid not in gone)
        return [*staying, *(each for each in self._replacements if each.namespace == pod.namespace)]

    @cached_property
    def _index(self) -> NodeIndex:
        return index_nodes(self._nodes)
