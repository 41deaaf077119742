"""The Kubernetes objects that lead outside traffic to a Service, as the API server returns them.

These are Ingresses, LoadBalancer Services, and Gateway API's HTTPRoutes and Gateways. chaosd reads
them to find the load balancer in front of a workload, and sends test requests through it while it
evicts a pod. Nothing is decided here. Each class mirrors a part of an object, with only the fields
that chaosd reads, under Kubernetes' names in snake case. An object's parts come before it.

``Record`` maps those names to the API's camel case. ``Object`` is a ``Record`` with metadata.
"""

from chaosd.k8s.meta import Object, Record
from chaosd.measure.service.services import Service, ServiceSpec

GATEWAY_GROUP = "gateway.networking.k8s.io"


# Ingress and its parts. The status has the balancer's addresses, and the spec has the rules.


class BalancerAddress(Record, frozen=True):
    ip: str = ""
    hostname: str = ""


class Balancer(Record, frozen=True):
    ingress: tuple[BalancerAddress, ...] | None = None


class IngressStatus(Record, frozen=True):
    load_balancer: Balancer = Balancer()


class BackendPort(Record, frozen=True):
    """A port of a Service, by either its name or its number."""

    name: str = ""
    number: int = 0


class BackendService(Record, frozen=True):
    name: str = ""
    port: BackendPort = BackendPort()


class IngressBackend(Record, frozen=True):
    service: BackendService = BackendService()


class IngressPath(Record, frozen=True):
    path: str = ""
    path_type: str = ""
    """``Exact``, ``Prefix`` or ``ImplementationSpecific``."""
    backend: IngressBackend = IngressBackend()


class IngressPaths(Record, frozen=True):
    paths: tuple[IngressPath, ...] | None = None


class IngressRule(Record, frozen=True):
    host: str = ""
    http: IngressPaths = IngressPaths()


class IngressTls(Record, frozen=True):
    hosts: tuple[str, ...] | None = None


class IngressSpec(Record, frozen=True):
    ingress_class_name: str = ""
    default_backend: IngressBackend | None = None
    """Gets the requests that no rule matches."""
    tls: tuple[IngressTls, ...] | None = None
    rules: tuple[IngressRule, ...] | None = None


class Ingress(Object, frozen=True):
    """networking.k8s.io/v1 Ingress."""

    spec: IngressSpec = IngressSpec()
    status: IngressStatus = IngressStatus()


# The Service of the type LoadBalancer.


class BalancedSpec(ServiceSpec, frozen=True):
    load_balancer_class: str = ""


class BalancedService(Service, frozen=True):
    """A Service with the fields of the type LoadBalancer."""

    spec: BalancedSpec = BalancedSpec()


# HTTPRoute and its parts. It attaches to Gateways, its parents, and maps requests to Services.


class ParentRef(Record, frozen=True):
    """The Gateway that a route attaches to. A mesh's route names a Service instead.

    An empty ``namespace`` is the route's. ``section_name`` and ``port`` choose listeners, if set.
    """

    name: str = ""
    namespace: str = ""
    group: str = GATEWAY_GROUP
    kind: str = "Gateway"
    section_name: str = ""
    port: int = 0


class RouteFilter(Record, frozen=True):
    """A step that changes a request or its answer, such as ``URLRewrite``."""

    type: str = ""


class BackendRef(Record, frozen=True):
    """Where a rule sends requests. With a ``weight`` of 0, this backend gets none."""

    name: str = ""
    namespace: str = ""
    group: str = ""
    kind: str = "Service"
    port: int = 0
    weight: int = 1
    filters: tuple[RouteFilter, ...] | None = None


class PathMatch(Record, frozen=True):
    type: str = "PathPrefix"
    value: str = "/"


class RouteMatch(Record, frozen=True):
    """Which requests a rule gets. Of headers and query, chaosd only reads whether any are named."""

    path: PathMatch = PathMatch()
    method: str = "GET"
    """A match without a method takes all. chaosd only asks whether it takes a GET."""
    headers: tuple[Record, ...] | None = None
    query_params: tuple[Record, ...] | None = None


class RouteRule(Record, frozen=True):
    matches: tuple[RouteMatch, ...] | None = None
    filters: tuple[RouteFilter, ...] | None = None
    backend_refs: tuple[BackendRef, ...] | None = None
    session_persistence: Record | None = None
    """Set for sticky sessions. Its contents aren't read."""


class RouteSpec(Record, frozen=True):
    parent_refs: tuple[ParentRef, ...] | None = None
    hostnames: tuple[str, ...] | None = None
    rules: tuple[RouteRule, ...] | None = None


class RouteCondition(Record, frozen=True):
    type: str = ""
    status: str = ""
    observed_generation: int | None = None


class ParentStatus(Record, frozen=True):
    """What one Gateway's controller says about the route, such as whether it is ``Accepted``."""

    parent_ref: ParentRef = ParentRef()
    conditions: tuple[RouteCondition, ...] | None = None


class RouteStatus(Record, frozen=True):
    parents: tuple[ParentStatus, ...] | None = None


class HttpRoute(Object, frozen=True):
    """gateway.networking.k8s.io/v1 HTTPRoute."""

    spec: RouteSpec = RouteSpec()
    status: RouteStatus = RouteStatus()


# Gateway and its parts. The status has the balancer's addresses, and listeners have the ports.


class Listener(Record, frozen=True):
    """One port of a Gateway. Without a ``hostname``, it accepts all hosts."""

    name: str = ""
    hostname: str = ""
    port: int = 0
    protocol: str = ""


class GatewaySpec(Record, frozen=True):
    gateway_class_name: str = ""
    listeners: tuple[Listener, ...] | None = None


class GatewayAddress(Record, frozen=True):
    value: str = ""


class GatewayStatus(Record, frozen=True):
    addresses: tuple[GatewayAddress, ...] | None = None


class Gateway(Object, frozen=True):
    """gateway.networking.k8s.io/v1 Gateway."""

    spec: GatewaySpec = GatewaySpec()
    status: GatewayStatus = GatewayStatus()
