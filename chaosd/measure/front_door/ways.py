"""Works out how a route can be reached from outside, and whether another route competes with it.

chaosd sends test requests through a workload's load balancer while it evicts a pod. The search for
that balancer asks two questions here, about a *rule* (one path of an Ingress or HTTPRoute):

1. At which host, addresses and ports is the rule, or a LoadBalancer Service, reached? The answer is
   a :class:`Way`. Where the objects leave it unclear, NotChecked is raised, and nothing is sent.
2. Might another rule, a *rival*, get the request and send it to somebody else's pods? Controllers
   differ in which rule they prefer, so :func:`find_rival` reports any that might win.

Nothing here does I/O. Whether the configuration allows calling a way is decided elsewhere.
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
    """A way to a workload through one load balancer."""

    offer: Offer
    """The class, addresses, ports and host that the objects name. None of it is trusted yet."""
    rule: Rule | None = None
    """None if the balancer is a Service's own."""
    parent: ParentRef | None = None
    """For an HTTPRoute, the Gateway with the listener and port that get the request."""
    has_own_listener: bool = False
    """Whether that listener names exactly the host. Its routes without hosts then do too."""


def way_of_service(service: BalancedService, port: Port) -> Way:
    """Return the way through the balancer of a Service of the type LoadBalancer."""
    route = f"the balancer of Service {service.name}"
    entries = service.status.load_balancer.ingress or ()
    # kube-proxy would take chaosd's requests straight to the pods.
    if service.status.load_balancer.is_bypassed:
        raise NotChecked(f"requests from a pod bypass {route}", DoorCause.BYPASSED)
    # All of chaosd's requests might then miss the evicted pod.
    if any("stickiness.enabled=true" in value for value in service.annotations.values()):
        raise NotChecked(f"{route} sends each caller to one pod")
    addresses = tuple(entry.ip or entry.hostname.lower() for entry in entries)
    # A balancer often ends TLS at that port, before pods that speak plain HTTP.
    ports = tuple(dict.fromkeys((HTTPS, port))) if port.number == HTTPS.number else (port,)
    return Way(Offer(route, service.spec.load_balancer_class or NO_CLASS, addresses, ports))


def way_of_rule(
    rule: Rule, hosts: Collection[str], read_gateway: Callable[[ParentRef], Gateway | None]
) -> Way:
    """Return the way through a rule. Raises NotChecked.

    ``hosts`` are the names and wildcards that the configuration allows. Such a host is preferred.
    """
    if rule.doubt:
        raise _unclear(rule, rule.doubt)
    if rule.match is Match.UNCLEAR:
        raise _unclear(rule, "has a path whose type is neither Exact nor Prefix")
    if isinstance(rule.source, Ingress):
        ingress, host = rule.source, _choose_host(rule, rule.hosts, hosts)
        tls_hosts = (name for tls in ingress.spec.tls or () for name in tls.hosts or ())
        # Without `tls`, HTTPS is still possible: clouds take their certificates from annotations,
        # and then close or redirect port 80.
        ports = (HTTPS,) if any(covers(name, host) for name in tls_hosts) else (HTTP, HTTPS)
        return Way(Offer(rule.route, class_of(ingress), addresses_of(ingress), ports, host), rule)
    parents = _accepting_parents(rule.source)
    gateway = read_gateway(parents[0]) if parents else None
    if gateway is None:
        if any(parent.kind.endswith("ListenerSet") for parent in parents_of(rule.source)):
            raise _unclear(rule, "is attached to a ListenerSet, which chaosd doesn't follow")
        raise _unclear(rule, "is not accepted by a Gateway")
    # An HTTPRoute that names no host takes those of the listeners that it attaches to.
    inherited = (
        listener.hostname
        for listener in gateway.spec.listeners or ()
        if parents[0].section_name in ("", listener.name)
    )
    host = _choose_host(rule, rule.hosts or inherited, hosts)
    return _way_of_gateway(rule, host, gateway, parents)


def _choose_host(rule: Rule, names: Iterable[str], listed: Collection[str]) -> str:
    """Return the first of ``names`` that is ``listed``, or else the first. Skip wildcards."""
    plain = [*filter(is_host_name, names)]
    if not plain:
        raise _unclear(rule, "names no host, or only a wildcard")
    return max(plain, key=lambda name: any(covers(pattern, name) for pattern in listed))


def _unclear(rule: Rule, problem: str) -> NotChecked:
    return NotChecked(f"{rule.route} {problem}", DoorCause.UNCLEAR_ROUTE)


def _accepting_parents(route: HttpRoute) -> list[ParentRef]:
    """Return the Gateways that have accepted the route as it is now, and found its backends."""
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
    """Return the way through the first listener for ``host`` that the route attaches to.

    ``parents`` are the route's accepted references, and the first one names ``gateway``.
    """
    for listener in _listeners_for(gateway, host):
        listener_ref = replace(parents[0], section_name=listener.name, port=listener.port)
        if any(_attaches(parent, listener_ref) for parent in parents):
            addresses = tuple(each.value.lower() for each in gateway.status.addresses or ())
            port = Port(listener.port, tls=listener.protocol == "HTTPS")
            offer = Offer(rule.route, gateway.spec.gateway_class_name, addresses, (port,), host)
            return Way(offer, rule, listener_ref, listener.hostname == host)
    raise _unclear(rule, f"has no listener for {host} in its Gateway")


