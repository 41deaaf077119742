"""What a pod says about how it serves: its containers with their ports, probes and hooks."""

import posixpath
import re
from collections.abc import Set
from urllib.parse import unquote

from msgspec import Struct, field
from msgspec.structs import force_setattr

from chaosd.k8s import pods as k8s_pods
from chaosd.k8s.mesh import mesh_sidecars
from chaosd.k8s.meta import Record
from chaosd.k8s.pods import Pod, PodSpec
from chaosd.k8s.probe_timing import ProbeTiming

TLS = frozenset({"https", "wss"})
HTTP2_ONLY = frozenset({"http2", "h2c", "grpc"})
_HTTP = frozenset({"http", "ws"}) | TLS | HTTP2_ONLY
_FOR_METRICS = frozenset({"metric", "metrics", "exporter", "prom", "prometheus", "telemetry"})
_FOR_OPERATORS = frozenset(
    {"admin", "debug", "health", "healthz", "management", "mgmt", "pprof", "probe", "stats"}
    | {"actuator", "monitor", "monitoring", "status"}
)
_HOST = re.compile(r"[\w-]{1,63}(\.[\w-]{1,63}){0,9}(:[0-9]{1,5})?", re.ASCII)
_SAFE_HEADERS = {"host": _HOST, "x-forwarded-proto": re.compile("https?", re.ASCII | re.IGNORECASE)}
_PATH_IN_COMMAND = re.compile(
    r"(?:://|localhost|127\.0\.0\.1|:[0-9]{2})[^/\s]{0,100}(/[^\s'\"`|&<>)]*)"
)
_TRANSPORTS = {"scheme": "HTTPS", "protocol": "HTTP2", "mode": "TLS"}
"""The value of each of a probe's settings that isn't its default."""
_HTTP_IN_COMMAND = re.compile(r"https?://|\b(curl|wget)\b")
SUGGESTED_STARTUP = ProbeTiming(period=2, timeout=2, threshold=300)
"""The timing of the startup probe that chaosd suggests. It is patient, because a startup probe that
gives up has the container restarted."""


def bare_path(path: str) -> str:
    """Return a path in one spelling, without what rarely selects another handler.

    That is a query, a last slash, dot segments, percent-encoding, and case.
    """
    decoded = unquote(re.split(r"[?#;]", path, maxsplit=1)[0])
    return posixpath.normpath("/" + decoded.lstrip("/")).lower()


class Header(Record, frozen=True):
    """A probe's header. Only those that chaosd sends keep their value: others can be secrets."""

    name: str = ""
    value: str = ""

    def __post_init__(self) -> None:
        valid = _SAFE_HEADERS.get(self.name.lower())
        if valid is None or not valid.fullmatch(self.value):
            force_setattr(self, "value", "")


class ProbeHeaders(Struct, frozen=True):
    """A probe's ``Host`` and ``X-Forwarded-Proto``, without which many servers refuse a request."""

    host: str | None = None
    proto: str | None = None

    def as_settings(self) -> dict[str, list[dict[str, str]]]:
        """The part of an ``httpGet`` that sets these headers; empty without any."""
        values = {"Host": self.host, "X-Forwarded-Proto": self.proto}
        headers = [{"name": name, "value": value} for name, value in values.items() if value]
        return {"httpHeaders": headers} if headers else {}


class ProbeHandler(Record, frozen=True):
    """The port, by number or name, that a kubelet's probe checks. Its ``host`` gets no traffic."""

    port: int | str = 0
    path: str = "/"
    scheme: str = "HTTP"
    host: str = ""
    http_headers: tuple[Header, ...] | None = None
    service: str | None = None
    """The service that a gRPC probe asks about."""
    protocol: str | None = None
    """``HTTP2`` if an HTTP probe speaks HTTP/2 without TLS. The default is ``HTTP1``."""
    mode: str | None = None
    """``TLS`` if a gRPC probe uses that. The default is ``Plaintext``."""

    @property
    def spoken(self) -> str:
        """The kind of HTTP that an HTTP probe speaks: ``http``, ``https`` or ``h2c``."""
        return "h2c" if self.protocol == "HTTP2" else self.scheme.lower()

    @property
    def transport(self) -> dict[str, str]:
        """The settings that a copy of it needs to connect in the same way."""
        settings = {"scheme": self.scheme, "protocol": self.protocol, "mode": self.mode}
        return {key: value for key, value in _TRANSPORTS.items() if settings[key] == value}

    @property
    def absolute_path(self) -> str:
        return "/" + self.path.removeprefix("/")

    @property
    def bare_path(self) -> str:
        return bare_path(self.path)

    @property
    def headers(self) -> ProbeHeaders:
        valid = (header for header in reversed(self.http_headers or ()) if header.value)
        values = {header.name.lower(): header.value for header in valid}
        return ProbeHeaders(values.get("host"), values.get("x-forwarded-proto"))


