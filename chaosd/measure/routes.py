"""How requests reach a pod: its Service, its port, and what chaosd may send there."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from chaosd.k8s import pods as k8s_pods
from chaosd.k8s.meta import Object, Record
from chaosd.k8s.pods import Pod, PodSpec
from chaosd.kill.measure import CHECK_PATH, Subject
from chaosd.ledger.shown import Method

SERVICE = "kubernetes.io/service-name"
"""The label by which an EndpointSlice names its Service."""
_MAX_PATH_LENGTH = 200
_HEADLESS = "service.kubernetes.io/headless"
_TLS = frozenset({"https", "wss"})
_HTTP2_ONLY = frozenset({"http2", "h2c", "grpc"})
_HTTP = frozenset({"http", "ws"}) | _TLS | _HTTP2_ONLY
_SIDECARS = ("istio-proxy", "linkerd-proxy")
_AMBIENT = "ambient.istio.io/redirection"


class CheckedPort(Record, frozen=True):
    """The port, by number or name, that a kubelet's probe checks. Its ``host`` gets no traffic."""

    port: int | str = 0
    path: str = "/"
    scheme: str = "HTTP"
    host: str = ""
    http_headers: tuple[Record, ...] | None = None
    """Only whether there are any: their values can be secrets."""
    service: str | None = None
    """The service that a gRPC probe asks about."""


class HealthCheck(Record, frozen=True):
    http_get: CheckedPort | None = None
    grpc: CheckedPort | None = None
    tcp_socket: CheckedPort | None = None
    period_seconds: int = 10
    timeout_seconds: int = 1
    failure_threshold: int = 3


class ContainerPort(k8s_pods.ContainerPort, frozen=True):
    name: str = ""


class Sleep(Record, frozen=True):
    seconds: int = 0


class Exec(Record, frozen=True):
    command: tuple[str, ...] | None = None


class Hook(Record, frozen=True):
    sleep: Sleep | None = None
    exec: Exec | None = None


class Lifecycle(Record, frozen=True):
    pre_stop: Hook | None = None


class Container(k8s_pods.Container, frozen=True):
    ports: tuple[ContainerPort, ...] | None = None
    readiness_probe: HealthCheck | None = None
    liveness_probe: HealthCheck | None = None
    startup_probe: HealthCheck | None = None
    lifecycle: Lifecycle | None = None

    @property
    def pre_stop(self) -> Hook | None:
        return self.lifecycle.pre_stop if self.lifecycle else None

    @property
    def gates(self) -> list[HealthCheck]:
        """The probes that have to pass before it is Ready."""
        return [probe for probe in (self.readiness_probe, self.startup_probe) if probe]

    def _ports_checked(self, check: CheckedPort | None) -> list[int]:
        """The port that a probe refers to, by number or by name; empty if there is none."""
        if check is None:
            return []
        if isinstance(check.port, int):
            return [check.port]
        return [port.container_port for port in self.ports or () if port.name == check.port]

    def http_probes(self) -> dict[int, CheckedPort]:
        """The HTTP requests that the kubelet sends, by port. The readiness probe's wins."""
        probes = (self.liveness_probe, self.readiness_probe)
        requests = (probe.http_get for probe in probes if probe and probe.http_get)
        return {port: request for request in requests for port in self._ports_checked(request)}

    def protocols(self) -> dict[int, str]:
        """Which kind of HTTP each port speaks, by the kubelet's probes or else by its name."""
        protocols = {
            port.container_port: protocol
            for port in reversed(self.ports or ())
            if (protocol := _parse_protocol(port.name))
        }
        for probe in filter(None, (self.readiness_probe, self.liveness_probe)):
            protocols |= dict.fromkeys(self._ports_checked(probe.grpc), "grpc")
        return protocols | {port: get.scheme.lower() for port, get in self.http_probes().items()}


class ServingSpec(PodSpec, frozen=True):
    containers: tuple[Container, ...] | None = None
    termination_grace_period_seconds: int = 30


class ServingPod(Pod, frozen=True):
    """A pod with the fields that say where it serves requests."""

    spec: ServingSpec = ServingSpec()

    @property
    def proxy(self) -> str:
        """The mesh proxy that accepts connections for its containers; "" if there is none."""
        names = {container.name for container in self.containers} & set(_SIDECARS)
        ambient = "ztunnel" if self.annotations.get(_AMBIENT) == "enabled" else ""
        return next(iter(names), ambient)


