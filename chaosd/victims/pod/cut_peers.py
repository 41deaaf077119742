"""Find the addresses and ports at which a pod reaches a dependency."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from itertools import islice

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.k8s.owner_values import ServicePort
from chaosd.k8s.pods import Pod
from chaosd.reasons import Code, Reason
from chaosd.victims.dependencies import Addresses, Dependency

MAX_PEERS = 100
"""Addresses of one dependency. The helper has the same limit."""
_MAX_SLICES = 9
"""Fewer than a page. A tenant writes them, and reading them delays everybody's attempt."""


class _UnusableError(Exception):
    """Completes the sentence "Service x ..."."""


def read_peers(reads: ClusterClient, pod: Pod, dependency: Dependency) -> tuple[str, ...] | Reason:
    """Return the peers as the helper reads them, or why they can't be cut. Raises CallFailed."""
    if isinstance(dependency, Addresses):
        return (dependency.peer,)
    namespace = dependency.namespace or pod.namespace
    try:
        return _read_service(reads, pod, namespace, dependency)
    except _UnusableError as error:
        problem = str(error)
    except Forbidden:  # a tenant can name any namespace, which must not end the attempt
        problem = "can't be read: permission denied. Write its addresses instead"
    return Reason(Code.CANNOT_CUT, f"Service {namespace}/{dependency.service} {problem}")


def _read_service(
    reads: ClusterClient, pod: Pod, namespace: str, named: ServicePort
) -> tuple[str, ...]:
    """Both its cluster IPs and its endpoints: some networks translate before a packet is made."""
    service = reads.service(namespace, named.service)
    if service is None:
        raise _UnusableError("doesn't exist")
    if service.spec.type == "ExternalName":
        raise _UnusableError("is only a host name: write CIDR:PORT or *:PORT instead")
    ports = (port for port in service.spec.ports or () if port.protocol == "TCP")
    port = next((port for port in ports if named.port in (port.name, str(port.port))), None)
    if port is None:
        raise _UnusableError(f"has no TCP port {named.port}")
    virtual = {(address, port.port) for address in valid_addresses(service.spec.addresses)}
    peers = set(virtual)
    room = MAX_PEERS - len(virtual)
    for count, part in enumerate(reads.slices(namespace, named.service), 1):
        addresses = list(islice(part.addresses, room + 1))
        room -= len(addresses)
        if room < 0 or count > _MAX_SLICES:
            limits = f"{MAX_PEERS} addresses or {_MAX_SLICES} EndpointSlices"
            raise _UnusableError(f"has over {limits}: write CIDR:PORT or *:PORT")
        if number := part.port_named(port.name):
            peers |= {(address, number) for address in valid_addresses(addresses)}
    if (service.namespace == pod.namespace and service.selects(pod)) or any(
        address in pod.ips for address, _ in peers
    ):
        raise _UnusableError("leads to this pod itself")
    if peers == virtual:
        raise _UnusableError("has no endpoints")
    return tuple(f"{address}:{number}" for address, number in sorted(peers))


def valid_addresses(texts: Iterable[str]) -> Iterator[str]:
    """Those that are IP addresses. A slice can also have host names, and a Service "None"."""
    for text in texts:
        with suppress(ValueError):
            yield str(ip_address(text.partition("%")[0]))
