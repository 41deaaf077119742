"""The simulated scheduler: chooses a node for a pod."""

from collections import Counter

from chaosd.sandbox.capacity import find_shortage
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import Json, controller_of, is_deleting, is_ready, labels_of


def choose_node(cluster: Cluster, pod: Json) -> tuple[str, str]:
    """Choose the node with the fewest siblings of a pod, then the fewest pods.

    A node with a PreferNoSchedule taint that the pod doesn't tolerate is the last resort.

    Returns the node's name and "", or "" and the reason why no node fits.
    """
    owner = controller_of(pod)
    siblings = cluster.dependents_of(owner["uid"], "pods") if owner else []
    siblings_by_node = Counter(
        sibling["spec"].get("nodeName") for sibling in siblings if not is_deleting(sibling)
    )
    candidates = []
    reasons = set()
    nodes = cluster.all("nodes")
    for node in nodes:
        name = node["metadata"]["name"]
        others = cluster.pods_on(name)
        shortage = find_shortage(pod, node, others)
        reason = unschedulable_reason(pod["spec"], node) or (
            shortage.scheduler_message if shortage else ""
        )
        if reason:
            reasons.add(reason)
        else:
            is_avoided = _is_avoided(pod["spec"], node)
            candidates.append((is_avoided, siblings_by_node[name], len(others), name))
    if candidates:
        return min(candidates)[-1], ""
    return "", f"0/{len(nodes)} nodes are available: {', '.join(sorted(reasons))}."


def unschedulable_reason(spec: Json, node: Json) -> str | None:
    """Why pods of this spec can't run on a node, in the scheduler's words; None if they can."""
    node_spec = node.get("spec") or {}
    taints = [
        taint for taint in node_spec.get("taints") or () if taint["effect"] != "PreferNoSchedule"
    ]
    if node_spec.get("unschedulable"):
        taints.append({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"})
    if not is_ready(node):
        taints.append({"key": "node.kubernetes.io/not-ready", "effect": "NoExecute"})
    if (spec.get("nodeSelector") or {}).items() - labels_of(node).items():
        return "node(s) didn't match Pod's node affinity/selector"
    tolerations = spec.get("tolerations") or ()
    tolerated = all(
        any(_tolerates(toleration, taint) for toleration in tolerations) for taint in taints
    )
    return None if tolerated else "node(s) had untolerated taint(s)"


def _is_avoided(spec: Json, node: Json) -> bool:
    tolerations = spec.get("tolerations") or ()
    return any(
        not any(_tolerates(toleration, taint) for toleration in tolerations)
        for taint in (node.get("spec") or {}).get("taints") or ()
        if taint["effect"] == "PreferNoSchedule"
    )


def _tolerates(toleration: Json, taint: Json) -> bool:
    has_same_value = toleration.get("value", "") == taint.get("value", "")
    return (
        (has_same_value or toleration.get("operator") == "Exists")
        and toleration.get("key") in (None, taint["key"])
        and toleration.get("effect") in (None, taint["effect"])
    )