class EndpointConditions(Record, frozen=True):
    ready: bool | None = None
    serving: bool | None = None
    terminating: bool | None = None


class PodReference(Record, frozen=True):
    uid: str = ""
    name: str = ""


class Endpoint(Record, frozen=True):
    addresses: tuple[str, ...] | None = None
    conditions: EndpointConditions | None = None
    hints: dict[str, Any] | None = None
    node_name: str | None = None
    target_ref: PodReference | None = None

    @property
    def uid(self) -> str:
        """The UID of its pod."""
        return self.target_ref.uid if self.target_ref else ""

    @property
    def pod(self) -> str:
        """The name of its pod."""
        return self.target_ref.name if self.target_ref else ""

    @property
    def is_terminating(self) -> bool:
        """Whether its pod was told to stop."""
        return bool(self.conditions and self.conditions.terminating)

    @property
    def ready(self) -> bool:
        """Whether its pod is Ready and stays. Some Services say ``ready`` of all their pods."""
        conditions = self.conditions or EndpointConditions()
        serving = conditions.ready if conditions.serving is None else conditions.serving
        return serving is not False and not self.is_terminating

    @property
    def serves(self) -> bool:
        """Whether kube-proxy can send requests to it: without a ready pod, it falls back to those
        that are terminating and still pass their probe."""
        conditions = self.conditions or EndpointConditions()
        return conditions.ready is not False or bool(conditions.serving)


class EndpointPort(Record, frozen=True):
    name: str | None = None
    port: int | None = None
    protocol: str = "TCP"
    app_protocol: str | None = None


class ServiceSlice(Object, frozen=True):
    """discovery.k8s.io/v1 EndpointSlice: some of the pods that serve a Service, and where."""

    address_type: str = ""
    endpoints: tuple[Endpoint, ...] | None = None
    ports: tuple[EndpointPort, ...] | None = None

    @property
    def service(self) -> str:
        return self.labels.get(SERVICE, "")

    @property
    def all(self) -> tuple[Endpoint, ...]:
        """Its endpoints that are pods."""
        return tuple(endpoint for endpoint in self.endpoints or () if endpoint.uid)


class ServicePort(Record, frozen=True):
    port: int
    name: str = ""


class ServiceSpec(Record, frozen=True):
    cluster_ip: str = field(default="", name="clusterIP")
    selector: dict[str, str] | None = None
    ports: tuple[ServicePort, ...] | None = None
    session_affinity: str = "None"
    internal_traffic_policy: str = "Cluster"


class Service(Object, frozen=True):
    """core/v1 Service."""

    spec: ServiceSpec = ServiceSpec()

    @property
    def selector(self) -> str:
        """The label selector of its pods; "" if it has none."""
        return ",".join(f"{key}={value}" for key, value in (self.spec.selector or {}).items())

    def port(self, name: str) -> int | None:
        """The number of its port with that name."""
        return next((port.port for port in self.spec.ports or () if port.name == name), None)


class Serving(Struct, frozen=True):
    """How a pod serves requests: for ``service``, at ``port`` of ``container``.

    ``port_name`` is the Service's name for the port. ``alone`` is true if the Service has no other
    pod. ``probe_path`` is what the kubelet requests at that port.

    ``blind`` says why connections to the pod prove nothing. ``unprobed`` says why being Ready
    doesn't mean that the pod answers.
    """

    service: str = ""
    port: int = 0
    container: str = ""
    grace: float = 30
    blind: str = ""
    alone: bool = False
    port_name: str = ""
    protocol: str = "http"
    unprobed: str | None = None
    probe_path: str | None = None
    has_pre_stop: bool = False

    def is_cut_short(self, grace: float | None) -> bool:
        """Whether ``grace`` is shorter than the grace period that the pod gets in a deploy."""
        return grace is not None and grace < self.grace


class _HttpPort(Struct, frozen=True):
    """A port of a Service that speaks HTTP, and the container behind it."""

    number: int
    name: str
    container: Container
    protocol: str


