"""Finds a workload's front door: the Ingress, HTTPRoute or LoadBalancer Service that leads to it.

chaosd sends test requests through that door while it evicts one of the workload's pods. It must not
send them to anybody else, so :class:`Search` returns a door only if all of this holds:

1. The owner has named a path to request, in the annotation ``chaosd.io/check-path``.
2. A route plainly sends that path to the Service and port that chaosd also tests directly.
3. The configuration's ``frontDoor`` lists the route's class, host, address and port.
4. No *rival*, a rule of any route in the cluster, may send the request elsewhere.

Otherwise it raises NotChecked, with a reason for the owner. A *rule* is one path of a route, and a
*way* is the host, addresses and ports at which a rule or a Service can be reached. The last two
functions serve ``chaosd forgive`` and ``chaosd try``. This file only reads from the API server.
"""

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import chain, islice

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import ENDPOINT_SLICES, GATEWAYS, INGRESSES, SERVICES
from chaosd.calls import CallFailed, Forbidden, NotFound
from chaosd.config.front_door import FrontDoor
from chaosd.evidence.coverage import why_path_is_unused
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import DoorPlan, Subject
from chaosd.ledger.shown import DoorCause, Method
from chaosd.measure.front_door.door import HTTP, HTTPS, Door, NotChecked, Port, RoutesUnread
from chaosd.measure.front_door.guard import admit_offer, require_plain_path
from chaosd.measure.front_door.listing import MAX_RULES, PER_PAGE, list_routes
from chaosd.measure.front_door.objects import BalancedService, Gateway, Ingress, ParentRef
from chaosd.measure.front_door.rules import Backend, Match, Rule, rules_of
from chaosd.measure.front_door.ways import (
    Way,
    find_rival,
    has_other_balancer,
    way_of_rule,
    way_of_service,
)
from chaosd.measure.service.containers import TLS, ServingPod
from chaosd.measure.service.destination import Destination, describe_read_failure
from chaosd.measure.service.services import SERVICE_NAME_LABEL, Service, ServiceSlice

_MAX_ROUTES = 20
"""How many routes, or Services, may lead to one workload. Anybody in its namespace can add more."""
_MAX_RULES_TRIED = 5
_MAX_READ_FOR_PORT = 500
"""How many Services of the Gateway's namespace, and EndpointSlices of one Service, are read."""
type _Entry = Rule | BalancedService
"""Where requests can enter the cluster: a route's rule, or a LoadBalancer Service."""


class FoundDoor(Struct, frozen=True):
    """A ``door`` that may be called."""

    door: Door
    other_balancer: str | None
    """The name of another balancer of the same pods, which the test doesn't cover."""


