"""Decides whether a kill is judged by test reads of the Kubernetes API, and lists the servers.

:func:`plan_reads` is called before a kill, and its plan is stored with the kill. chaosd then reads
from each listed API server, and a long stall fails the kill. Two kinds of kill get such a plan:

- that of an API server
- that of a member of an etcd in which every API server stores Leases or Namespaces, which are what
  chaosd may read. Any other etcd may be an application's, and says nothing about the API.

To tell which etcd that is, the flags ``--etcd-servers`` and ``--etcd-servers-overrides`` of each
API server's static pod are compared with the members' addresses in chaosd's configuration, and with
the client ports in etcd's member list.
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
    is_etcd = workload == WorkloadKey("", ETCD, workload.name)
    health = etcd.get(workload.name) if is_etcd else None
    if health is None and workload != WorkloadKey("", CONTROL_PLANE, API_SERVER):
        return None
    plane = read_control_plane(reads)
    resource = choose_resource(plane, health) if health else LEASES
    if resource is None:
        return None
    role = _role_of(health, victim, plane) if health else None
    planned = replace(find_servers(reads, plane), role=role, reads_namespace=resource is NAMESPACES)
    # A victim of the kind MEMBER is a leader that only steps down. It keeps running, so the server
    # on its node has no excuse.
    if planned.why or victim.kind == MEMBER:
        return planned
    return _excuse_node(planned, plane, victim.node)


def find_servers(reads: ClusterClient, plane: ControlPlane) -> ApiReads:
    """List the API servers with their nodes, or say why they are unknown. Raises CallFailed.

    They are the endpoints of the Service ``default/kubernetes``.
    """
    try:
        addresses = sorted(set(_list_addresses(reads.slices("default", "kubernetes"))))
    except Forbidden:
        return ApiReads(why="chaosd may not list endpointslices in namespace default")
    if not 0 < len(addresses) <= MAX_SERVERS:
        count = f"more than {MAX_SERVERS}" if addresses else "no"
        return ApiReads(why=f"the Service default/kubernetes has {count} ready endpoints")
    nodes = {host: each.node.name for each in plane.of(API_SERVER) for host in _server_hosts(each)}
    servers = (ServerReads(address, nodes.get(host_of(f"//{address}"))) for address in addresses)
    return ApiReads(tuple(servers))


def _list_addresses(slices: Iterable[EndpointSlice]) -> Iterator[str]:
    """Yield ``IP:PORT`` of each ready HTTPS endpoint. An address that is no IP is skipped."""
    for endpoints in slices:
        port = endpoints.port_named("https")
        for address in endpoints.ready_addresses if port else ():
            with suppress(ValueError):
                ip = ip_address(address)
                yield f"[{ip}]:{port}" if ip.version == 6 else f"{ip}:{port}"


def _excuse_node(planned: ApiReads, plane: ControlPlane, node: str) -> ApiReads:
    """Mark the server on the victim's ``node``. It is expected to stall, which fails nothing."""
    nodes = {server.node for server in planned.servers}
    has_server = any(server.node.name == node for server in plane.of(API_SERVER))
    # That server may be one of the endpoints whose node is unknown, and would be blamed.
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
    # The most specific setting wins.
    urls = (
        overrides.get(f"{resource.group}/{resource.plural}")
        or overrides.get(f"{resource.group}/*")
        or _read_flag(server, "etcd-servers")
    )
    return any(_leads_to(url, server, member) for url in urls for member in health.members)


def _leads_to(url: str, server: Instance, member: Member) -> bool:
    """Whether an API server reaches this member at ``url``."""
    host = host_of(url)
    local = _server_hosts(server)
    # Loopback, or any name of the server's own machine, stands for all names of that machine.
    hosts = local if host in _LOOPBACK | local else {host}
    return port_of(url) in _member_ports(member) and not hosts.isdisjoint(_member_hosts(member))


def _member_ports(member: Member) -> set[int | None]:
    """Return a member's client ports. On Talos and RKE2, the declared one serves only HTTP.

    A member may also advertise a proxy, whose port says nothing about the member's own machine.
    """
    own_urls = (url for url in member.client_urls if host_of(url) in _member_hosts(member))
    return {port_of(url) for url in (member.endpoint, *own_urls)}


def _role_of(health: ClusterHealth, victim: Victim, plane: ControlPlane) -> str:
    """Return the victim's role in etcd, such as leader; "member" if no member is the victim."""
    node = plane.nodes.get(victim.node)
    addresses = node.addresses if node else ()
    for member in health.members:
        is_on_node = member.node == victim.node or not _member_hosts(member).isdisjoint(addresses)
        # The victim names a member by its ID or by its pod. One that runs without a pod is known
        # only by its machine.
        is_process = not member.pod and victim.kind != MEMBER and is_on_node
        if member.id == victim.uid or member.pod == victim.path or is_process:
            return member.role
    return "member"


def _member_hosts(member: Member) -> set[str]:
    """Return the names and addresses of an etcd member's machine."""
    return {host_of(url) for url in (member.endpoint, *member.peer_urls)} - _LOOPBACK - {""}


def _server_hosts(server: Instance) -> set[str]:
    """Return the names and addresses of an API server's machine."""
    return {server.node.name, *server.node.addresses, *_read_flag(server, "advertise-address")}


def _read_flag(server: Instance, name: str) -> list[str]:
    """Return the values of an API server's flag, which may be part of a shell command."""
    containers = (each for each in server.pod.containers if each.name == server.container)
    command = " ".join(word for container in containers for word in container.command_line)
    lists = re.findall(rf"--{name}[= ]['\"]?([^\s'\"]+)", command)
    return [value for values in lists for value in values.split(",")]
