"""Find the front door of a Service in the cluster. It only reads from the API server."""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import islice

from msgspec import Struct

from chaosd.api_client.api import Api
from chaosd.api_client.resources import GATEWAYS, INGRESSES, SERVICES
from chaosd.calls import CallFailed, NotFound
from chaosd.config.front_door import FrontDoor
from chaosd.evidence.coverage import why_path_is_unused
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import DoorPlan, Subject
from chaosd.ledger.shown import DoorCause, Method
from chaosd.measure.front_door.door import Door, NotChecked, Port, RoutesUnread
from chaosd.measure.front_door.guard import admit, plain_path
from chaosd.measure.front_door.listing import MAX_RULES, PER_PAGE, list_routes
from chaosd.measure.front_door.objects import BalancedService, Gateway, Ingress, ParentRef
from chaosd.measure.front_door.published_ports import with_published_port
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

_MAX_ROUTES = 20
"""That lead to one workload. Anybody in its namespace can add more."""
_MAX_RULES_TRIED = 5


class Found(Struct, frozen=True):
    """A ``door`` that may be called, and an ``other`` balancer of the same pods."""

    door: Door
    other: str | None


class Search:
    """Looks for one workload's front door, as often as it is asked."""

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
        ports = filter(None, (serving.port_name, str(self._route.port)))
        self._ours = {Backend(pod.namespace, serving.service, port) for port in ports}

    def find(self, listed: FrontDoor, *, everywhere: bool = True) -> Found | None:
        """None if nothing suggests a balancer. Raises NotChecked.

        Without ``everywhere``, rivals are looked for only in the workload's namespace.
        """
        if not self._serving.service:
            return None
        try:
            return self._find(listed, everywhere=everywhere)
        except CallFailed as error:
            raise RoutesUnread(describe_read_failure("read its routes", error)) from error

    def _find(self, listed: FrontDoor, *, everywhere: bool) -> Found | None:
        services = _read_services(self._api, self._pod, self._serving.service)
        balanced = [each for each in services if each.spec.type == "LoadBalancer"]
        rules = _read_rules(self._api, self._pod.namespace, services)
        if not (rules or balanced or self._serving.has_balancer):
            return None
        self._rule_out_dead_ends(rules, balanced)
        path = plain_path(self._path)
        if self._route.method is not Method.PATH:
            raise NotChecked(self._route.why, DoorCause.INCONCLUSIVE)
        way, door = self._choose(rules, balanced, path, listed)
        if door.host in self._plan.refusing_hosts():
            why = f"{door.host} answered 403 or 429 in the last 7 days"
            raise NotChecked(why, DoorCause.REFUSED)
        if way.rule:
            self._rule_out_rivals(way, path, None if everywhere else self._pod.namespace)
        return Found(door, next(self._other_balancers(way, rules, balanced), None))

    def _rule_out_dead_ends(self, rules: list[Rule], balanced: list[BalancedService]) -> None:
        """Raise what no annotation would change, before the owner is asked for one."""
        route, serving = self._route, self._serving
        if why := why_path_is_unused(route.why, route.cause, lacks_http=serving.lacks_http):
            raise NotChecked(why, DoorCause.NO_REQUESTS)
        if self._has_siblings:  # at a balancer, their failures can't be told from the victim's
            why = f"Service {serving.service} also leads to another workload"
            raise NotChecked(why, DoorCause.NO_REQUESTS)
        if not (rules or balanced):
            raise NotChecked(self._no_route, DoorCause.UNCLEAR_ROUTE)
        port = Port(route.port, tls=False)
        ways: list[Callable[[], Way]] = [
            *(partial(way_of_rule, rule, (), self._read_gateway) for rule in rules),
            *(partial(way_of_service, service, port) for service in balanced),
        ]
        # With a path, the rule that gets it has the better reason.
        if not rules or (self._path is None and len(rules) <= _MAX_RULES_TRIED):
            _first_allowed(ways)

    @property
    def _no_route(self) -> str:
        return (
            f"no route leads to port {self._serving.shown_port} of Service {self._serving.service}"
        )

    def _choose(
        self, rules: list[Rule], balanced: list[BalancedService], path: str, listed: FrontDoor
    ) -> tuple[Way, Door]:
        """The first way that may be called. Without one, the first refusal is raised."""
        serving = self._serving
        ours = [rule for rule in rules if self._ours.intersection(rule.backends)]
        ways: list[Callable[[], Way]] = [
            partial(way_of_rule, rule, listed.hosts, self._read_gateway)
            for rule in _matching(ours, path)[:_MAX_RULES_TRIED]
        ]
        port = Port(self._route.port, tls=serving.protocol in TLS)
        checked = (service for service in balanced if service.name == serving.service)
        ways += (partial(way_of_service, service, port) for service in checked)

        def admitted(build: Callable[[], Way]) -> tuple[Way, Door]:
            way = with_published_port(self._api, build())
            return way, admit(way.offer, path, listed)

        if ways:
            return _first_allowed([partial(admitted, build) for build in ways])
        if ours:
            raise NotChecked(f"{ours[0].route} doesn't route the path in {CHECK_PATH} to it")
        raise NotChecked(self._no_route, DoorCause.OTHER_SERVICE)

    def _read_gateway(self, parent: ParentRef) -> Gateway | None:
        self._require_all_namespaces()
        return _read_gateway(self._api, parent)

    def _require_all_namespaces(self) -> None:
        if not self._plan.reads_all_namespaces:
            why = "another route may be in a namespace that chaosd doesn't read"
            raise NotChecked(why, DoorCause.UNCLEAR_ROUTE)

    def _rule_out_rivals(self, way: Way, path: str, namespace: str | None) -> None:
        self._require_all_namespaces()
        for source in list_routes(self._api, namespace):
            if rival := find_rival(way, path.partition("?")[0], self._ours, source):
                name = f"{rival.kind} {source.namespace}/{source.name}"
                raise NotChecked(f"{name} may send the request elsewhere", DoorCause.RIVAL)

    def _other_balancers(
        self, way: Way, rules: list[Rule], balanced: list[BalancedService]
    ) -> Iterator[str]:
        for route, source in {rule.route: rule.source for rule in rules}.items():
            if has_other_balancer(way, source):
                yield f"another Gateway of {route}" if route == way.offer.route else route
        for service in balanced:
            if way.rule or service.name != self._serving.service:
                yield f"the balancer of Service {service.name}"