class Search:
    """Looks for one workload's front door. Each call of :meth:`find` reads the cluster again.

    ``pod`` is the victim. ``destination`` has the Service and port that chaosd tests directly.
    """

    def __init__(
        self, api: Api, plan: DoorPlan, subject: Subject, pod: ServingPod, destination: Destination
    ) -> None:
        self._api = api
        self._plan = plan
        self._path = subject.path
        self._pod = pod
        self._serving = serving = destination.serving
        self._route = destination.route
        self._has_siblings = bool(destination.siblings.uids)
        # A route may name the tested port by its name or by its number.
        ports = filter(None, (serving.port_name, str(self._route.port)))
        self._own_backends = {Backend(pod.namespace, serving.service, port) for port in ports}

    def find(self, listed: FrontDoor, *, everywhere: bool = True) -> FoundDoor | None:
        """Return the door to call; None if nothing suggests a load balancer. Raises NotChecked.

        ``listed`` is what the configuration allows. Without ``everywhere``, rivals are looked for
        only in the workload's namespace.
        """
        if not self._serving.service:
            return None
        try:
            return self._find(listed, everywhere=everywhere)
        except CallFailed as error:
            raise RoutesUnread(describe_read_failure("read its routes", error)) from error

    def _find(self, listed: FrontDoor, *, everywhere: bool) -> FoundDoor | None:
        services = _read_services(self._api, self._pod, self._serving.service)
        balancer_services = [service for service in services if service.spec.type == "LoadBalancer"]
        rules = _read_rules(self._api, self._pod.namespace, services)
        if not (rules or balancer_services or self._serving.has_balancer):
            return None
        # Don't ask the owner for a path if the door couldn't be tested even with one.
        self._rule_out_dead_ends(rules, balancer_services)
        path = require_plain_path(self._path)
        # The door gets requests for the path only if the Service itself does.
        if self._route.method is not Method.PATH:
            raise NotChecked(self._route.why, DoorCause.INCONCLUSIVE)
        way, door = self._choose(rules, balancer_services, path, listed)
        # chaosd's own requests may have set off a firewall or a rate limit there.
        if door.host in self._plan.refusing_hosts():
            why = f"{door.host} answered 403 or 429 in the last 7 days"
            raise NotChecked(why, DoorCause.REFUSED)
        # A Service's own balancer has no rules, so it has no rivals.
        if way.rule:
            self._require_all_namespaces()
            for source in list_routes(self._api, None if everywhere else self._pod.namespace):
                if rival := find_rival(way, path.partition("?")[0], self._own_backends, source):
                    name = f"{rival.kind} {source.namespace}/{source.name}"
                    raise NotChecked(f"{name} may send the request elsewhere", DoorCause.RIVAL)
        return FoundDoor(door, self._find_other_balancer(way, rules, balancer_services))

    def _rule_out_dead_ends(self, rules: list[Rule], services: list[BalancedService]) -> None:
        """Raise NotChecked for the problems that naming a path wouldn't solve."""
        route, serving = self._route, self._serving
        if why := why_path_is_unused(route.why, route.cause, lacks_http=serving.lacks_http):
            raise NotChecked(why, DoorCause.NO_REQUESTS)
        if self._has_siblings:  # at a balancer, their failures can't be told from the victim's
            why = f"Service {serving.service} also leads to another workload"
            raise NotChecked(why, DoorCause.NO_REQUESTS)
        if not (rules or services):
            raise NotChecked(self._why_no_route, DoorCause.UNCLEAR_ROUTE)
        # See whether any way is usable. If there is a path, leave that to `_choose`: the rule
        # that gets the path has the better reason.
        if not rules or (self._path is None and len(rules) <= _MAX_RULES_TRIED):
            port = Port(route.port, tls=False)
            _first_allowed([*rules, *services], partial(self._build_way, (), port))

    def _build_way(self, hosts: Collection[str], port: Port, entry: _Entry) -> Way:
        """Return the way through a rule, preferring ``hosts``, or through a Service's ``port``."""
        if isinstance(entry, Rule):
            return way_of_rule(entry, hosts, self._read_gateway)
        return way_of_service(entry, port)

    @property
    def _why_no_route(self) -> str:
        serving = self._serving
        return f"no route leads to port {serving.shown_port} of Service {serving.service}"

    def _choose(
        self, rules: list[Rule], services: list[BalancedService], path: str, listed: FrontDoor
    ) -> tuple[Way, Door]:
        """Return the first way for ``path`` that may be called, and its door. Rules come first."""
        own_rules = [rule for rule in rules if self._own_backends.intersection(rule.backends)]
        entries: list[_Entry] = [*_rules_for_path(own_rules, path)[:_MAX_RULES_TRIED]]
        entries += [service for service in services if service.name == self._serving.service]
        port = Port(self._route.port, tls=self._serving.protocol in TLS)

        def admit(entry: _Entry) -> tuple[Way, Door]:
            way = _with_published_port(self._api, self._build_way(listed.hosts, port, entry))
            return way, admit_offer(way.offer, path, listed)

        if entries:
            return _first_allowed(entries, admit)
        if own_rules:
            raise NotChecked(f"{own_rules[0].route} doesn't route the path in {CHECK_PATH} to it")
        raise NotChecked(self._why_no_route, DoorCause.OTHER_SERVICE)

    def _read_gateway(self, parent: ParentRef) -> Gateway | None:
        self._require_all_namespaces()
        return _read_gateway(self._api, parent)

    def _require_all_namespaces(self) -> None:
        """Raise NotChecked if chaosd reads only some namespaces, and so could miss a rival."""
        if not self._plan.reads_all_namespaces:
            why = "another route may be in a namespace that chaosd doesn't read"
            raise NotChecked(why, DoorCause.UNCLEAR_ROUTE)

    def _find_other_balancer(
        self, way: Way, rules: list[Rule], services: list[BalancedService]
    ) -> str | None:
        """Name a balancer that also leads to the pod, but that ``way`` doesn't go through."""
        for route, source in {rule.route: rule.source for rule in rules}.items():
            if has_other_balancer(way, source):
                return f"another Gateway of {route}" if route == way.offer.route else route
        for service in services:
            # A way without a rule goes through the tested Service's own balancer.
            if way.rule or service.name != self._serving.service:
                return f"the balancer of Service {service.name}"
        return None


