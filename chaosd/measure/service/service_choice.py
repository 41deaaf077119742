"""Choose the Service and the port at which a pod is measured.

A Service that is pinned to the victim comes first, because no other pod serves its callers. Among
the Services that list the victim, it then prefers, in order, one that:

1. isn't only for metrics or for one StatefulSet pod
2. isn't headless
3. selects the victim by its role, such as primary
4. has an HTTP or gRPC port, and not only one for operators
5. is named by an Ingress or an HTTPRoute
6. has the most pods

Of its HTTP and gRPC ports, it takes the one that a route names, or else the first. Ports for
operators come last, though the probe is often there. The owner's path needs HTTP/1, and goes to the
port whose route matches it best.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from chaosd.k8s.balancers import has_balancer_gate
from chaosd.k8s.endpoints import EndpointPort
from chaosd.k8s.mesh import mesh_proxy, mesh_sidecars, service_proxy
from chaosd.k8s.owner_keys import CHECK_SERVICE
from chaosd.k8s.owner_values import parse_local_service_port, parse_service_port
from chaosd.k8s.pinned import list_identities
from chaosd.k8s.roles import Role
from chaosd.k8s.workers import is_worker
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.request_path import hash_path
from chaosd.ledger.shown import MAX_UNCHECKED, Routing
from chaosd.ledger.worker import Worker
from chaosd.measure.service.application import role_in
from chaosd.measure.service.containers import (
    HTTP2_ONLY,
    Container,
    ProbeHeaders,
    ServingPod,
    is_for_operators,
    parse_last_word,
    parse_protocol,
)
from chaosd.measure.service.ingress_ports import RoutedPort, suggest_page
from chaosd.measure.service.pod_shape import Shape, shape_of
from chaosd.measure.service.routing import balances, has_sessions, is_node_local, leads_callers_to
from chaosd.measure.service.services import Service, ServicePort, ServiceSlice
from chaosd.measure.service.worker import describe_worker

_HEADLESS = "service.kubernetes.io/headless"
_MAX_HTTP_PORTS = 10
_MAX_SERVICES = 100
"""Of those that list one pod, only so many are compared. Anybody in its namespace can add more."""


class Serving(Struct, frozen=True):
    """How a pod serves requests: for ``service``, at ``port`` of ``container``.

    ``port_name`` is the Service's name for the port. ``is_only_pod`` is true if the Service has no
    other pod. ``probe_path`` is what the kubelet requests at that port.

    ``why_blind`` says why connections to the pod prove nothing. ``why_unprobed`` says why being
    Ready doesn't mean that the pod answers.
    """

    service: str = ""
    port: int = 0
    container: str = ""
    grace_seconds: float = 30
    why_blind: str = ""
    is_only_pod: bool = False
    port_name: str = ""
    protocol: str = "http"
    why_unprobed: str | None = None
    probe_path: str | None = None
    probe_headers: ProbeHeaders = ProbeHeaders()
    has_pre_stop: bool = False
    mesh_proxy: str | None = None
    """The proxy of a mesh that accepts the pod's connections."""
    by_role: bool = False
    """Whether the Service has only this pod of several because of its role, as with a primary."""
    is_pinned: bool = False
    """Whether callers use the Service for this pod, although other members have no such one."""
    has_pins: bool = False
    """Whether that is true of any pod of the workload."""
    lists_unready: bool = False
    """Whether the Service has ``publishNotReadyAddresses``."""
    shown_port: str = ""
    """The Service's name for the port, or else the Service's number for it."""
    other_ports: tuple[str, ...] = ()
    """The first of the Service's other ports that callers use, those for HTTP or gRPC first."""
    is_port_chosen: bool = False
    """Whether its owner named the port."""
    why_bad_choice: str | None = None
    """Why the Service and port that its owner chose can't be checked. There is no ``service``."""
    has_balancer: bool = False
    """Whether the pod or any of its Services shows a sign of a load balancer."""
    bypasses_balancer: bool = False
    """Whether there is such a sign, and requests from a pod bypass each of those balancers."""
    lacks_http: bool = False
    """Whether a path, if its owner named one, would find no port that speaks HTTP/1.1."""
    shape: Shape = Shape()
    """Its application, the proxy in front of it, and the request that reaches it."""
    has_sidecars: bool = False
    unprobed_application: str | None = None
    """Like ``why_unprobed``, which is about the port's container, for the application."""
    http_ports: tuple[tuple[int, str], ...] = ()
    """The pod's first few ports for HTTP or gRPC in any Service, with what callers speak there."""
    worker: Worker | None = None
    """None for a server."""
    has_http_readiness: bool = False
    """Whether the port's container is Ready only while a request at that port succeeds."""
    local_service: str | None = None
    """The first of the pod's Services that has ``internalTrafficPolicy: Local``, if any."""
    has_sessions: bool = False
    """Whether any of the pod's Services has a session affinity."""
    routed_path: str | None = None
    """A path that an Ingress or an HTTPRoute sends to the port, and that no probe requests. It is
    only for advice."""
    path_hash: str = ""
    """The hash of the path that its owner named; empty without one."""
    has_probed_path: bool = False
    """Whether the path that its owner named is a health check."""

    @property
    def routing(self) -> tuple[Routing, ...]:
        """The settings of its Services that change what a kill costs."""
        settings = {
            Routing.LISTS_UNREADY: self.lists_unready,
            Routing.NODE_LOCAL: self.local_service is not None,
            Routing.SESSIONS: self.has_sessions,
            Routing.PINNED: self.has_pins,
        }
        return tuple(setting for setting, is_set in settings.items() if is_set)

    def is_cut_short(self, grace: float | None) -> bool:
        """Whether ``grace_seconds`` is shorter than the grace period of the pod in a deploy."""
        return grace is not None and grace < self.grace_seconds

    def is_dedicated(self, replicas: int) -> bool:
        """Whether the Service is for this pod alone, as each member of a database may have one."""
        return self.is_only_pod and replicas > 1 and not (self.by_role or self.is_pinned)


