"""Whether the control plane can do without one of its nodes, judged by the nodes alone. Pure.

Talos and k3s run etcd in no pod, so only a node's roles show that it may be a member.

A machine may stop only if all other control plane nodes are in service, and a majority of the
members is left. If no node has the role ``etcd``, all control plane nodes count as members, even if
etcd runs elsewhere. A node is out of service while it is cordoned, not Ready or being removed, or
chaosd is acting on it. For the quorum, so is one whose ``EtcdIsVoter`` condition (k3s, RKE2) shows
no vote. A member can outlive its Node, which only a declared cluster shows.
"""

from collections.abc import Callable, Iterable, Iterator

from chaosd.k8s.nodes import Node
from chaosd.reasons import Code, Reason
from chaosd.text import listed


def control_plane_reasons(
    node: Node, nodes: Iterable[Node], is_available: Callable[[Node], bool], *, stops_machine: bool
) -> Iterator[Reason]:
    """Why the control plane needs ``node``. ``nodes`` are at least all of the control plane's.

    A drain stops no etcd member, so only ``stops_machine`` needs the quorum.
    """
    if not node.control_plane:
        return
    others = [other for other in nodes if other.control_plane and other.name != node.name]
    api_servers = (other for other in others if other.has_api_role)
    if node.has_api_role and not any(map(is_available, api_servers)):
        yield Reason(Code.CONTROL_PLANE, "no other Ready control plane node would be left")
    elif stops_machine and (detail := _quorum_risk(node, others, is_available)):
        yield Reason(Code.CONTROL_PLANE, detail)


def _quorum_risk(
    node: Node, others: list[Node], is_available: Callable[[Node], bool]
) -> str | None:
    """Why etcd might lose its quorum with the machine of ``node``, or None."""
    down = [other.name for other in others if not is_available(other) or other.is_etcd_unhealthy]
    if down:
        return f"all other control plane nodes must be in service, but not: {listed(sorted(down))}"
    # If no node has the role etcd, each node of the control plane may be a member.
    members = [other for other in (node, *others) if other.has_etcd_role] or [node, *others]
    left = sum(member is not node for member in members)
    if 2 * left <= len(members):
        return f"{left} of {len(members)} nodes that may run etcd would be left: no majority"
    return None