class _PodPorts:
    """An index of a pod's ports. A pod and a slice can each have thousands."""

    def __init__(self, pod: ServingPod) -> None:
        containers = pod.spec.containers or ()
        self._first = containers[0] if containers else Container()
        self._protocols: dict[int, str] = {}
        self._containers: dict[int, Container] = {}
        declaring: dict[int, Container] = {}
        for container in reversed(containers):  # so that the first one wins
            protocols = container.protocols()
            self._protocols |= protocols
            self._containers |= dict.fromkeys(protocols, container)
            declaring |= {port.container_port: container for port in container.ports or ()}
        self._containers |= declaring

    def find_http(self, part: ServiceSlice) -> _HttpPort | None:
        """Find the first port of a slice that speaks HTTP.

        Metrics ports are skipped: a missed scrape is not a failed request.
        """
        for port in part.ports or ():
            name = port.name or ""
            if not port.port or port.protocol != "TCP" or "metrics" in name:
                continue
            protocol = self._protocols.get(port.port) or _parse_protocol(port.app_protocol or name)
            if protocol:
                container = self._containers.get(port.port, self._first)
                return _HttpPort(port.port, name, container, protocol)
        return None


class _Membership(Struct, frozen=True):
    """A slice that lists the pod."""

    service: str
    is_headless: bool
    port: _HttpPort | None


def serving(pod: ServingPod, slices: Iterable[ServiceSlice]) -> Serving:
    """Find where a pod serves HTTP or gRPC. chaosd connects to no other kind of port.

    Of several Services, the one with the most pods wins. In a tie, a headless one comes last.
    ``slices`` may be all of a namespace, so none is kept.
    """
    grace = pod.spec.termination_grace_period_seconds
    memberships, pods = _scan(pod, slices)
    if not memberships:
        return Serving(grace=grace, blind="it is behind no Service")
    best = min(memberships, key=lambda own: (not own.port, -pods[own.service], own.is_headless))
    service = best.service
    if (port := best.port) is None:
        probed = any(container.gates for container in pod.spec.containers or ())
        return Serving(
            service=service,
            grace=grace,
            blind=f"no port of Service {service} says that it speaks HTTP or gRPC",
            alone=pods[service] == 1,
            unprobed=None if probed else "it has no readiness probe",
        )
    request = port.container.http_probes().get(port.number)
    return Serving(
        service=service,
        port=port.number,
        container=port.container.name,
        grace=grace,
        blind=f"{pod.proxy} accepts them in its place" if pod.proxy else "",
        alone=pods[service] == 1,
        port_name=port.name,
        protocol=port.protocol,
        unprobed=_why_unprobed(port.container),
        probe_path=request.path if request else None,
        has_pre_stop=port.container.pre_stop is not None,
    )


def _scan(
    pod: ServingPod, slices: Iterable[ServiceSlice]
) -> tuple[list[_Membership], Counter[str]]:
    """Return the slices that list the pod, and how many pods each of their Services has."""
    ports = _PodPorts(pod)
    memberships = []
    others: dict[tuple[str, str, str], int] = {}  # by slice, since a list can return one twice
    for part in slices:
        if not part.service:
            continue
        uids = {endpoint.uid for endpoint in part.all}
        others[part.service, part.address_type, part.name] = len(uids - {pod.uid})
        if pod.uid in uids:
            is_headless = _HEADLESS in part.labels
            memberships.append(_Membership(part.service, is_headless, ports.find_http(part)))
    by_family = Counter[tuple[str, str]]()
    for (service, family, _), count in others.items():
        by_family[service, family] += count
    pods = Counter[str]()
    for (service, _), count in by_family.items():  # two address families list each pod twice
        pods[service] = max(pods[service], 1 + count)
    return memberships, pods


def _why_unprobed(container: Container) -> str | None:
    if not container.gates:
        return f"container {container.name} has no readiness probe"
    if all(probe.tcp_socket for probe in container.gates):
        return f"the readiness probe of container {container.name} only connects"
    return None


def _parse_protocol(name: str) -> str | None:
    """The kind of HTTP in a port's name or ``appProtocol``: ``http-web``, ``kubernetes.io/h2c``."""
    word = name.lower().rpartition("/")[2].partition("-")[0]
    return word if word in _HTTP else None