class Exec(Record, frozen=True):
    command: tuple[str, ...] | None = None


class ContainerProbe(Record, frozen=True):
    http_get: ProbeHandler | None = None
    grpc: ProbeHandler | None = None
    tcp_socket: ProbeHandler | None = None
    exec: Exec | None = None
    period_seconds: int = 10
    timeout_seconds: int = 1
    failure_threshold: int = 3
    termination_grace_period_seconds: int | None = None

    @property
    def bare_paths(self) -> set[str]:
        """The paths that it requests, by itself or with a command such as ``curl``."""
        if self.http_get:
            return {self.http_get.bare_path}
        command = " ".join(self.exec.command or ()) if self.exec else ""
        paths = {*map(bare_path, _PATH_IN_COMMAND.findall(command))}
        # A URL without a path, as in `curl localhost:8080`, requests the root.
        return {"/"} if not paths and _HTTP_IN_COMMAND.search(command) else paths

    @property
    def timing(self) -> ProbeTiming:
        return ProbeTiming(self.period_seconds, self.timeout_seconds, self.failure_threshold)


class ContainerPort(k8s_pods.ContainerPort, frozen=True):
    name: str = ""
    protocol: str = "TCP"


class Sleep(Record, frozen=True):
    seconds: int = 0


class Hook(Record, frozen=True):
    sleep: Sleep | None = None
    exec: Exec | None = None


class Lifecycle(Record, frozen=True):
    pre_stop: Hook | None = None


class Container(k8s_pods.Container, frozen=True):
    ports: tuple[ContainerPort, ...] | None = None
    readiness_probe: ContainerProbe | None = None
    liveness_probe: ContainerProbe | None = None
    startup_probe: ContainerProbe | None = None
    lifecycle: Lifecycle | None = None

    @property
    def pre_stop(self) -> Hook | None:
        return self.lifecycle.pre_stop if self.lifecycle else None

    @property
    def gates(self) -> list[ContainerProbe]:
        """The probes that have to pass before it is Ready."""
        return [probe for probe in (self.readiness_probe, self.startup_probe) if probe]

    @property
    def probes(self) -> list[ContainerProbe]:
        return [*self.gates, *filter(None, [self.liveness_probe])]

    @property
    def health_paths(self) -> set[str]:
        """The paths of its health checks, as :func:`bare_path` spells them."""
        startup = self.startup_probe
        # The startup probe that chaosd suggests waits for the page that has failed. That is still
        # a page, or the fix could never earn a pass.
        if startup and startup.timing == SUGGESTED_STARTUP:
            startup = None
        probes = (self.readiness_probe, self.liveness_probe, startup)
        return {path for probe in probes if probe for path in probe.bare_paths}

    @property
    def tcp_ports(self) -> list[ContainerPort]:
        return [port for port in self.ports or () if port.protocol in ("", "TCP")]

    @property
    def port_numbers(self) -> set[int]:
        """The TCP ports that the container declares."""
        return {port.container_port for port in self.tcp_ports}

    @property
    def probed_ports(self) -> set[int]:
        checks = (probe.http_get or probe.grpc or probe.tcp_socket for probe in self.probes)
        return {port for check in checks for port in self._ports_checked(check)}

    def http_probes_at(self, ports: Set[int]) -> list[ProbeHandler]:
        """The requests that the kubelet keeps sending to these ports, for readiness first."""
        probes = (self.readiness_probe, self.liveness_probe)
        requests = (probe.http_get for probe in probes if probe and probe.http_get)
        return [get for get in requests if not ports.isdisjoint(self._ports_checked(get))]

    def startup_requests(self) -> dict[int, ProbeHandler]:
        """The HTTP request of its startup probe, by port."""
        request = self.startup_probe.http_get if self.startup_probe else None
        return dict.fromkeys(self._ports_checked(request), request) if request else {}

    def requests_at(self, ports: Set[int]) -> list[ProbeHandler]:
        """Like :meth:`http_probes_at`, and last the startup probe's, which may cost more."""
        at_startup = (get for port, get in self.startup_requests().items() if port in ports)
        return [*self.http_probes_at(ports), *at_startup]

    def _ports_checked(self, check: ProbeHandler | None) -> list[int]:
        """The port that a probe refers to, by number or by name; empty if there is none."""
        if check is None:
            return []
        if isinstance(check.port, int):
            return [check.port]
        return [port.container_port for port in self.ports or () if port.name == check.port]

    def http_probes(self) -> dict[int, ProbeHandler]:
        """The HTTP requests that the kubelet sends, by port. The readiness probe's wins."""
        probes = (self.liveness_probe, self.readiness_probe)
        requests = (probe.http_get for probe in probes if probe and probe.http_get)
        return {port: request for request in requests for port in self._ports_checked(request)}

    def protocols(self) -> dict[int, str]:
        """Which kind of HTTP each port speaks, by the kubelet's probes or else by its name."""
        protocols = {
            port.container_port: protocol
            for port in reversed(self.ports or ())
            if (protocol := parse_protocol(port.name))
        }
        for probe in filter(None, (self.readiness_probe, self.liveness_probe)):
            protocols |= dict.fromkeys(self._ports_checked(probe.grpc), "grpc")
        # A port that answers both versions of HTTP counts as HTTP/1.1, which can request a path.
        probes = filter(None, (self.liveness_probe, self.readiness_probe))
        requests = (probe.http_get for probe in probes if probe.http_get)
        for request in sorted(requests, key=lambda request: request.spoken not in HTTP2_ONLY):
            protocols |= dict.fromkeys(self._ports_checked(request), request.spoken)
        return protocols


