"""Whether any node could take the replacement of an evicted pod.

A pod is spared only if chaosd has seen that none could. An attempt may examine 250 pods, so the
reads for each are bounded. Beyond the bounds, the replacement is taken to find a node.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.history.revision import FullTemplateSpec
from chaosd.k8s.nodes import Node, index_nodes
from chaosd.k8s.pods import REQUIRED, Pod
from chaosd.k8s.scheduling import CORDON, NodeIndex, numbers_in, required_terms, selector_text
from chaosd.k8s.topology import Domain, TopologyRules, taken_domains
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.node.capacity import capacity_reasons
from chaosd.victims.workloads import WorkloadPods, pods_on

_MAX_NODES = 100
_MAX_NODES_CHECKED_FOR_ROOM = 5
_MAX_VOLUMES = 500


def read_replacement_reasons(
    reads: ClusterClient, owner: WorkloadPods, pod: Pod, node: Node
) -> Reasons:
    """A reason if the pod's replacement would stay Pending. ``node`` is the pod's own.

    Nothing is read if that node would take it: the eviction makes room there.
    """
    if pod.owner is None or not node.ready or _select_allowed(pod, [node]):
        return ()
    why = "no other node can use its volume" if _has_local_volume(reads, pod) else None
    why = why or _read_why_others_refuse(reads, owner, pod)
    if why is None:
        return ()
    state = "is cordoned" if node.spec.unschedulable else "has labels or taints that keep it off"
    detail = f"no node can take its replacement now: {node.name} {state}, and {why}"
    return (Reason(Code.NO_CAPACITY, detail),)


def _has_local_volume(reads: ClusterClient, pod: Pod) -> bool:
    """Whether a claim ties it to its node."""
    if not pod.lasting_claims:
        return False
    try:
        local = reads.local_claims(reads.volumes_of([pod], _MAX_VOLUMES))
        return not local.isdisjoint(pod.lasting_claims)
    except Forbidden:  # only node policies and the risk scan come with that permission
        return False


def _read_why_others_refuse(reads: ClusterClient, owner: WorkloadPods, pod: Pod) -> str | None:
    """Say in a clause why no other node takes such a pod; None if one may."""
    labels = selector_text(pod.spec.node_selector, required_terms(pod.spec))
    nodes = reads.few_nodes(labels, _MAX_NODES)
    if nodes is None:
        return None
    allowed = _select_allowed(pod, [node for node in nodes if node.name != pod.node])
    taken = set(_taken_domains(owner, pod, nodes))
    free = [other for other in allowed if taken.isdisjoint(other.labels.items())]
    if not allowed:
        return "no other Ready node matches its node selector, affinity and tolerations"
    if not free:
        return "its required anti-affinity keeps it off the other nodes"
    if len(free) <= _MAX_NODES_CHECKED_FOR_ROOM and capacity_reasons(
        [pod], free, partial(pods_on, reads)
    ):
        return "the other nodes have no room for its requests"
    return None


def _select_allowed(pod: Pod, nodes: Sequence[Node]) -> list[Node]:
    """The Ready nodes whose labels and taints let such a pod start."""
    index = NodeIndex()
    for node in nodes:
        cordon = (CORDON,) if node.spec.unschedulable else ()
        index.add_node(node.name, node.labels, (*node.taints, *cordon))
    allowed = (nodes[number] for number in numbers_in(index.allowed(pod.spec)))
    return [node for node in allowed if node.ready]


def _taken_domains(owner: WorkloadPods, pod: Pod, nodes: Sequence[Node]) -> Iterator[Domain]:
    """The domains that the workload's other pods rule out, by its required anti-affinity."""
    spec = owner.workload.template.spec
    affinity = (spec.affinity if isinstance(spec, FullTemplateSpec) else None) or {}
    terms = (affinity.get("podAntiAffinity") or {}).get(REQUIRED)
    others = [other for other in owner.pods if other.uid != pod.uid and not other.finished]
    index = index_nodes(nodes)
    for rule in TopologyRules.of(pod, terms, ()).anti_affinity:
        yield from taken_domains(rule, others, index)