class _Port(Struct, frozen=True):
    """A port of a Service, and its ``number`` at the ``container`` behind it.

    ``protocol`` is its kind of HTTP, if any. A missed scrape is not a failed request, so
    ``is_for_callers`` is false for metrics, and for the ports of a mesh's own proxy.
    """

    in_service: ServicePort
    number: int
    container: Container
    protocol: str | None
    is_for_callers: bool
    is_second_choice: bool = False
    """Whether only a startup probe, or the end of a name, gives its protocol."""
    is_said_grpc: bool = False
    """Whether a name or a probe says gRPC. An HTTP probe at the same port sets ``protocol``."""
    is_for_operators: bool = False
    routes: tuple[RoutedPort, ...] = ()

    def rank_by_route(self, path: str | None) -> int:
        """Lower if a route leads here, and lowest for the closest match of ``path``."""
        matches = (len(each.path or "") for each in self.routes if path and each.covers(path))
        return -bool(self.routes) - max(matches, default=0)

    @property
    def takes_path(self) -> bool:
        return self.protocol is not None and self.protocol not in HTTP2_ONLY

    @property
    def shown(self) -> str:
        return self.in_service.name or str(self.in_service.port)


class _PodPorts:
    """An index of a pod's ports. A pod and a slice can each have thousands."""

    def __init__(self, pod: ServingPod, workload: str, routes: Iterable[RoutedPort]) -> None:
        self._workload = workload
        self._routes: dict[tuple[str, str], tuple[RoutedPort, ...]] = {}
        for route in routes:
            key = route.service, route.port
            self._routes[key] = (*self._routes.get(key, ()), route)
        containers = pod.own_containers
        self._first = containers[0] if containers else Container()
        self._protocols: dict[int, str] = {}
        self._containers: dict[int, Container] = {}
        declaring: dict[int, Container] = {}
        for container in reversed(containers):  # so that the first one wins
            protocols = container.protocols()
            self._protocols |= protocols
            self._containers |= dict.fromkeys(protocols, container)
            declaring |= {port.container_port: container for port in container.ports or ()}
        starting = {port: own for own in containers for port in own.startup_requests()}
        self._containers = starting | self._containers | declaring
        self._at_startup = {
            port: get.spoken for own in containers for port, get in own.startup_requests().items()
        }
        self._names = {
            port.container_port: port.name for own in containers for port in own.ports or ()
        }
        probes = (probe for own in containers for probe in own.probes)
        self._probed_by_grpc = {probe.grpc.port for probe in probes if probe.grpc}
        helpers = {own.name for own in containers if role_in(pod, own) is Role.HELPER}
        self._of_helpers = {number for number, own in declaring.items() if own.name in helpers}
        sidecars = mesh_sidecars(pod.containers)
        proxies = (container for container in pod.containers if container.name in sidecars)
        self._of_mesh = {port.container_port for proxy in proxies for port in proxy.ports or ()}

    def behind(self, listing: _Listing, service: Service | None) -> list[_Port]:
        """Describe a slice's ports in the order of its Service. Its own order is by a hash."""
        targets = {port.name or "": port for port in listing.ports}
        listed: Iterable[ServicePort] = (
            service.spec.ports or ()
            if service
            else (ServicePort(port.port or 0, name) for name, port in sorted(targets.items()))
        )
        # In "order-status-https", "status" is no sign of a port for operators.
        prefix = f"{self._workload}-" if len(targets) == 1 else ""

        def routes_to(port: ServicePort) -> tuple[RoutedPort, ...]:
            # A slice doesn't have the Service's number.
            keys = (port.name, str(port.port)) if service else (port.name,)
            return tuple(each for key in keys for each in self._routes.get((listing.name, key), ()))

        return [
            self._describe(port, targets[port.name], prefix, routes_to(port))
            for port in listed
            if port.name in targets
        ]

    def list_names(self, ports: Sequence[EndpointPort]) -> Iterator[tuple[str, str]]:
        """Yield the Service's and the container's name of each port, except those of a mesh."""
        # Through a headless Service without ports, callers can reach any port.
        for port in ports or (EndpointPort(),):
            if port.port not in self._of_mesh:
                yield port.name or "", self._names.get(port.port or 0, "")

    def _describe(
        self, port: ServicePort, target: EndpointPort, prefix: str, routes: tuple[RoutedPort, ...]
    ) -> _Port:
        # Others may write EndpointSlices, with any number.
        number = target.port if target.port and 0 < target.port <= 65535 else 0
        protocol = self._protocols.get(number) or parse_protocol(target.app_protocol or port.name)
        own_names = [name.removeprefix(prefix) for name in (port.name, self._names.get(number, ""))]
        hint = None
        if not (protocol or target.app_protocol or number in self._of_helpers):
            protocol = hint = self._at_startup.get(number) or parse_last_word(*own_names)
        is_internal = is_for_operators(*own_names)
        if routes and not (protocol or target.app_protocol or is_internal):
            protocol = routes[0].protocol
        names = (target.app_protocol or port.name, self._names.get(number, ""))
        return _Port(
            port,
            number,
            self._containers.get(number, self._first),
            protocol if number and target.protocol == "TCP" else None,
            is_for_callers="metrics" not in own_names[0] and number not in self._of_mesh,
            is_second_choice=hint is not None and not routes,
            is_said_grpc=number in self._probed_by_grpc or any(map(_is_grpc_name, names)),
            is_for_operators=is_internal,
            routes=routes,
        )


