"""Whether any node could take the replacement of an evicted pod.

The rule is that of a drain, except that the pod's own node may take it too. An attempt may examine
250 pods, so the reads for each are bounded.
"""

from collections.abc import Sequence
from functools import partial

from chaosd.api_client.cluster import MAX_WAITING_PODS, ClusterClient
from chaosd.calls import Forbidden
from chaosd.k8s.nodes import Node, index_nodes
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import Pod
from chaosd.k8s.scheduling import required_terms, selector_text
from chaosd.k8s.volumes import PersistentVolume
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.node.capacity import Room
from chaosd.victims.node.destinations import Destinations
from chaosd.victims.workloads import pods_on

_MAX_NODES = 100
"""If more nodes match the pod's selector, its replacement is taken to find one."""
_MAX_NODES_CHECKED_FOR_ROOM = 10
_MAX_VOLUMES = 500


def read_replacement_reasons(
    reads: ClusterClient, pod: Pod, node: Node, max_nodes: int = _MAX_NODES_CHECKED_FOR_ROOM
) -> Reasons:
    """A reason if the pod's replacement would stay Pending. ``node`` is the pod's own.

    It is spared if the first ``max_nodes`` that accept it are full.
    """
    if pod.owner is None or not node.ready:
        return ()
    is_open = bool(index_nodes([node]).allowed(pod.spec))
    waiting = reads.waiting_pods() if is_open else ()
    if is_open and not waiting:  # the eviction makes room there
        return ()
    placed = reads.pod(pod.namespace, pod.name, into=PlacedPod)
    if not isinstance(placed, PlacedPod):
        return (Reason(Code.GONE, "the pod is gone"),)
    if is_open and not _may_lose_own_room(reads, placed, node, waiting):
        return ()
    why = _read_why_others_refuse(reads, placed, max_nodes)
    if why is None:
        return ()
    state = "is cordoned" if node.spec.unschedulable else "has labels or taints that keep it off"
    if is_open:
        state = "may give its room to a Pending pod"
        if len(waiting) >= MAX_WAITING_PODS:
            state += f" (there are {MAX_WAITING_PODS} or more, too many to check)"
    detail = f"no node can take its replacement now: {node.name} {state}, and {why}"
    return (Reason(Code.NO_CAPACITY, detail),)


def _may_lose_own_room(
    reads: ClusterClient, pod: PlacedPod, node: Node, waiting: Sequence[PlacedPod]
) -> bool:
    """Whether a waiting pod may get the room that this pod leaves on its node."""
    # The list is cut off, and a tenant could hide the pod that matters behind others.
    if len(waiting) >= MAX_WAITING_PODS:
        return True
    room = Room([node], partial(pods_on, reads), waiting)
    # Without a rival it gets its room back, even if it needs something that the node doesn't list.
    return room.has_rival(pod, node) and not isinstance(room.find(pod), Node)


def _read_why_others_refuse(reads: ClusterClient, pod: PlacedPod, max_nodes: int) -> str | None:
    """Say in a clause why no other node takes such a pod; None if one may."""
    volumes = _read_volumes(reads, pod)
    if not reads.local_claims(volumes).isdisjoint(pod.lasting_claims):
        return "no other node can use its volume"
    labels = selector_text(pod.spec.node_selector, required_terms(pod.spec))
    nodes = reads.few_nodes(labels, _MAX_NODES)
    if nodes is None:
        return None
    others = [node for node in nodes if node.name != pod.node and node.ready and not node.deleting]
    destination = Destinations(reads, others, nodes, volumes, max_nodes).find(pod)
    return destination.detail if isinstance(destination, Reason) else None


def _read_volumes(reads: ClusterClient, pod: Pod) -> Sequence[PersistentVolume]:
    try:
        return reads.volumes_of([pod], _MAX_VOLUMES) if pod.lasting_claims else ()
    except Forbidden:  # only node policies and the risk scan come with that permission
        return ()
