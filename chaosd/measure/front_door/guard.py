"""What may be called. Pure, and each refusal raises NotChecked.

Controllers copy what tenants write into a status, so no address is trusted for being there.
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
"""Those that aren't link-local: of AWS, Google, Alibaba and Azure."""
_MAX_QUOTED = 253


class Offer(Struct, frozen=True):
    """What objects say about a way in. Without a ``host``, requests name the address."""

    route: str
    class_name: str
    addresses: tuple[str, ...]
    ports: tuple[Port, ...]
    host: str | None = None


def admit(offer: Offer, path: str, listed: FrontDoor) -> Door:
    """Make a door of an offer, if the platform team has listed all that it names."""
    if offer.class_name not in listed.classes:
        raise _unlisted(offer, "classes", offer.class_name)
    if offer.host is not None and not _is_listed_name(offer.host, listed.hosts):
        raise _unlisted(offer, "hosts", offer.host)
    if not offer.addresses:
        raise NotChecked(f"{offer.route} has no address yet")
    address = next((each for each in offer.addresses if _is_listed(each, listed.addresses)), None)
    if address is None:
        raise _unlisted(offer, "addresses", offer.addresses[0])
    ports = tuple(port for port in offer.ports if port.number in listed.ports)
    if not ports:
        raise _unlisted(offer, "ports", str(offer.ports[0].number))
    return Door(offer.route, address, ports, offer.host or address, plain_path(path))


def plain_path(path: str | None) -> str:
    """The owner's path, if every proxy reads it in the same way."""
    if path is None:
        raise NotChecked(f"it has no {CHECK_PATH}", DoorCause.NO_PATH)
    if not (is_path(path) and _PLAIN_PATH.fullmatch(path)):
        raise NotChecked(f"the path in {CHECK_PATH} has dots or symbols that a proxy may interpret")
    return path


def _unlisted(offer: Offer, key: str, value: str) -> NotChecked:
    quoted = one_line(clipped(value, _MAX_QUOTED))
    return NotChecked(f"frontDoor.{key} lacks {quoted}, for {offer.route}", DoorCause.NOT_LISTED)


def covers(pattern: str, host: str) -> bool:
    """Whether a name, or a wildcard such as ``*.example.com``, stands for a host."""
    return host.endswith(pattern[1:]) if pattern.startswith("*.") else host == pattern


def _is_listed_name(name: str, entries: Iterable[str]) -> bool:
    return is_host_name(name) and any(covers(entry, name) for entry in entries)


def _is_listed(address: str, entries: Iterable[str]) -> bool:
    if ip := _parse_ip(address):
        return any(ip in ip_network(entry) for entry in entries if not is_name_pattern(entry))
    return _is_listed_name(address, entries)


def _parse_ip(text: str) -> IPv4Address | IPv6Address | None:
    try:
        return None if "%" in text else ip_address(text)
    except ValueError:
        return None


def may_connect(address: str, pod_ip: str) -> bool:
    """Whether a resolved address can be a load balancer. No list overrules this.

    Loopback can be one only in the sandbox, where the pods are there too.
    """
    ip = _parse_ip(address)
    if ip is None or (isinstance(ip, IPv6Address) and ip.ipv4_mapped):
        return False
    if ip.is_loopback:
        pod = _parse_ip(pod_ip)
        return pod is not None and pod.is_loopback
    is_special = ip.is_link_local or ip.is_multicast or ip.is_unspecified or ip.is_reserved
    return not is_special and str(ip) not in _CLOUD_METADATA
