"""Services and their EndpointSlices, with the fields that the Service check reads."""

from typing import Any

from msgspec import field

from chaosd.k8s.endpoints import EndpointPort
from chaosd.k8s.meta import Object, Record

SERVICE_NAME_LABEL = "kubernetes.io/service-name"
"""The label by which an EndpointSlice names its Service."""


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
    def serves(self) -> bool:
        """Whether its pod passes its probe. Without a ready pod, kube-proxy falls back to those
        that are terminating and still do.

        With ``publishNotReadyAddresses``, the condition ``ready`` is true of all pods.
        """
        conditions = self.conditions or EndpointConditions()
        return (conditions.ready if conditions.serving is None else conditions.serving) is not False

    @property
    def ready(self) -> bool:
        """Whether its pod is Ready and stays."""
        return self.serves and not self.is_terminating

    @property
    def gets_requests(self) -> bool:
        """Whether kube-proxy can send requests to it, whether it serves or not."""
        return self.serves or (self.conditions or EndpointConditions()).ready is not False


class ServiceSlice(Object, frozen=True):
    """discovery.k8s.io/v1 EndpointSlice: some of the pods that serve a Service, and where."""

    address_type: str = ""
    endpoints: tuple[Endpoint, ...] | None = None
    ports: tuple[EndpointPort, ...] | None = None

    @property
    def service(self) -> str:
        return self.labels.get(SERVICE_NAME_LABEL, "")

    @property
    def all(self) -> tuple[Endpoint, ...]:
        """Its endpoints that are pods."""
        return tuple(endpoint for endpoint in self.endpoints or () if endpoint.uid)


class ServicePort(Record, frozen=True):
    port: int
    name: str = ""


class ServiceSpec(Record, frozen=True):
    type: str = "ClusterIP"
    cluster_ip: str = field(default="", name="clusterIP")
    selector: dict[str, str] | None = None
    ports: tuple[ServicePort, ...] | None = None
    session_affinity: str = "None"
    internal_traffic_policy: str = "Cluster"
    publish_not_ready_addresses: bool = False


class ServiceAddress(Record, frozen=True):
    ip: str = ""
    hostname: str = ""
    ip_mode: str = "VIP"


class ServiceBalancer(Record, frozen=True):
    ingress: tuple[ServiceAddress, ...] | None = None

    @property
    def is_bypassed(self) -> bool:
        """kube-proxy sends its IP straight to the pods, unless the mode is Proxy (KEP-1860)."""
        return any(entry.ip and entry.ip_mode != "Proxy" for entry in self.ingress or ())


class ServiceStatus(Record, frozen=True):
    load_balancer: ServiceBalancer = ServiceBalancer()


class Service(Object, frozen=True):
    """core/v1 Service."""

    spec: ServiceSpec = ServiceSpec()
    status: ServiceStatus = ServiceStatus()

    @property
    def selector(self) -> str:
        """The label selector of its pods; "" if it has none."""
        return ",".join(f"{key}={value}" for key, value in (self.spec.selector or {}).items())

    def port(self, name: str) -> int | None:
        """The number of its port with that name."""
        return next((port.port for port in self.spec.ports or () if port.name == name), None)
