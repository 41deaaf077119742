"""Ingresses, HTTPRoutes, Gateways and LoadBalancer Services, with the fields that are read."""

from chaosd.k8s.meta import Object, Record
from chaosd.measure.service.services import Service, ServiceSpec

GATEWAY_GROUP = "gateway.networking.k8s.io"


class BalancerAddress(Record, frozen=True):
    ip: str = ""
    hostname: str = ""


class Balancer(Record, frozen=True):
    ingress: tuple[BalancerAddress, ...] | None = None


class IngressStatus(Record, frozen=True):
    load_balancer: Balancer = Balancer()


class BackendPort(Record, frozen=True):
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
    tls: tuple[IngressTls, ...] | None = None
    rules: tuple[IngressRule, ...] | None = None


class Ingress(Object, frozen=True):
    """networking.k8s.io/v1 Ingress."""

    spec: IngressSpec = IngressSpec()
    status: IngressStatus = IngressStatus()


class BalancedSpec(ServiceSpec, frozen=True):
    load_balancer_class: str = ""


class BalancedService(Service, frozen=True):
    """A Service with the fields of the type LoadBalancer."""

    spec: BalancedSpec = BalancedSpec()


class ParentRef(Record, frozen=True):
    name: str = ""
    namespace: str = ""
    group: str = GATEWAY_GROUP
    kind: str = "Gateway"
    section_name: str = ""
    port: int = 0


class RouteFilter(Record, frozen=True):
    type: str = ""


class BackendRef(Record, frozen=True):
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
    path: PathMatch = PathMatch()
    method: str = "GET"
    headers: tuple[Record, ...] | None = None
    query_params: tuple[Record, ...] | None = None


class RouteRule(Record, frozen=True):
    matches: tuple[RouteMatch, ...] | None = None
    filters: tuple[RouteFilter, ...] | None = None
    backend_refs: tuple[BackendRef, ...] | None = None
    session_persistence: Record | None = None


class RouteSpec(Record, frozen=True):
    parent_refs: tuple[ParentRef, ...] | None = None
    hostnames: tuple[str, ...] | None = None
    rules: tuple[RouteRule, ...] | None = None


class RouteCondition(Record, frozen=True):
    type: str = ""
    status: str = ""
    observed_generation: int | None = None


class ParentStatus(Record, frozen=True):
    parent_ref: ParentRef = ParentRef()
    conditions: tuple[RouteCondition, ...] | None = None


class RouteStatus(Record, frozen=True):
    parents: tuple[ParentStatus, ...] | None = None


class HttpRoute(Object, frozen=True):
    """gateway.networking.k8s.io/v1 HTTPRoute."""

    spec: RouteSpec = RouteSpec()
    status: RouteStatus = RouteStatus()


class Listener(Record, frozen=True):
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