def _is_grpc_name(name: str) -> bool:
    """gRPC-Web doesn't count, because it also runs over HTTP/1.1."""
    is_grpc = "grpc" in (parse_protocol(name), parse_last_word(name))
    return is_grpc and not name.lower().startswith("grpc-web")


class _Listing(Struct, frozen=True):
    """A Service whose slices list the pod, at ``ports``, among so many ``pods``."""

    name: str
    is_headless: bool
    ports: tuple[EndpointPort, ...]
    pods: int = 1


class _Option(Struct, frozen=True):
    """How a pod would be measured at one Service. The lowest ``rank`` wins."""

    rank: tuple[int, ...]
    serving: Serving


def choose_serving(
    pod: ServingPod,
    slices: Iterable[ServiceSlice],
    services: Iterable[Service] = (),
    subject: Subject | None = None,
    read_routes: Callable[[Collection[str]], Sequence[RoutedPort]] = lambda _: (),
    pins: Mapping[str, Collection[str]] = frozendict(),
) -> Serving:
    """Find the Service that a pod's callers use, and its port for HTTP or gRPC.

    chaosd connects to no other kind of port. ``slices`` and ``services`` may be all of a
    namespace, so none is kept. ``services`` is read only if the pod is behind one, and may lack
    those that couldn't be read. ``read_routes`` gets the names of the pod's Services. ``pins``
    has those that are pinned to each pod of its workload, by UID.
    """
    grace = pod.spec.termination_grace_period_seconds
    proxy = mesh_proxy(pod) or (subject.namespace_proxy if subject else None)
    path = subject.path if subject else None
    unserved = Serving(
        grace_seconds=grace,
        mesh_proxy=proxy,
        shape=shape_of(pod),
        path_hash=hash_path(path),
        has_probed_path=pod.is_health_check(path),
        is_pinned=pod.uid in pins,
        has_pins=bool(pins),
    )
    choice = None
    if pod.uid in pins:  # even if the owner chose another, whose pass would hide this outage
        slices = (part for part in slices if part.service in pins[pod.uid])
    elif subject and subject.service is not None:
        if not (choice := parse_local_service_port(subject.service, pod.namespace)):
            problem = "must be SERVICE:PORT, such as web:http or web:80"
            is_foreign = parse_service_port(subject.service) is not None
            return _with_bad_choice(unserved, "names another namespace" if is_foreign else problem)
        slices = (part for part in slices if part.service == choice.service)
    listings = _scan(pod, slices)
    if choice and not listings:
        problem = f"names Service {choice.service}, which doesn't list this pod"
        return _with_bad_choice(unserved, problem)
    if not listings:
        return _as_worker(pod, replace(unserved, why_blind="it is behind no Service"))
    routes = read_routes(listings)
    chooser = _Chooser(pod, unserved, subject, choice.port if choice else None, routes)
    served = _choose_service(pod, chooser, listings, services)
    is_called = served.has_balancer or bool(routes or (subject and subject.path is not None))
    commands = (
        each.command_line for each in pod.containers if each.name == served.shape.application
    )
    ports = chooser.name_ports(listings.values())
    if served.why_bad_choice or not is_worker(next(commands, ()), ports, is_called=is_called):
        return served
    return _as_worker(pod, served)