def _first_allowed[T](builds: Sequence[Callable[[], T]]) -> T:
    """The result of the first that isn't refused. Without one, the first refusal is raised."""
    refusals = []
    for build in builds:
        try:
            return build()
        except NotChecked as refusal:
            refusals.append(refusal)
    raise refusals[0]


def _matching(rules: list[Rule], path: str) -> list[Rule]:
    """Those that may get the path. The clear ones come first, and of these the closest."""
    path = path.partition("?")[0]
    clear = [rule for rule in rules if rule.matches(path)]
    clear.sort(key=lambda rule: (rule.doubt is not None, not rule.hosts, -rule.precedence))
    return clear + [rule for rule in rules if rule.match is Match.UNCLEAR and rule.may_match(path)]


def _read_services(api: Api, pod: Pod, checked: str | None = None) -> list[BalancedService]:
    """The checked Service, and the others that select the pod."""
    labels = pod.labels.items()
    services: list[BalancedService] = []
    for page in api.pages(SERVICES, pod.namespace, BalancedService):
        for service in page:
            selector = service.spec.selector
            is_other = selector and selector.items() <= labels and len(services) < _MAX_ROUTES
            if is_other or service.name == checked:
                services.append(service)
    return services


def _read_rules(api: Api, namespace: str, services: list[BalancedService]) -> list[Rule]:
    wanted = {(namespace, service.name) for service in services}
    by_route: dict[str, list[Rule]] = {}
    sources = list_routes(api, namespace)
    for count, rule in enumerate(rule for source in sources for rule in rules_of(source)):
        if any((each.namespace, each.service) in wanted for each in rule.backends):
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


def find_hosts_of(api: Api, pod: Pod, hosts: Collection[str]) -> set[str]:
    """Those of these hosts that lead to a pod. Raises CallFailed."""
    services = _read_services(api, pod)
    entries = (entry for each in services for entry in each.status.load_balancer.ingress or ())
    own = {entry.ip or entry.hostname.lower() for entry in entries}
    read_gateway = cache(partial(_read_gateway, api))
    with suppress(NotChecked):  # with too many routes, none is called
        for rule in _read_rules(api, pod.namespace, services):
            own.update(rule.hosts)
            if not rule.hosts:
                with suppress(NotChecked):
                    own.add(way_of_rule(rule, hosts, read_gateway).offer.host or "")
    return own.intersection(hosts)


def suggest_url(
    api: Api, namespace: str, service: str, is_probed: Callable[[str], bool]
) -> str | None:
    """A URL that an Ingress seems to send to a Service, for a person to check. It isn't called.

    ``is_probed`` knows the readiness paths, which a stopping pod may fail. Users call only ``/``.
    """
    pages = api.pages(INGRESSES, namespace, Ingress, limit=PER_PAGE)
    every = (rule for page in pages for ingress in page for rule in rules_of(ingress))
    try:
        rules = [rule for rule in islice(every, MAX_RULES) if rule.backends[0].service == service]
    except CallFailed:
        return None
    for rule in sorted(rules, key=lambda rule: is_probed(rule.path or "/")):
        path = rule.path or "/"
        if path != "/" and is_probed(path):
            continue
        plain = Rule(rule.source, rule.hosts, rule.path, Match.PREFIX, rule.backends)
        with suppress(NotChecked):
            offer = way_of_rule(plain, (), lambda _: None).offer
            return Door(offer.route, "", offer.ports, offer.host or "", plain_path(path)).url
    return None