class Request(Struct, frozen=True):
    """A GET of ``path``, which names ``host``. With ``strict``, an answer of 5xx is a failure."""

    path: str
    host: str
    tls: bool = False
    strict: bool = False


class Route(Struct, frozen=True):
    """How the Service check measures, and ``why`` not by a better method. With ``ENDPOINTS`` it
    sends nothing, and has no address. With ``only_requests``, no try is a bare connection."""

    method: Method = Method.ENDPOINTS
    why: str = ""
    address: str = ""
    port: int = 0
    request: Request | None = None
    only_requests: bool = False


def route_of(
    subject: Subject,
    served: Serving,
    service: Service,
    endpoints: Sequence[Endpoint],
    workload_pods: Iterable[Pod],
) -> Route:
    """Choose how to try a Service that has these ``endpoints``."""
    spec = service.spec
    port = service.port(served.port_name)
    if why := why_not_dialed(service, endpoints, workload_pods):
        return Route(why=f"Service {service.name} {why}")
    if port is None:
        return Route(why=f"Service {service.name} has just changed its ports")
    request, why = _choose_request(subject, served, f"{service.name}.{service.namespace}.svc")
    if request and request.strict:
        return Route(Method.PATH, address=spec.cluster_ip, port=port, request=request)
    if served.blind:  # a sidecar accepts each connection, and answers each request somehow
        return Route(why=f"connections prove nothing, because {served.blind}")
    if subject.freezes and request is None:
        return Route(why=_why_no_request(subject, why))
    return Route(
        Method.PROBE_PATH if request else Method.CONNECTIONS,
        why=why,
        address=spec.cluster_ip,
        port=port,
        request=request,
        only_requests=subject.freezes,
    )


def _why_no_request(subject: Subject, why: str) -> str:
    """Say why a freeze is not measured. Connections would only fill the frozen pod's backlog."""
    why = why or "the policy asks only for connections"
    advice = f" (name a path in the annotation {CHECK_PATH})" if subject.path is None else ""
    return f"a frozen server still accepts connections, and {why}{advice}"


def describe_change(before: Service, now: Service | None, served: Serving) -> str | None:
    """Say how a Service has changed, if its callers may now end up elsewhere."""
    if now is None or now.uid != before.uid:
        return f"Service {before.name} was deleted during the check"
    if now.spec.selector != before.spec.selector:
        changed = "selector"
    elif now.port(served.port_name) != before.port(served.port_name):
        changed = "port"
    elif replace(now.spec, ports=None) != replace(before.spec, ports=None):
        changed = "routing"
    else:
        return None
    return f"the {changed} of Service {before.name} changed during the check"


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
    addresses = {pod.uid: set(pod.ips) for pod in workload_pods}
    for endpoint in endpoints:
        known = addresses.get(endpoint.uid)
        if known is None or not known.issuperset(endpoint.addresses or ()):
            return "also has endpoints that are not this workload's pods"
    sticky = spec.session_affinity != "None" or spec.internal_traffic_policy != "Cluster"
    if sticky or any(endpoint.hints for endpoint in endpoints):
        return "sends each caller to only some of its pods"
    return None


def _choose_request(subject: Subject, served: Serving, host: str) -> tuple[Request | None, str]:
    """Return the configured request, or None and the reason why it can't be sent, if any."""
    if subject.path is None and not subject.requests:
        return None, ""
    if served.protocol in _HTTP2_ONLY:
        return None, f"port {served.port} speaks {served.protocol}, so no GET is sent"
    tls = served.protocol in _TLS
    if subject.path is not None:
        if is_path(subject.path):
            return Request(subject.path, host, tls, strict=True), ""
        wanted = f"start with /, and have at most {_MAX_PATH_LENGTH} ASCII characters and no space"
        return None, f"the annotation {CHECK_PATH} must {wanted}"
    path = "/" + (served.probe_path or "").removeprefix("/")
    if served.probe_path is None or not is_path(path):
        return None, f"container {served.container} has no HTTP probe at port {served.port}"
    return Request(path, host, tls), ""


def is_path(text: str) -> bool:
    """Whether the text is safe to use as the path in an HTTP request line."""
    is_short = len(text) <= _MAX_PATH_LENGTH
    return is_short and text.startswith("/") and all("!" <= char <= "~" for char in text)