def _as_worker(pod: ServingPod, served: Serving) -> Serving:
    """A worker needs no readiness probe, and its Service may lead to a port that is closed."""
    worker = describe_worker(pod, served.shape.application)
    served = replace(served, worker=worker, why_unprobed=None, unprobed_application=None)
    containers = (*(pod.spec.containers or ()), *(pod.spec.init_containers or ()))
    if not served.port or any(
        served.port in it.port_numbers | it.probed_ports for it in containers
    ):
        return served
    return replace(served, port=0, why_blind=f"no container declares port {served.port}")


def _choose_service(
    pod: ServingPod, chooser: _Chooser, listings: dict[str, _Listing], services: Iterable[Service]
) -> Serving:
    options = {}
    has_balancer = is_reachable = has_balancer_gate(pod)
    local_service, is_sticky = None, False
    for service in services:
        listing = listings.get(service.name)
        if leads_callers_to(service, pod, lists_pod=listing is not None):
            local_service = local_service or (service.name if is_node_local(service) else None)
            is_sticky |= has_sessions(service)
        if balances(service, pod, lists_pod=listing is not None):
            has_balancer = True
            is_reachable |= not service.status.load_balancer.is_bypassed
        if listing:
            options[service.name] = chooser.consider(listing, service)
    options |= {name: chooser.consider(listings[name], None) for name in listings.keys() - options}
    best = min(options, key=lambda name: (options[name].rank, name))
    shape = shape_of(pod, options[best].serving.port)
    return replace(
        options[best].serving,
        shape=replace(shape, mesh=options[best].serving.mesh_proxy),
        has_sidecars=len(pod.containers) > 1,
        unprobed_application=_why_application_unprobed(pod, shape),
        http_ports=chooser.find_http_ports(listings.values()),
        has_balancer=has_balancer,
        bypasses_balancer=has_balancer and not is_reachable,
        local_service=local_service,
        has_sessions=is_sticky,
    )


