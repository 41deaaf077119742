"""Where a credential may go without TLS."""

from ipaddress import IPv6Address, ip_address, ip_network

REFUSAL = (
    "chaosd sends credentials over http only to private addresses: give a Service's name that"
    " ends in .svc, or use https"
)
_SERVICE_DOMAINS = (".svc", ".svc.cluster.local")
"""A cluster may give its Services any addresses, but nobody outside it has such a name."""
_GKE_SERVICES = ip_network("34.118.224.0/20")
"""GKE's default range for Services is public by its number, but exists only within a cluster."""


def is_private(host: str, address: str) -> bool:
    """Whether a request for ``host``, sent to the IP ``address``, stays off the internet."""
    if host.rstrip(".").endswith(_SERVICE_DOMAINS):
        return True
    try:
        ip = ip_address(address)
    except ValueError:
        return False
    if isinstance(ip, IPv6Address):
        ip = ip.ipv4_mapped or ip
    return not ip.is_global or ip in _GKE_SERVICES