class ServingSpec(PodSpec, frozen=True):
    containers: tuple[Container, ...] | None = None
    init_containers: tuple[Container, ...] | None = None
    termination_grace_period_seconds: int = 30


class ServingPod(Pod, frozen=True):
    """A pod with the fields that say where it serves requests."""

    spec: ServingSpec = ServingSpec()

    @property
    def own_containers(self) -> tuple[Container, ...]:
        """Its containers, without native sidecars and without the proxy of a mesh."""
        proxies = mesh_sidecars(self.containers)
        return tuple(own for own in self.spec.containers or () if own.name not in proxies)

    def is_health_check(self, path: str | None, *, is_url: bool = False) -> bool:
        """Whether a probe requests this path, even if it is ``/``.

        Any port counts, because a proxy in the pod may pass the request on. With ``is_url``, an
        ingress may remove a prefix on the way.
        """
        if path is None:
            return False
        asked = bare_path(path)
        containers = (*self.own_containers, *(self.spec.init_containers or ()))
        probed = {each for container in containers for each in container.health_paths}
        return asked in probed or (is_url and asked.endswith(tuple(probed)))


class Patchable(Struct, frozen=True):
    """What a patch of a pod's template can use."""

    containers: tuple[str, ...] = ()
    """The containers that no webhook has injected, in the template's order. Empty if unknown."""
    has_sleep_action: bool = True
    failed_sleeps: dict[str, int] = field(default_factory=dict)
    """The seconds of each sleep command that didn't wait, by container. These can be replaced."""

    def is_injected(self, name: str) -> bool:
        """Whether the template is known to lack this container."""
        return bool(self.containers) and name not in self.containers


def parse_protocol(name: str) -> str | None:
    """The kind of HTTP in a port's name or ``appProtocol``: ``http-web``, ``kubernetes.io/h2c``."""
    word = name.lower().rpartition("/")[2].partition("-")[0]
    return word if word in _HTTP else None


def is_for_operators(*names: str) -> bool:
    """Whether one of a port's names suggests that callers don't use it, as ``admin-http`` does."""
    split = (name.lower().split("-") for name in names)
    return any(_FOR_METRICS & {*words} or _FOR_OPERATORS & {*words[-2:]} for words in split)


def parse_last_word(*names: str) -> str | None:
    """The kind of HTTP that ends one of a port's names, as in ``menu-https``.

    None if the port is for operators.
    """
    if is_for_operators(*names):
        return None
    last_words = (name.lower().rpartition("-")[2] for name in names)
    return next((word for word in last_words if word in _HTTP), None)
