"""What chaosd may send to a Service, and why not more.

Behind a proxy, the request is the owner's path, or else that of the application's readiness,
liveness or startup probe. A gRPC port gets the health call instead.

Many applications refuse an unknown ``Host``, or redirect to HTTPS. So the ``Host`` and
``X-Forwarded-Proto`` of the application's probe go with the probe's path, the owner's path and the
slow path. No other header of a probe is sent, and none to a front door.
"""

import hashlib
from collections.abc import Iterable, Sequence

from msgspec import Struct
from msgspec.structs import replace

from chaosd.k8s.mesh import only_relays_tcp, service_proxy
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.k8s.owner_values import PATH_RULE, is_path
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.proxied import Proxied, Reach
from chaosd.ledger.shown import CheckCause, Method
from chaosd.measure.service.containers import HTTP2_ONLY, TLS, ProbeHeaders
from chaosd.measure.service.routing import has_sessions, is_node_local
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.services import Endpoint, Service
from chaosd.measure.why import Why, blame_path, blame_service

HEALTH_CALL = "/grpc.health.v1.Health/Check"


class Request(Struct, frozen=True):
    """A GET of ``path``, which names ``host``. With ``strict``, 4xx and 5xx are failures.

    With ``grpc``, it is gRPC's health call instead.
    """

    path: str
    host: str
    tls: bool = False
    strict: bool = False
    grpc: bool = False
    is_proxied: bool = False
    """Whether it goes through a proxy, whose own errors are failures."""
    expects_mark: bool = False
    """Whether Envoy has marked earlier answers as passed on, so that an unmarked 503 is its own."""
    is_routed_by_host: bool = False
    """Whether chaosd's own sidecar may choose the pod by ``host``, as Istio's does."""
    headers: ProbeHeaders = ProbeHeaders()
    """The headers of the pod's probe, which a suggested probe needs too."""

    def with_headers(self, headers: ProbeHeaders, subject: Subject) -> Request:
        """The same request with a probe's headers."""
        return replace(self, host=choose_host(self.host, headers, subject), headers=headers)

    def to_pod(self, address: str) -> Request:
        """The same request for one pod. With the Service's name, it might reach any of them."""
        if self.tls or not self.is_routed_by_host:
            return self
        return replace(self, host=f"[{address}]" if ":" in address else address)

    def with_slash(self) -> Request:
        """The same request, with a slash at the end of its path."""
        path, mark, query = self.path.partition("?")
        return replace(self, path=f"{path}/{mark}{query}")


def choose_host(default: str, headers: ProbeHeaders, subject: Subject) -> str:
    """Return the probe's ``Host``, unless chaosd may be in a mesh."""
    # chaosd's own sidecar routes by Host, so a tenant's could lead to any Service.
    return headers.host if headers.host and not subject.why_blind else default


class Route(Struct, frozen=True):
    """How the Service check measures, and ``why`` not by a better method. With ``ENDPOINTS`` it
    sends nothing, and has no address. With ``only_requests``, no try is a bare connection."""

    method: Method = Method.ENDPOINTS
    why: str = ""
    address: str = ""
    port: int = 0
    request: Request | None = None
    only_requests: bool = False
    cause: CheckCause | None = None
    proxied: Proxied | None = None
    fallback: Route | None = None
    """The route to take instead, unless the first request answers 2xx."""

    @property
    def reaches_application(self) -> bool:
        """False if a proxy may answer the tries by itself, so that only their failures count."""
        return self.proxied is None or self.proxied.is_proof

    @property
    def is_aimed_at_application(self) -> bool:
        """Whether it has a proxy, and a request that is meant to get past that."""
        return self.proxied is not None and self.proxied.request is not None

    @property
    def is_all_requests(self) -> bool:
        return self.method is Method.PATH or self.is_aimed_at_application

    def without_request(self, why: Why, *, can_connect: bool) -> Route:
        """What is left if its request is refused. ``can_connect``: connections show something."""
        proxied = self.proxied and Proxied(Reach.NO_REQUEST, self.proxied.container)
        if self.only_requests or not can_connect:
            return Route(why=why.text, cause=why.cause, proxied=proxied)
        route = replace(self, why=why.text, cause=why.cause or self.cause)
        return replace(route, method=Method.CONNECTIONS, request=None, proxied=proxied)

    @classmethod
    def unused(cls, why: Why) -> Route:
        """A route on which nothing is sent."""
        return cls(why=why.text, cause=why.cause)


def choose_route(
    subject: Subject,
    served: Serving,
    service: Service,
    endpoints: Sequence[Endpoint],
    workload_pods: Iterable[Pod],
) -> Route:
    """Choose how to try a Service that has these ``endpoints``."""
    port = service.port(served.port_name)
    if problem := why_not_dialed(service, endpoints, workload_pods):
        return Route.unused(blame_service(service.name, problem))
    if port is None:
        return Route.unused(blame_service(service.name, "has just changed its ports"))
    host = f"{service.name}.{service.namespace}.svc"
    target = Route(address=service.spec.cluster_ip, port=port)
    route = _route_to_listener(subject, served, host, target)
    if served.shape.proxy or served.why_blind:
        route = _route_past_proxy(subject, served, host, target, route)
    if route.proxied and served.shape.mesh and only_relays_tcp(served.shape.mesh):
        route = replace(route, proxied=replace(route.proxied, only_relays_tcp=True))
    if subject.why_blind and route.request:
        return replace(route, request=replace(route.request, is_routed_by_host=True))
    # The proxy of a Service is the same for all callers.
    if route.proxied and route.request and served.shape.mesh not in (None, service_proxy(service)):
        return replace(route, proxied=replace(route.proxied, is_outside_mesh=True))
    return route


