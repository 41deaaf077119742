"""Decides which addresses chaosd may call when it tests the load balancer in front of a workload.

The address comes from the status of an Ingress, a Gateway or a Service. Controllers copy what
tenants write into a status, so a tenant could otherwise aim chaosd's requests at any machine. There
are two barriers, and neither does I/O:

1. :func:`admit_offer`, when a route is chosen: the platform team must have listed its class, host,
   address and port under ``frontDoor`` in the configuration. A refusal raises NotChecked, whose
   reason is reported in place of a result.
2. :func:`may_connect`, after a name is resolved: some IPs are never called, whatever is listed.
"""

import re
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network

from msgspec import Struct

from chaosd.config.front_door import FrontDoor, is_host_name, is_name_pattern
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.k8s.owner_values import is_path
from chaosd.ledger.shown import DoorCause
from chaosd.measure.front_door.door import Door, NotChecked, Port
from chaosd.text import clipped, one_line

_PLAIN_PATH = re.compile(r"(/(?!\.+(/|\?|$))[\w.~-]+)*/?(\?[\w.~=&-]*)?", re.ASCII)
"""Proxies resolve "..", "//", "%2e" and ";" in different ways, and may then choose another rule."""
_CLOUD_METADATA = ("fd00:ec2::254", "fd20:ce::254", "100.100.100.200", "168.63.129.16")
"""The metadata services that aren't link-local: of AWS, Google, Alibaba and Azure."""
_MAX_QUOTED = 253


class Offer(Struct, frozen=True):
    """How a route's objects say that it can be reached. Nothing in it is trusted yet."""

    route: str
    """Its name in results, such as "Ingress web"."""
    class_name: str
    """Its IngressClass, GatewayClass or ``loadBalancerClass``."""
    addresses: tuple[str, ...]
    ports: tuple[Port, ...]
    host: str | None = None
    """None for a Service's balancer, whose requests name the address instead."""


def admit_offer(offer: Offer, path: str, listed: FrontDoor) -> Door:
    """Return where to send requests for ``path``, if the configuration has ``listed`` the offer.

    Of several addresses and ports, only listed ones are used. Raises NotChecked.
    """
    if offer.class_name not in listed.classes:
        raise _unlisted(offer, "classes", offer.class_name)
    if offer.host is not None and not _is_listed_name(offer.host, listed.hosts):
        raise _unlisted(offer, "hosts", offer.host)
    if not offer.addresses:
        raise NotChecked(f"{offer.route} has no address yet")
    allowed = (each for each in offer.addresses if _is_listed_address(each, listed.addresses))
    address = next(allowed, None)
    if address is None:
        raise _unlisted(offer, "addresses", offer.addresses[0])
    ports = tuple(port for port in offer.ports if port.number in listed.ports)
    if not ports:
        raise _unlisted(offer, "ports", str(offer.ports[0].number))
    return Door(offer.route, address, ports, offer.host or address, require_plain_path(path))


def require_plain_path(path: str | None) -> str:
    """Return the path that the owner named, if all proxies read it alike. Raises NotChecked."""
    if path is None:
        raise NotChecked(f"it has no {CHECK_PATH}", DoorCause.NO_PATH)
    if not (is_path(path) and _PLAIN_PATH.fullmatch(path)):
        raise NotChecked(f"the path in {CHECK_PATH} has dots or symbols that a proxy may interpret")
    return path


def _unlisted(offer: Offer, key: str, value: str) -> NotChecked:
    """Build the refusal for a ``value`` that the list ``frontDoor.<key>`` lacks."""
    # A tenant wrote the value, and it ends up in results.
    quoted = one_line(clipped(value, _MAX_QUOTED))
    return NotChecked(f"frontDoor.{key} lacks {quoted}, for {offer.route}", DoorCause.NOT_LISTED)


def covers(pattern: str, host: str) -> bool:
    """Whether a name, or a wildcard such as ``*.example.com``, stands for a host."""
    return host.endswith(pattern[1:]) if pattern.startswith("*.") else host == pattern


def _is_listed_name(name: str, entries: Iterable[str]) -> bool:
    return is_host_name(name) and any(covers(entry, name) for entry in entries)


def _is_listed_address(address: str, entries: Iterable[str]) -> bool:
    """Whether an IP is in a listed network, or a DNS name is covered by a listed name."""
    if ip := _parse_ip(address):
        return any(ip in ip_network(entry) for entry in entries if not is_name_pattern(entry))
    return _is_listed_name(address, entries)


def _parse_ip(text: str) -> IPv4Address | IPv6Address | None:
    """Parse an IP address; None for any other text, and for IPv6 with a zone such as ``%eth0``."""
    try:
        return None if "%" in text else ip_address(text)
    except ValueError:
        return None


def may_connect(address: str, pod_ip: str) -> bool:
    """Whether a resolved IP ``address`` can be a load balancer's. No list overrules this.

    ``pod_ip`` is the IP of any pod of the workload.
    """
    ip = _parse_ip(address)
    # An IPv4 address that is written as IPv6 could slip past the tests below.
    if ip is None or (isinstance(ip, IPv6Address) and ip.ipv4_mapped):
        return False
    # Loopback can be a balancer only in the sandbox, where the pods are there too.
    if ip.is_loopback:
        pod = _parse_ip(pod_ip)
        return pod is not None and pod.is_loopback
    is_special = ip.is_link_local or ip.is_multicast or ip.is_unspecified or ip.is_reserved
    return not is_special and str(ip) not in _CLOUD_METADATA
