"""A Service, as far as it says where it is reached, and to which pods and ports it leads."""

from msgspec import field

from chaosd.k8s.meta import Object, Record
from chaosd.k8s.pods import Pod


class PortMapping(Record, frozen=True):
    port: int
    name: str = ""
    target_port: int | str = 0
    protocol: str = "TCP"

    def number_at(self, pod: Pod) -> int | None:
        """The pod's port that this one leads to; None if the pod has none of that name."""
        if isinstance(self.target_port, int):
            return self.target_port or self.port
        ports = (port for container in pod.containers for port in container.ports or ())
        return next((port.container_port for port in ports if port.name == self.target_port), None)


class SelectingSpec(Record, frozen=True):
    selector: dict[str, str] | None = None
    ports: tuple[PortMapping, ...] | None = None
    type: str = ""
    cluster_ip: str = field(default="", name="clusterIP")
    cluster_ips: tuple[str, ...] | None = field(default=None, name="clusterIPs")

    @property
    def addresses(self) -> tuple[str, ...]:
        """Its cluster IP in each family, or "None" if it is headless."""
        return self.cluster_ips or (self.cluster_ip,)


class SelectingService(Object, frozen=True):
    """core/v1 Service."""

    spec: SelectingSpec = SelectingSpec()

    def selects(self, pod: Pod) -> bool:
        """Whether its selector matches the pod. Without a selector, it matches none."""
        selector = self.spec.selector
        return selector is not None and bool(selector) and selector.items() <= pod.labels.items()
