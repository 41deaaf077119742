"""Decide whether the Kubernetes API judges a kill, and which API servers count.

It judges the kills of an etcd in which every API server's static pod stores Leases or Namespaces.
``--etcd-servers`` and ``--etcd-servers-overrides`` are compared with the declared addresses, and
with the client ports in etcd's member list.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from ipaddress import ip_address

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.resources import LEASES, NAMESPACES, Resource
from chaosd.calls import Forbidden
from chaosd.config.model import CONTROL_PLANE, ETCD
from chaosd.k8s.endpoints import EndpointSlice
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.api_reads import MAX_SERVERS, ApiReads, ServerReads
from chaosd.ledger.ledger import Victim
from chaosd.victims.control_plane.instances import (
    API_SERVER,
    ControlPlane,
    Instance,
    read_control_plane,
)
from chaosd.victims.etcd.health import MEMBER, ClusterHealth, Member
from chaosd.victims.etcd.placement import host_of, port_of

_LOOPBACK = frozenset({"127.0.0.1", "::1", "localhost"})


def plan_reads(
    reads: ClusterClient, etcd: Mapping[str, ClusterHealth], workload: WorkloadKey, victim: Victim
) -> ApiReads | None:
    """List the servers to read during a kill; None if the API doesn't judge it.

    ``etcd`` has the declared clusters by name. Raises CallFailed.
    """
    health = etcd.get(workload.name) if workload == WorkloadKey("", ETCD, workload.name) else None
    if health is None and workload != WorkloadKey("", CONTROL_PLANE, API_SERVER):
        return None
    plane = read_control_plane(reads)
    resource = choose_resource(plane, health) if health else LEASES
    if resource is None:
        return None
    role = health and _role_of(health, victim, plane)
    planned = replace(find_servers(reads, plane), role=role, reads_namespace=resource is NAMESPACES)
    if planned.why or victim.kind == MEMBER:  # a leader that steps down keeps running
        return planned
    return _excuse_node(planned, plane, victim.node)


def find_servers(reads: ClusterClient, plane: ControlPlane) -> ApiReads:
    """List the API servers with their nodes, or say why they are unknown. Raises CallFailed."""
    try:
        addresses = sorted(set(_list_addresses(reads.slices("default", "kubernetes"))))
    except Forbidden:
        return ApiReads(why="chaosd may not list endpointslices in namespace default")
    if not 0 < len(addresses) <= MAX_SERVERS:
        count = f"more than {MAX_SERVERS}" if addresses else "no"
        return ApiReads(why=f"the Service default/kubernetes has {count} ready endpoints")
    nodes = {host: server.node.name for server in plane.of(API_SERVER) for host in _hosts(server)}
    return ApiReads(
        tuple(ServerReads(address, nodes.get(host_of(f"//{address}"))) for address in addresses)
    )


def _list_addresses(slices: Iterable[EndpointSlice]) -> Iterator[str]:
    for part in slices:
        port = part.port_named("https")
        for address in part.ready_addresses if port else ():
            with suppress(ValueError):
                ip = ip_address(address)
                yield f"[{ip}]:{port}" if ip.version == 6 else f"{ip}:{port}"


def _excuse_node(planned: ApiReads, plane: ControlPlane, node: str) -> ApiReads:
    """Mark the server on the victim's node, which is expected to stall."""
    nodes = {server.node for server in planned.servers}
    has_server = any(server.node.name == node for server in plane.of(API_SERVER))
    if has_server and node not in nodes and None in nodes:
        why = f"chaosd can't tell which endpoint of the Service default/kubernetes is on {node}"
        return replace(planned, servers=(), why=why)
    servers = tuple(replace(server, is_excused=server.node == node) for server in planned.servers)
    return replace(planned, servers=servers)


def choose_resource(plane: ControlPlane, health: ClusterHealth) -> Resource | None:
    """Choose a resource that chaosd may read, and that every API server stores in this etcd.

    None if there is none. The API then doesn't judge the kills of this etcd.
    """
    servers = plane.of(API_SERVER)
    for resource in (LEASES, NAMESPACES):
        if servers and all(_is_stored_in(health, server, resource) for server in servers):
            return resource
    return None


def _is_stored_in(health: ClusterHealth, server: Instance, resource: Resource) -> bool:
    """Whether an API server names a member of this cluster as the storage of a resource."""
    # Each is GROUP/RESOURCE#URL;URL. The resource may be *, and the last one of a name counts.
    entries = (entry.partition("#") for entry in _read_flag(server, "etcd-servers-overrides"))
    overrides = {name: urls.split(";") for name, _, urls in entries}
    urls = (
        overrides.get(f"{resource.group}/{resource.plural}")
        or overrides.get(f"{resource.group}/*")
        or _read_flag(server, "etcd-servers")
    )
    return any(_leads_to(url, server, member) for url in urls for member in health.members)


def _leads_to(url: str, server: Instance, member: Member) -> bool:
    """Whether an API server reaches this member at ``url``."""
    host = host_of(url)
    local = _hosts(server)
    hosts = local if host in _LOOPBACK | local else {host}
    return port_of(url) in _member_ports(member) and not hosts.isdisjoint(_member_hosts(member))


def _member_ports(member: Member) -> set[int | None]:
    """Return a member's client ports. On Talos and RKE2, the declared one serves only HTTP.

    A member may also advertise a proxy, whose port says nothing about the member's own machine.
    """
    own_urls = (url for url in member.client_urls if host_of(url) in _member_hosts(member))
    return {port_of(url) for url in (member.endpoint, *own_urls)}


def _role_of(health: ClusterHealth, victim: Victim, plane: ControlPlane) -> str:
    """Return the victim's role, or only "member" if no member is known to be the victim."""
    addresses = node.addresses if (node := plane.nodes.get(victim.node)) else ()
    for member in health.members:
        is_on_node = member.node == victim.node or not _member_hosts(member).isdisjoint(addresses)
        is_process = not member.pod and victim.kind != MEMBER and is_on_node
        if member.id == victim.uid or member.pod == victim.path or is_process:
            return member.role
    return "member"


def _member_hosts(member: Member) -> set[str]:
    return {host_of(url) for url in (member.endpoint, *member.peer_urls)} - _LOOPBACK - {""}


def _hosts(server: Instance) -> set[str]:
    """Return the names and addresses of an API server's machine."""
    return {server.node.name, *server.node.addresses, *_read_flag(server, "advertise-address")}


def _read_flag(server: Instance, name: str) -> list[str]:
    """Return the values of an API server's flag, which may be part of a shell command."""
    containers = (each for each in server.pod.containers if each.name == server.container)
    command = " ".join(word for container in containers for word in container.command_line)
    lists = re.findall(rf"--{name}[= ]['\"]?([^\s'\"]+)", command)
    return [value for values in lists for value in values.split(",")]