def _with_bad_choice(unserved: Serving, problem: str) -> Serving:
    why = f"the annotation {CHECK_SERVICE} {problem}"
    return replace(unserved, why_blind=why, why_bad_choice=why)


class _Chooser:
    """Chooses a port in each Service of a pod, and ranks the Services."""

    def __init__(
        self,
        pod: ServingPod,
        unserved: Serving,
        subject: Subject | None,
        named_port: str | None,
        routes: Iterable[RoutedPort],
    ) -> None:
        self._pod = pod
        self._ports = _PodPorts(pod, subject.workload.name if subject else "", routes)
        self._is_probed = any(container.gates for container in pod.own_containers)
        self._unserved = unserved
        self._replicas = subject.replicas if subject else 1
        self._has_path = bool(subject and (subject.path or subject.slow_path))
        self._path = subject.path if subject else None
        self._named_port = named_port

    def consider(self, listing: _Listing, service: Service | None) -> _Option:
        """``service`` is None if it couldn't be read."""
        ports = self._ports.behind(listing, service)
        alone = listing.pods == 1
        served = replace(
            self._unserved,
            service=listing.name,
            mesh_proxy=self._unserved.mesh_proxy or service_proxy(service),
            is_only_pod=alone,
            by_role=alone and self._replicas > 1 and self._may_select_others(service),
            lists_unready=service is not None and service.spec.publish_not_ready_addresses,
            why_unprobed=None if self._is_probed else "it has no readiness probe",
        )
        if self._named_port is not None:
            return _Option((), self._at_named_port(served, ports, service))
        if port := self._choose_port(ports):
            served = _at_port(self._pod, served, port, ports)
            if any(other.takes_path for other in _usable(ports)):
                served = replace(served, lacks_http=False)
        else:
            why = f"no port of Service {listing.name} says that it speaks HTTP or gRPC"
            served = replace(served, why_blind=why, lacks_http=True)
        rank = (
            bool(ports) and not any(other.is_for_callers for other in ports),
            served.is_dedicated(self._replicas),
            listing.is_headless,  # it is mostly for the pods to find each other
            not served.by_role,  # no other pod serves its callers
            port is None,
            port is not None and port.is_for_operators,
            port.rank_by_route(self._path) if port else 0,
            port is not None and port.is_second_choice,
            -listing.pods,
            served.lists_unready,
        )
        return _Option(rank, served)

    def name_ports(self, listings: Iterable[_Listing]) -> list[tuple[str, str]]:
        """List both names of each port that these Services lead to."""
        return [names for listing in listings for names in self._ports.list_names(listing.ports)]

    def find_http_ports(self, listings: Iterable[_Listing]) -> tuple[tuple[int, str], ...]:
        """List the ports for callers, those that speak only HTTP/2 first."""
        spoken = {
            (port.number, "grpc" if port.is_said_grpc else port.protocol)
            for listing in listings
            for port in self._ports.behind(listing, None)
            if port.protocol and (port.is_for_callers or port.protocol in HTTP2_ONLY)
        }
        protocols: dict[int, str] = {}
        for number, protocol in sorted(spoken, key=lambda pair: (pair[1] not in HTTP2_ONLY, pair)):
            protocols.setdefault(number, protocol)
        return tuple(protocols.items())[:_MAX_HTTP_PORTS]

    def _may_select_others(self, service: Service | None) -> bool:
        """Whether another pod can take this one's place. Patroni's Service has no selector."""
        if service is None:
            return False
        return not list_identities(self._pod.name, service.spec.selector or {})

    def _choose_port(self, ports: Sequence[_Port]) -> _Port | None:
        """The owner's path needs a port that takes a GET."""

        def rank(port: _Port) -> tuple[bool, int]:
            return self._has_path and not port.takes_path, port.rank_by_route(self._path)

        return min(_usable(ports), key=rank, default=None)

    def _at_named_port(
        self, served: Serving, ports: Sequence[_Port], service: Service | None
    ) -> Serving:
        named = self._named_port
        matches = (
            port
            for port in ports
            if named == port.in_service.name or (service and named == str(port.in_service.port))
        )
        # DNS has one number for TCP and UDP.
        port = min(matches, key=lambda port: port.protocol is None, default=None)
        if port is None and service is None:
            problem = f"names port {named}, but chaosd could not read Service {served.service}"
            return _with_bad_choice(self._unserved, problem)
        if port is None:
            problem = f"names port {named}, which Service {served.service} doesn't have"
            return _with_bad_choice(self._unserved, problem)
        if port.protocol is None:  # whoever chose it: some databases lock out who only connects
            why = (
                f"port {named} of Service {served.service} doesn't say that it speaks HTTP or gRPC"
            )
            return replace(served, why_blind=why, lacks_http=True)
        return replace(_at_port(self._pod, served, port, ports), is_port_chosen=True)