def _listeners_for(gateway: Gateway, host: str) -> list[Listener]:
    """Return the listener that gets ``host`` at each port of a Gateway. HTTPS comes first."""
    listeners = [
        listener
        for listener in gateway.spec.listeners or ()
        if listener.protocol in ("HTTP", "HTTPS") and covers(listener.hostname or host, host)
    ]
    # At each port, the closest name wins. It is sorted last, so it stays in the dictionary.
    listeners.sort(key=lambda listener: (listener.hostname == host, len(listener.hostname)))
    by_port = {listener.port: listener for listener in listeners}
    return sorted(by_port.values(), key=lambda listener: listener.protocol != "HTTPS")


def _is_same_gateway(parent: ParentRef, other: ParentRef) -> bool:
    return is_gateway(parent) and (parent.namespace, parent.name) == (other.namespace, other.name)


def _attaches(parent: ParentRef, listener: ParentRef) -> bool:
    """Whether a route's ``parent`` selects ``listener``. Without a name or port, it selects all."""
    fits = parent.section_name in ("", listener.section_name) and parent.port in (0, listener.port)
    return fits and _is_same_gateway(parent, listener)


def _shares_balancer(way: Way, source: Ingress | HttpRoute) -> bool:
    """Whether a route is known to be served by the same balancer (and listener) as the way."""
    if isinstance(source, HttpRoute):
        if way.parent is None:
            return False
        return any(_attaches(parent, way.parent) for parent in parents_of(source))
    has_same_class = way.parent is None and class_of(source) == way.offer.class_name
    return has_same_class and _shares_address(way, source)


def _shares_address(way: Way, source: Ingress | HttpRoute) -> bool:
    addresses = addresses_of(source) if isinstance(source, Ingress) else ()
    return not set(addresses).isdisjoint(way.offer.addresses)


def _may_serve(source: Ingress | HttpRoute, host: str) -> bool:
    """Whether a route may get requests for ``host`` at all.

    Most routes of a cluster are ruled out here, before their paths are read.
    """
    if isinstance(source, Ingress):
        is_for_host = (covers(rule.host or host, host) for rule in source.spec.rules or ())
        adds_hosts = (key.startswith(alb.CONDITIONS) for key in source.annotations)
        return source.spec.default_backend is not None or any(is_for_host) or any(adds_hosts)
    # An HTTPRoute serves nothing if all its parents have rejected it.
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
    return not _shares_balancer(way, source)


def find_rival(
    way: Way, path: str, own_backends: Collection[Backend], source: Ingress | HttpRoute
) -> Rule | None:
    """Return a rule of the route ``source`` that may take the way's request for ``path``.

    A rule that plainly leads to ``own_backends``, the workload's Service, does no harm.
    """
    own, host = way.rule, way.offer.host
    is_same_balancer = _shares_balancer(way, source)
    # Another listener of the same Gateway never sees the request.
    is_at_other_listener = not is_same_balancer and not has_other_balancer(way, source)
    if own is None or host is None or is_at_other_listener or not _may_serve(source, host):
        return None
    has_same_address = _shares_address(way, source)
    for rule in rules_of(source):
        is_harmless = rule.doubt is None and any(each in own_backends for each in rule.backends)
        if is_harmless or not rule.may_match(path):
            continue
        # AWS's load balancer (ALB) can get more hosts from annotations. It orders the paths of one
        # host, but takes hosts as they are written. So if two rules are written for different
        # hosts, and an annotation makes them overlap, either may come first.
        adds_host = any(alb.may_match_host(name, host) for name in rule.added_hosts)
        has_other_hosts = (rule.hosts, rule.lacks_host) != (own.hosts, own.lacks_host)
        is_unordered = has_other_hosts and (adds_host or host in own.added_hosts)
        if adds_host and is_unordered and has_same_address:
            return rule
        if rule.hosts and not any(covers(name, host) for name in rule.hosts):
            continue
        if is_same_balancer:
            # An annotation can set the order of two routes, whatever their paths.
            is_reordered = source.uid != own.source.uid and (rule.reorders or own.reorders)
            if is_reordered or is_unordered or _may_come_first(rule, own, way, host):
                return rule
        elif rule.hosts or has_same_address:
            return rule  # the way's address may be that other balancer's
    return None


def _may_come_first(rule: Rule, own: Rule, way: Way, host: str) -> bool:
    """Whether one balancer may prefer ``rule`` to ``own``, if both match the request."""
    if rule.precedence < own.precedence:
        return False
    if isinstance(rule.source, Ingress):
        return bool(rule.hosts)  # a rule without a host is the last choice
    # All routes of that listener count as naming the host, so the host breaks no tie.
    if way.has_own_listener:
        return True
    # Gateway API prefers the exact host. But Traefik compares the paths and other matches first,
    # and then only the lengths of the names.
    is_closer = rule.precedence > own.precedence or rule.is_narrowed
    return is_closer or any(len(name) >= len(host) for name in rule.hosts)
