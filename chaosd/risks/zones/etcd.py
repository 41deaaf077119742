"""Whether etcd and the control plane can do without a zone. No member is asked.

It counts etcd's static pods. Without any, it assumes one member per etcd or control plane node.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from chaosd.findings import Quorum
from chaosd.k8s.nodes import CONTROL_PLANE
from chaosd.risks.zones.nodes import Nodes

_ETCD_ROLE = "node-role.kubernetes.io/etcd"


class Member(NamedTuple):
    """A member of an etcd cluster. ``node`` is None if it is on no known node."""

    node: int | None
    is_up: bool = True


class Etcd(NamedTuple):
    """An etcd cluster. ``is_assumed`` says that only the roles of nodes suggest its members."""

    about: str
    members: Sequence[Member]
    is_assumed: bool = False


def control_plane_nodes(nodes: Nodes) -> list[int]:
    """The nodes with a control plane role. A managed cluster shows none."""
    return _with_role(nodes, CONTROL_PLANE)


def control_plane_etcds(
    nodes: Nodes, static_pods: Sequence[tuple[str, Member]], declared: Sequence[Etcd]
) -> Iterator[Etcd]:
    """The cluster's own etcd, unless it is declared.

    ``static_pods`` have their name without the node's: kOps runs two etcd clusters side by side.
    """
    by_name = defaultdict(list)
    for name, member in static_pods:
        by_name[name].append(member)
    clusters = [Etcd(f"StaticPods/{name}", members) for name, members in sorted(by_name.items())]
    if not clusters and (hosts := _with_role(nodes, (_ETCD_ROLE,)) or control_plane_nodes(nodes)):
        clusters = [Etcd("ControlPlane/etcd", [Member(node) for node in hosts], is_assumed=True)]
    known = [{member.node for member in etcd.members} for etcd in declared]
    return (etcd for etcd in clusters if {member.node for member in etcd.members} not in known)


def quorum_without(zone: str, etcd: Etcd, nodes: Nodes) -> Quorum:
    """Count the members that are left. Each one is taken to vote."""
    zones = [
        None if member.node is None else nodes.zone_of[member.node]
        for member in etcd.members
        if member.is_up
    ]
    unlocated = zones.count(None)
    left = len(zones) - unlocated - zones.count(zone)
    needed = len(etcd.members) // 2 + 1
    return Quorum(
        about=etcd.about,
        members=len(etcd.members),
        left=left,
        unlocated=unlocated,
        is_kept=None if left < needed <= left + unlocated else left >= needed,
    )


def _with_role(nodes: Nodes, roles: Sequence[str]) -> list[int]:
    return [node for node, labels in enumerate(nodes.labels) if not labels.keys().isdisjoint(roles)]