def _usable(ports: Sequence[_Port]) -> list[_Port]:
    """The ports for HTTP or gRPC that chaosd chooses from."""
    usable = [port for port in ports if port.protocol and port.is_for_callers]
    usable = [port for port in usable if not port.is_for_operators] or usable
    return [port for port in usable if not port.is_second_choice] or usable


def _at_port(pod: ServingPod, served: Serving, port: _Port, ports: Sequence[_Port]) -> Serving:
    request = next(iter(port.container.requests_at({port.number})), None)
    readiness = replace(port.container, liveness_probe=None).http_probes()
    checkable_first = sorted(ports, key=lambda other: other.protocol is None)
    others = [each.shown for each in checkable_first if each is not port and each.is_for_callers]
    return replace(
        served,
        port=port.number,
        container=port.container.name,
        why_blind=f"{served.mesh_proxy} accepts them in its place" if served.mesh_proxy else "",
        port_name=port.in_service.name,
        protocol=port.protocol or "",
        why_unprobed=_why_unprobed(port.container),
        probe_path=request.path if request else None,
        probe_headers=request.headers if request else ProbeHeaders(),
        has_http_readiness=port.number in readiness,
        has_pre_stop=port.container.pre_stop is not None,
        shown_port=port.shown,
        lacks_http=not port.takes_path,
        routed_path=suggest_page(port.routes, pod.is_health_check),
        other_ports=tuple(others[:MAX_UNCHECKED]),
    )


def _scan(pod: ServingPod, slices: Iterable[ServiceSlice]) -> dict[str, _Listing]:
    """Find the Services whose slices list the pod, by name."""
    listings: dict[str, _Listing] = {}
    others: dict[tuple[str, str, str], int] = {}  # by slice, since a list can return one twice
    for part in slices:
        if not part.service:
            continue
        uids = {endpoint.uid for endpoint in part.all}
        others[part.service, part.address_type, part.name] = len(uids - {pod.uid})
        if pod.uid in uids and len(listings) < _MAX_SERVICES:
            listing = _Listing(part.service, _HEADLESS in part.labels, part.ports or ())
            listings.setdefault(part.service, listing)
    by_family = Counter[tuple[str, str]]()
    for (service, family, _), count in others.items():
        by_family[service, family] += count
    pods = Counter[str]()
    for (service, _), count in by_family.items():  # two address families list each pod twice
        pods[service] = max(pods[service], 1 + count)
    return {name: replace(listing, pods=pods[name]) for name, listing in listings.items()}


def _why_application_unprobed(pod: ServingPod, shape: Shape) -> str | None:
    applications = (each for each in pod.own_containers if each.name == shape.application)
    return next(map(_why_unprobed, applications), None)


def _why_unprobed(container: Container) -> str | None:
    if not container.gates:
        return f"container {container.name} has no readiness probe"
    if all(probe.tcp_socket for probe in container.gates):
        return f"the readiness probe of container {container.name} only connects"
    return None
