"""The nftables rules of a cut. Only parsed addresses and numbers become a part of them."""

from collections.abc import Collection, Iterator, Sequence
from ipaddress import IPv4Network, IPv6Network, ip_network
from typing import NamedTuple

MAX_PEERS = 100
COUNTER = "dropped"
_DNS_PORT = 53
_PRIORITY = -400
"""Before connection tracking, and before any address is translated inside the pod."""


class Peer(NamedTuple):
    """A TCP port of the addresses in ``network``, or of all addresses if that is None."""

    network: IPv4Network | IPv6Network | None
    port: int
    is_dns: bool = False


def peers(text: str) -> list[Peer]:
    """Parse a list such as ``dns,10.0.0.0/8:5432,fd00::1/128:443,*:6379``; raises ValueError."""
    entries = text.split(",")
    if len(entries) > MAX_PEERS or "%" in text:  # an IPv6 zone can be any text
        raise ValueError(text)
    return [_parse_peer(entry) for entry in entries]


def _parse_peer(text: str) -> Peer:
    if text == "dns":
        return Peer(None, _DNS_PORT, is_dns=True)
    address, _, port = text.rpartition(":")
    if not 0 < int(port) < 1 << 16:
        raise ValueError(text)
    return Peer(None if address == "*" else ip_network(address), int(port))


def build_rules(name: str, cut: Sequence[Peer], own_ports: Collection[int], seconds: int) -> str:
    """Return one line of commands, which the kernel applies completely or not at all.

    The table is gone when the process that made it is (``flags owner``). A packet is dropped only
    while its protocol is in the set ``active``, whose elements time out after ``seconds``.
    ``own_ports`` are those on which the pod listens: a caller may have any port as its own.
    """
    table = f"inet {name}"
    commands = [
        f"create table {table} {{ flags owner; }}",
        f"add counter {table} {COUNTER}",
        f"add set {table} active {{ type inet_proto; flags timeout; }}",
        f"add element {table} active {{ 6 timeout {seconds:d}s, 17 timeout {seconds:d}s }}",
    ]
    ports = ", ".join(f"{port:d}" for port in sorted(own_ports))
    for hook, device, near, far in (("input", "iif", "d", "s"), ("output", "oif", "s", "d")):
        rules = [f"{device} lo accept"]
        rules += [f"tcp {near}port {{ {ports} }} accept"] if ports else []
        rules += [
            f"{match} meta l4proto @active counter name {COUNTER} drop"
            for peer in cut
            for match in _matches(peer, far, is_incoming=hook == "input")
        ]
        chain = f"{table} {hook}"
        commands.append(f"add chain {chain} {{ type filter hook {hook} priority {_PRIORITY}; }}")
        commands += [f"add rule {chain} {rule}" for rule in rules]
    return "; ".join(commands)


def _matches(peer: Peer, far: str, *, is_incoming: bool) -> Iterator[str]:
    """TCP is dropped both ways, or an open watch would go on, and writes would still arrive."""
    address = ""
    if peer.network is not None:
        address = f"{'ip' if peer.network.version == 4 else 'ip6'} {far}addr {peer.network} "
    yield f"{address}tcp {far}port {peer.port:d}"
    # Only the replies: a query that is dropped on its way out fails at once, and hides the hang.
    if peer.is_dns and is_incoming:
        yield f"udp sport {_DNS_PORT} udp dport != {_DNS_PORT}"