def _route_past_proxy(
    subject: Subject, served: Serving, host: str, target: Route, to_proxy: Route
) -> Route:
    """Choose a request that the application must answer, or else fall back ``to_proxy``."""
    if (own := to_proxy.request) and not own.grpc:
        to_proxy = replace(to_proxy, request=replace(own, is_proxied=True))
    if own and own.strict:
        return replace(to_proxy, proxied=_trust(subject, served, own))
    shape = served.shape
    to_proxy = replace(to_proxy, proxied=Proxied(Reach.NO_REQUEST, shape.front))
    if to_proxy.cause is CheckCause.OWNERS_PATH:
        return to_proxy
    request = _application_request(subject, served, host)
    if request is None:
        why = f"no probe of container {shape.application} can be sent through the proxy"
        return replace(to_proxy, why=why) if shape.front else to_proxy
    if subject.path is None and not subject.requests:
        return replace(to_proxy, proxied=Proxied(Reach.NOT_ASKED, shape.front))
    return replace(
        target,
        method=Method.PROBE_PATH,
        request=request,
        only_requests=subject.freezes,
        proxied=_trust(subject, served, request),
        fallback=to_proxy,
    )


def _application_request(subject: Subject, served: Serving, host: str) -> Request | None:
    shape = served.shape
    if served.protocol in HTTP2_ONLY:
        return Request(HEALTH_CALL, host, grpc=True, is_proxied=True) if shape.passes_grpc else None
    if shape.path is None:
        return None
    request = Request(shape.path, host, served.protocol in TLS, is_proxied=True)
    return request.with_headers(shape.headers, subject)


def _trust(subject: Subject, served: Serving, request: Request) -> Proxied:
    """Trust a request unless a kill has refuted it. Its query may be a secret, so it is hashed."""
    digest = hashlib.sha256(f"{served.port}{request.path}".encode()).hexdigest()[:8]
    reach = Reach.DISCREDITED if digest in subject.refuted else Reach.TRUSTED
    return Proxied(reach, served.shape.front, digest)


def _route_to_listener(subject: Subject, served: Serving, host: str, target: Route) -> Route:
    """Choose how to try whatever listens at the Service's port."""
    request, why = _choose_request(subject, served, host)
    if request and request.strict:
        return replace(target, method=Method.PATH, request=request)
    if served.why_blind:  # a sidecar accepts each connection, and answers each request somehow
        if why and why.cause is CheckCause.OWNERS_PATH:
            return Route.unused(why)
        return Route(why=f"connections prove nothing, because {served.why_blind}")
    if subject.freezes and request is None:
        return Route(why=_why_no_request(subject, why), cause=why.cause if why else None)
    return Route(
        Method.PROBE_PATH if request else Method.CONNECTIONS,
        why=why.text if why else "",
        cause=why.cause if why else None,
        address=target.address,
        port=target.port,
        request=request,
        only_requests=subject.freezes,
    )


def _why_no_request(subject: Subject, why: Why | None) -> str:
    """Say why a freeze is not measured. Connections would only fill the frozen pod's backlog."""
    why = why or Why("the policy asks only for connections")
    advice = f" (name a path in the annotation {CHECK_PATH})" if subject.path is None else ""
    return f"a frozen server still accepts connections, and {why}{advice}"


def describe_change(before: Service, now: Service | None, served: Serving) -> Why | None:
    """Say how a Service has changed, if its callers may now end up elsewhere."""
    if now is None or now.uid != before.uid:
        return blame_service(before.name, "was deleted during the check")
    if now.spec.selector != before.spec.selector:
        changed = "selector"
    elif now.port(served.port_name) != before.port(served.port_name):
        changed = "port"
    elif replace(now.spec, ports=None) != replace(before.spec, ports=None):
        changed = "routing"
    else:
        return None
    return Why(f"the {changed} of Service {before.name} changed during the check")


def why_not_dialed(
    service: Service, endpoints: Sequence[Endpoint], workload_pods: Iterable[Pod]
) -> str | None:
    """Say why traffic to the Service would reach other pods, or not show what callers get."""
    spec = service.spec
    if spec.cluster_ip in ("", "None"):
        return "has no cluster IP"
    if not service.selector:
        return "has no selector"
    # A pod's address is what its kubelet says: others may write EndpointSlices.
    addresses: dict[str, set[str]] = {}
    for pod in workload_pods:
        addresses.setdefault(pod.uid, set()).update(pod.ips)
    for endpoint in endpoints:
        known = addresses.get(endpoint.uid)
        if known is None or not known.issuperset(endpoint.addresses or ()):
            return "also has endpoints that are not this workload's pods"
    if (
        has_sessions(service)
        or is_node_local(service)
        or any(endpoint.hints for endpoint in endpoints)
    ):
        return "sends each caller to only some of its pods"
    return None


def _choose_request(
    subject: Subject, served: Serving, host: str
) -> tuple[Request | None, Why | None]:
    """Return the configured request, or None and the reason why it can't be sent, if any."""
    if subject.path is None and not subject.requests:
        return None, None
    if served.protocol in HTTP2_ONLY:
        return Request(HEALTH_CALL, host, grpc=True), None
    tls = served.protocol in TLS
    if subject.path is not None:
        if is_path(subject.path):
            request = Request(subject.path, host, tls, strict=True)
            return request.with_headers(served.shape.headers, subject), None
        return None, blame_path(f"must {PATH_RULE}")
    path = "/" + (served.probe_path or "").removeprefix("/")
    if served.probe_path is None or not is_path(path):
        return None, Why(f"container {served.container} has no HTTP probe at port {served.port}")
    return Request(path, host, tls).with_headers(served.probe_headers, subject), None
