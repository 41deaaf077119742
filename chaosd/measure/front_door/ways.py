"""The way in that a rule or a Service offers, and the routes that compete with it. Pure.

Where objects leave it unclear, NotChecked is raised.
"""

from collections.abc import Callable, Collection, Iterable

from msgspec import Struct
from msgspec.structs import replace

from chaosd.config.front_door import NO_CLASS, is_host_name
from chaosd.ledger.shown import DoorCause
from chaosd.measure.front_door import alb
from chaosd.measure.front_door.door import HTTP, HTTPS, NotChecked, Port
from chaosd.measure.front_door.guard import Offer, covers
from chaosd.measure.front_door.objects import (
    BalancedService,
    Gateway,
    HttpRoute,
    Ingress,
    Listener,
    ParentRef,
)
from chaosd.measure.front_door.rules import (
    Backend,
    Match,
    Rule,
    addresses_of,
    class_of,
    is_gateway,
    parents_of,
    rules_of,
)


class Way(Struct, frozen=True):
    """An ``offer``, and the ``rule`` behind it. ``parent`` has an HTTPRoute's listener and port.

    ``has_own_listener``: that listener names the host, and so do all routes that name none.
    """

    offer: Offer
    rule: Rule | None = None
    parent: ParentRef | None = None
    has_own_listener: bool = False


def way_of_service(service: BalancedService, port: Port) -> Way:
    """The way through the balancer of a Service of the type LoadBalancer."""
    route = f"the balancer of Service {service.name}"
    entries = service.status.load_balancer.ingress or ()
    if service.status.load_balancer.is_bypassed:
        raise NotChecked(f"requests from a pod bypass {route}", DoorCause.BYPASSED)
    if any("stickiness.enabled=true" in value for value in service.annotations.values()):
        raise NotChecked(f"{route} sends each caller to one pod")
    addresses = tuple(entry.ip or entry.hostname.lower() for entry in entries)
    # A balancer often ends TLS at that port, before pods that speak plain HTTP.
    ports = tuple(dict.fromkeys((HTTPS, port))) if port.number == HTTPS.number else (port,)
    return Way(Offer(route, service.spec.load_balancer_class or NO_CLASS, addresses, ports))


def way_of_rule(
    rule: Rule, hosts: Collection[str], read_gateway: Callable[[ParentRef], Gateway | None]
) -> Way:
    """Of the rule's hosts, one that ``hosts`` covers is preferred."""
    if rule.doubt:
        raise _unclear(rule, rule.doubt)
    if rule.match is Match.UNCLEAR:
        raise _unclear(rule, "has a path whose type is neither Exact nor Prefix")
    if isinstance(rule.source, Ingress):
        return _way_of_ingress(rule, rule.source, _choose_host(rule, rule.hosts, hosts))
    parents = _accepting_parents(rule.source)
    gateway = read_gateway(parents[0]) if parents else None
    if gateway is None:
        if any(parent.kind.endswith("ListenerSet") for parent in parents_of(rule.source)):
            raise _unclear(rule, "is attached to a ListenerSet, which chaosd doesn't follow")
        raise _unclear(rule, "is not accepted by a Gateway")
    inherited = (
        listener.hostname
        for listener in gateway.spec.listeners or ()
        if parents[0].section_name in ("", listener.name)
    )
    host = _choose_host(rule, rule.hosts or inherited, hosts)
    return _way_of_gateway(rule, host, gateway, parents)


def _choose_host(rule: Rule, names: Iterable[str], listed: Collection[str]) -> str:
    plain = [*filter(is_host_name, names)]
    if not plain:
        raise _unclear(rule, "names no host, or only a wildcard")
    return max(plain, key=lambda name: any(covers(pattern, name) for pattern in listed))


def _unclear(rule: Rule, problem: str) -> NotChecked:
    return NotChecked(f"{rule.route} {problem}", DoorCause.UNCLEAR_ROUTE)


def _way_of_ingress(rule: Rule, ingress: Ingress, host: str) -> Way:
    has_tls = any(covers(name, host) for tls in ingress.spec.tls or () for name in tls.hosts or ())
    # Clouds take their certificates from annotations, and then close or redirect port 80.
    ports = (HTTPS,) if has_tls else (HTTP, HTTPS)
    return Way(Offer(rule.route, class_of(ingress), addresses_of(ingress), ports, host), rule)


def _accepting_parents(route: HttpRoute) -> list[ParentRef]:
    accepting = set()
    for status in route.status.parents or ():
        met = {
            condition.type
            for condition in status.conditions or ()
            if condition.status == "True"
            if condition.observed_generation in (None, route.generation)
        }
        if {"Accepted", "ResolvedRefs"} <= met:
            ref = status.parent_ref
            accepting.add(replace(ref, namespace=ref.namespace or route.namespace))
    return [parent for parent in parents_of(route) if is_gateway(parent) and parent in accepting]