def _first_allowed[T](entries: Sequence[_Entry], build: Callable[[_Entry], T]) -> T:
    """Return ``build(entry)`` for the first entry that isn't refused with NotChecked.

    If all are refused, the first refusal is raised.
    """
    refusals = []
    for entry in entries:
        try:
            return build(entry)
        except NotChecked as refusal:
            refusals.append(refusal)
    raise refusals[0]


def _rules_for_path(rules: list[Rule], path: str) -> list[Rule]:
    """Return the rules that may get a request for ``path``, the most promising first."""
    path = path.partition("?")[0]
    clear = [rule for rule in rules if rule.matches(path)]
    # Prefer a rule that doesn't reroute, then one that names a host, then the closest match.
    clear.sort(key=lambda rule: (rule.doubt is not None, not rule.hosts, -rule.precedence))
    return clear + [rule for rule in rules if rule.match is Match.UNCLEAR and rule.may_match(path)]


def _read_services(api: Api, pod: Pod, tested: str | None = None) -> list[BalancedService]:
    """List the Services that select a pod. The one named ``tested`` is included in any case."""
    labels = pod.labels.items()
    services: list[BalancedService] = []
    for page in api.pages(SERVICES, pod.namespace, BalancedService):
        for service in page:
            selector = service.spec.selector
            selects_pod = selector and selector.items() <= labels
            if (selects_pod and len(services) < _MAX_ROUTES) or service.name == tested:
                services.append(service)
    return services


def _read_rules(api: Api, namespace: str, services: list[BalancedService]) -> list[Rule]:
    """List the rules that lead to these Services. Raises NotChecked if there are too many."""
    wanted = {(namespace, service.name) for service in services}
    by_route: dict[str, list[Rule]] = {}
    all_rules = chain.from_iterable(map(rules_of, list_routes(api, namespace)))
    for count, rule in enumerate(all_rules):
        if any((backend.namespace, backend.service) in wanted for backend in rule.backends):
            by_route.setdefault(rule.route, []).append(rule)
        if count >= MAX_RULES:
            why = f"the routes of its namespace have more than {MAX_RULES:,} paths"
            raise NotChecked(why, DoorCause.UNCLEAR_ROUTE)
        if len(by_route) > _MAX_ROUTES:
            why = f"more than {_MAX_ROUTES} routes lead to it"
            raise NotChecked(why, DoorCause.UNCLEAR_ROUTE)
    return [rule for rules in by_route.values() for rule in rules]


def _read_gateway(api: Api, parent: ParentRef) -> Gateway | None:
    with suppress(NotFound):
        return api.get(GATEWAYS, parent.namespace, parent.name, Gateway)
    return None


