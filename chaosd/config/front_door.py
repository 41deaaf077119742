"""The keys that say which load balancers chaosd may call."""

import re
from dataclasses import dataclass
from ipaddress import ip_network
from typing import Annotated, override

from chaosd.config import types
from chaosd.config.types import Keys, Mistakes, OrBare

NO_CLASS = "default"
"""Stands for the class of an object that names none."""
_LABEL = "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
# A resolver takes a name that ends in a number, such as 0x7f.1, for an address.
_HOST_NAME = re.compile(rf"({_LABEL}\.)*(?=[a-z]){_LABEL}")
_MAX_NAME_LENGTH = 253
# <none> is no alias: kubectl also prints it for an Ingress whose class is in an annotation.
_CLASS_ADVICE = f"one such as nginx, or {NO_CLASS} for an Ingress or a Service without a class"


def is_host_name(text: str) -> bool:
    """Whether the text is a DNS name in lower case, without a wildcard."""
    return len(text) <= _MAX_NAME_LENGTH and _HOST_NAME.fullmatch(text) is not None


def is_name_pattern(entry: str) -> bool:
    """Whether an entry is a DNS name, with or without ``*.`` before it."""
    return is_host_name(entry.removeprefix("*."))


def _parse_name(written: str) -> str:
    name = written.lower().removesuffix(".")
    if not is_name_pattern(name):
        raise ValueError("write a name such as shop.example.com or *.example.com, without a port")
    return name


def _parse_address(written: str) -> str:
    if not re.fullmatch(r"([0-9.]+|[0-9a-fA-F]*:[0-9a-fA-F:.]+)(/[0-9]+)?", written):
        return _parse_name(written)
    network = ip_network(written)
    if network.prefixlen == 0:
        raise ValueError("that would let tenants choose any address: list those of your balancers")
    return str(network)


_Class = Annotated[
    str, types.text("class name", "nginx", "^[A-Za-z0-9][-A-Za-z0-9_./]*$", write=_CLASS_ADVICE)
]
_Host = Annotated[str, types.text("host name", "*.example.com", read=_parse_name)]
_Address = Annotated[str, types.text("IP range or DNS name", "203.0.113.0/28", read=_parse_address)]


@dataclass(frozen=True, slots=True)
class FrontDoor(Keys):
    """The [load balancers](clear-result.md#behind-a-load-balancer) through which evictions are also
    checked. chaosd calls one only if its class, address, host and port are all listed."""

    classes: Annotated[tuple[_Class, ...], OrBare()]
    """Names of IngressClasses and GatewayClasses, and values of `loadBalancerClass`. `default`
    stands for an Ingress or a Service that names no class."""
    addresses: Annotated[tuple[_Address, ...], OrBare()]
    """The addresses in the status of Ingresses, Gateways and Services: IP addresses, ranges such as
    `203.0.113.0/28`, and DNS names. `*.` before a name allows all names below it."""
    hosts: Annotated[tuple[_Host, ...], OrBare()] = ()
    """The hosts of Ingresses and HTTPRoutes, such as `shop.example.com` or `*.example.com`. A
    LoadBalancer Service needs none."""
    ports: Annotated[tuple[types.Port, ...], OrBare(has_numbers=True)] = (80, 443)
    """The ports that may be called."""

    @override
    def mistakes(self) -> Mistakes:
        for key in ("classes", "addresses", "ports"):
            if not getattr(self, key):
                yield (key,), "nothing could be checked: list at least one, or remove frontDoor"