def _way_of_gateway(rule: Rule, host: str, gateway: Gateway, parents: list[ParentRef]) -> Way:
    def as_parent(listener: Listener) -> ParentRef:
        return replace(parents[0], section_name=listener.name, port=listener.port)

    for listener in _listeners_for(gateway, host):
        if any(_attaches(parent, as_parent(listener)) for parent in parents):
            addresses = tuple(each.value.lower() for each in gateway.status.addresses or ())
            port = Port(listener.port, tls=listener.protocol == "HTTPS")
            offer = Offer(rule.route, gateway.spec.gateway_class_name, addresses, (port,), host)
            return Way(offer, rule, as_parent(listener), listener.hostname == host)
    raise _unclear(rule, f"has no listener for {host} in its Gateway")


def _listeners_for(gateway: Gateway, host: str) -> list[Listener]:
    """At each port, the listener with the closest name gets the host. HTTPS comes first."""
    listeners = [
        listener
        for listener in gateway.spec.listeners or ()
        if listener.protocol in ("HTTP", "HTTPS") and covers(listener.hostname or host, host)
    ]
    listeners.sort(key=lambda listener: (listener.hostname == host, len(listener.hostname)))
    by_port = {listener.port: listener for listener in listeners}
    return sorted(by_port.values(), key=lambda listener: listener.protocol != "HTTPS")


def _is_same_gateway(parent: ParentRef, other: ParentRef) -> bool:
    return is_gateway(parent) and (parent.namespace, parent.name) == (other.namespace, other.name)


def _attaches(parent: ParentRef, listener: ParentRef) -> bool:
    fits = parent.section_name in ("", listener.section_name) and parent.port in (0, listener.port)
    return fits and _is_same_gateway(parent, listener)


def shares_balancer(way: Way, source: Ingress | HttpRoute) -> bool:
    """Whether a route is known to be served by the same balancer as the way."""
    if isinstance(source, HttpRoute):
        listener = way.parent
        return listener is not None and any(_attaches(p, listener) for p in parents_of(source))
    has_class = way.parent is None and class_of(source) == way.offer.class_name
    return has_class and _shares_address(way, source)


def _shares_address(way: Way, source: Ingress | HttpRoute) -> bool:
    addresses = addresses_of(source) if isinstance(source, Ingress) else ()
    return not set(addresses).isdisjoint(way.offer.addresses)


def _may_serve(source: Ingress | HttpRoute, host: str) -> bool:
    """Most routes of a cluster are ruled out here, before their paths are read."""
    if isinstance(source, Ingress):
        is_for_host = (covers(rule.host or host, host) for rule in source.spec.rules or ())
        adds_hosts = (key.startswith(alb.CONDITIONS) for key in source.annotations)
        return source.spec.default_backend is not None or any(is_for_host) or any(adds_hosts)
    rejections = sum(
        (condition.type, condition.status) == ("Accepted", "False")
        for status in source.status.parents or ()
        for condition in status.conditions or ()
        if condition.observed_generation in (None, source.generation)
    )
    return rejections < max(len(source.spec.parent_refs or ()), len(source.status.parents or ()))


def has_other_balancer(way: Way, source: Ingress | HttpRoute) -> bool:
    """Whether requests can also reach a route through something else than the way's balancer."""
    if isinstance(source, HttpRoute) and way.parent:
        return not all(_is_same_gateway(parent, way.parent) for parent in parents_of(source))
    return not shares_balancer(way, source)


def find_rival(
    way: Way, path: str, ours: Collection[Backend], source: Ingress | HttpRoute
) -> Rule | None:
    """A rule of ``source`` that may send the way's request to another backend than ``ours``."""
    own, host = way.rule, way.offer.host
    is_shared = shares_balancer(way, source)
    is_at_other_listener = not is_shared and not has_other_balancer(way, source)
    if own is None or host is None or is_at_other_listener or not _may_serve(source, host):
        return None
    has_same_address = _shares_address(way, source)
    for rule in rules_of(source):
        is_ours = rule.doubt is None and any(backend in ours for backend in rule.backends)
        if is_ours or not rule.may_match(path):
            continue
        is_added = any(alb.may_match_host(name, host) for name in rule.added_hosts)
        # An ALB orders the paths of one host. Hosts come as they are written.
        is_apart = (rule.hosts, rule.lacks_host) != (own.hosts, own.lacks_host)
        is_unordered = is_apart and (is_added or host in own.added_hosts)
        if is_added and is_unordered and has_same_address:
            return rule
        if rule.hosts and not any(covers(name, host) for name in rule.hosts):
            continue
        is_reordered = source.uid != own.source.uid and (rule.reorders or own.reorders)
        if is_shared and (is_reordered or is_unordered or _may_come_first(rule, own, way, host)):
            return rule
        if not is_shared and (rule.hosts or has_same_address):
            return rule  # the way's address may be that balancer's
    return None


def _may_come_first(rule: Rule, own: Rule, way: Way, host: str) -> bool:
    """Whether one balancer may prefer ``rule`` to ``own``, if both match the request."""
    if rule.precedence < own.precedence:
        return False
    if isinstance(rule.source, Ingress):
        return bool(rule.hosts)  # a rule without a host is the last choice
    if way.has_own_listener:
        return True
    # Gateway API prefers the exact host. But Traefik compares the paths and other matches first,
    # and then only the lengths of the names.
    is_closer = rule.precedence > own.precedence or rule.is_narrowed
    return is_closer or any(len(name) >= len(host) for name in rule.hosts)