def _with_published_port(api: Api, way: Way) -> Way:
    """Replace the port of a Gateway's listener with those at which clients reach it.

    Traefik's listeners name the ports of its pods, such as 8000, while the Gateway's address is
    that of a Service, which maps another port to 8000. Without such a Service, or the permission to
    read it, the port stays. Raises CallFailed.
    """
    # Only a way through a Gateway has a parent. Ports 80 and 443 are taken as they are.
    if way.parent is None or way.offer.ports[0] in (HTTP, HTTPS):
        return way
    (listener,) = way.offer.ports
    try:
        numbers = _read_ports(api, way.parent.namespace, way.offer.addresses, listener.number)
    except Forbidden:
        return way
    ports = tuple(Port(number, listener.tls) for number in numbers)
    return replace(way, offer=replace(way.offer, ports=ports or (listener,)))


def _read_ports(api: Api, namespace: str, addresses: tuple[str, ...], pod_port: int) -> list[int]:
    """Return the ports that the Service with all these ``addresses`` maps to ``pod_port``."""
    services = chain.from_iterable(api.pages(SERVICES, namespace, Service))
    for service in islice(services, _MAX_READ_FOR_PORT):
        entries = service.status.load_balancer.ingress or ()
        external = {name.lower() for entry in entries for name in (entry.ip, entry.hostname)}
        if {service.spec.cluster_ip, *external}.issuperset(addresses):
            break
    else:
        return []
    # If the Service has a port with the listener's number, there is nothing to translate.
    if any(port.port == pod_port for port in service.spec.ports or ()):
        return []
    # A targetPort is often a name. Only the endpoints have its number, under the name of the
    # Service's port.
    pages = api.pages(
        ENDPOINT_SLICES, namespace, ServiceSlice, labels=f"{SERVICE_NAME_LABEL}={service.name}"
    )
    names: set[str] = set()
    for endpoints in islice(chain.from_iterable(pages), _MAX_READ_FOR_PORT):
        names.update(port.name or "" for port in endpoints.ports or () if port.port == pod_port)
    return sorted({port.port for port in service.spec.ports or () if port.name in names})


def find_hosts_of(api: Api, pod: Pod, hosts: Collection[str]) -> set[str]:
    """Return which of ``hosts`` lead to a pod, by a route or a balancer. Raises CallFailed.

    ``chaosd forgive`` uses this to find a workload's hosts among those that chaosd stopped calling.
    """
    services = _read_services(api, pod)
    own_hosts = set()
    for service in services:
        for address in service.status.load_balancer.ingress or ():
            own_hosts.add(address.ip or address.hostname.lower())
    read_gateway = cache(partial(_read_gateway, api))
    with suppress(NotChecked):  # with too many routes, none is called
        for rule in _read_rules(api, pod.namespace, services):
            own_hosts.update(rule.hosts)
            # An HTTPRoute without hosts takes them from its Gateway's listeners.
            if not rule.hosts:
                with suppress(NotChecked):
                    own_hosts.add(way_of_rule(rule, hosts, read_gateway).offer.host or "")
    return own_hosts.intersection(hosts)


def suggest_url(
    api: Api, namespace: str, service: str, is_probed: Callable[[str], bool]
) -> str | None:
    """Return a URL that an Ingress seems to send to a Service, to suggest for ``chaosd try``.

    The URL isn't called: a person checks it first. ``is_probed`` says whether a probe requests a
    path.
    """
    pages = api.pages(INGRESSES, namespace, Ingress, limit=PER_PAGE)
    all_rules = islice(chain.from_iterable(map(rules_of, chain.from_iterable(pages))), MAX_RULES)
    try:
        rules = [rule for rule in all_rules if rule.backends[0].service == service]
    except CallFailed:
        return None
    for rule in rules:
        path = rule.path or "/"
        # A health check can't pass a kill.
        if is_probed(path) or is_probed(rule.guess_rewritten(path) or path):
            continue
        # For a mere suggestion, a rewrite or an unclear path type is no obstacle.
        plain = Rule(rule.source, rule.hosts, rule.path, Match.PREFIX, rule.backends)
        with suppress(NotChecked):
            offer = way_of_rule(plain, (), lambda _: None).offer
            door = Door(offer.route, "", offer.ports, offer.host or "", require_plain_path(path))
            return door.url
    return None
