"""A workload's pod template, with only the fields that some rule needs."""

import re
from collections.abc import Iterator
from typing import Any

from msgspec import field

from chaosd.k8s import pods
from chaosd.k8s.meta import Record
from chaosd.k8s.pods import NodeTerm, NodeTerms, Toleration
from chaosd.k8s.probe_timing import ProbeTiming
from chaosd.k8s.workloads import TemplateMeta

REQUIRED = pods.REQUIRED
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
_SIDECAR = "Always"
_TRACER = re.compile(r"-with-(?:jaeger|zipkin|tempo|prometheus)\b")
"""That names a client library. An image ``-with-redis`` may really run the server."""
_VARIANT = re.compile(r"v?[0-9.]+|amd64|arm64|alpine")
_MAX_IMAGE_LENGTH = 500

type Verbatim = dict[str, Any]
"""A part that is kept as it was written, because a patch has to repeat it."""


class PortCheck(Record, frozen=True):
    """An HTTP, TCP or gRPC check."""

    port: int | str = 0
    host: str = ""
    path: str = ""
    service: str | None = None


class CommandCheck(Record, frozen=True):
    command: tuple[str, ...] | None = None


class Probe(Record, frozen=True):
    """A container's probe. The API server replaces a number that is 0 by its default."""

    http_get: PortCheck | None = None
    tcp_socket: PortCheck | None = None
    grpc: PortCheck | None = None
    exec: CommandCheck | None = None
    period_seconds: int = 0
    timeout_seconds: int = 0
    failure_threshold: int = 0

    @property
    def timing(self) -> ProbeTiming:
        return ProbeTiming.with_defaults(
            self.period_seconds, self.timeout_seconds, self.failure_threshold
        )


class ContainerPort(Record, frozen=True):
    container_port: int = 0
    name: str = ""
    protocol: str = "TCP"
    host_port: int = 0


class Variable(Record, frozen=True):
    name: str = ""
    value: Any = None


class Mount(Record, frozen=True):
    name: str = ""
    mount_path: str = ""


class Container(Record, frozen=True):
    name: str = ""
    image: str = ""
    command: tuple[str, ...] | None = None
    args: tuple[str, ...] | None = None
    env: tuple[Variable, ...] | None = None
    ports: tuple[ContainerPort, ...] | None = None
    volume_mounts: tuple[Mount, ...] | None = None
    readiness_probe: Probe | None = None
    liveness_probe: Probe | None = None
    restart_policy: str = ""
    image_pull_policy: Any = None
    resources: Any = None

    @property
    def devices(self) -> list[str]:
        """The extended resources that it needs, such as ``nvidia.com/gpu``."""
        limits = self.resources.get("limits") if isinstance(self.resources, dict) else None
        amounts = limits.items() if isinstance(limits, dict) else ()
        return [name for name, amount in amounts if "/" in str(name) and str(amount) != "0"]

    @property
    def image_name(self) -> str:
        """``redis`` for ``docker.io/library/redis:7@sha256:...``."""
        path = self.image[:_MAX_IMAGE_LENGTH].partition("@")[0]
        return path.rpartition("/")[2].partition(":")[0]

    @property
    def image_words(self) -> list[str]:
        """The words of its image's name, without versions, platforms and tracers. At least one."""
        first, *rest = _TRACER.sub("", self.image_name.replace("_", "-")).split("-")
        return [first, *(word for word in rest if not _VARIANT.fullmatch(word))]

    @property
    def command_line(self) -> tuple[str, ...]:
        return (*(self.command or ()), *(self.args or ()))

    @property
    def tcp_ports(self) -> dict[int | str, int]:
        """The numbers of its TCP ports, by number and by name."""
        ports = (it for it in reversed(self.ports or ()) if it.protocol in ("", "TCP"))
        return {key: it.container_port for it in ports for key in (it.container_port, it.name)}

    def port(self, name_or_number: int | str) -> int | None:
        """Look up a TCP port by number or name; None if the container doesn't declare it."""
        return self.tcp_ports.get(name_or_number)


class HostPath(Record, frozen=True):
    path: str = ""


class Volume(Record, frozen=True):
    name: str = ""
    empty_dir: Record | None = None
    host_path: HostPath | None = None
    persistent_volume_claim: Record | None = None
    ephemeral: Record | None = None
    # Disks that are named in the pod, without a claim.
    aws_elastic_block_store: Record | None = None
    azure_disk: Record | None = None
    gce_persistent_disk: Record | None = None
    iscsi: Record | None = None
    rbd: Record | None = None

    @property
    def is_disk(self) -> bool:
        """Whether it outlives the pod, and may be attachable to only one node at a time."""
        cloud_disk = self.aws_elastic_block_store or self.azure_disk or self.gce_persistent_disk
        return bool(self.persistent_volume_claim or cloud_disk or self.iscsi or self.rbd)


class NodeAffinity(pods.NodeAffinity, frozen=True):
    preferred: tuple[Verbatim, ...] | None = field(default=None, name=PREFERRED)


class PodAffinity(Record, frozen=True):
    required: tuple[Verbatim, ...] | None = field(default=None, name=REQUIRED)
    preferred: tuple[Verbatim, ...] | None = field(default=None, name=PREFERRED)


class Affinity(pods.Affinity, frozen=True):
    node_affinity: NodeAffinity | None = None
    pod_affinity: PodAffinity | None = None
    pod_anti_affinity: PodAffinity | None = None


class TemplateSpec(Record, frozen=True):
    """The spec of a workload's pod template."""

    containers: tuple[Container, ...] | None = None
    init_containers: tuple[Container, ...] | None = None
    volumes: tuple[Volume, ...] | None = None
    host_network: bool = False
    node_name: str = ""
    node_selector: dict[str, str] | None = None
    tolerations: tuple[Toleration, ...] | None = None
    affinity: Affinity | None = None
    topology_spread_constraints: tuple[Verbatim, ...] | None = None

    def all_containers(self) -> Iterator[tuple[str, Container]]:
        """Every container, with the field that lists it."""
        yield from (("containers", container) for container in self.containers or ())
        yield from (("initContainers", container) for container in self.init_containers or ())

    def serving_containers(self) -> list[tuple[str, Container]]:
        """Containers and sidecars, with the field that lists each."""
        serving = [("containers", container) for container in self.containers or ()]
        inits = self.init_containers or ()
        serving += [("initContainers", it) for it in inits if it.restart_policy == _SIDECAR]
        return serving

    @property
    def node_affinity(self) -> NodeAffinity:
        return (self.affinity and self.affinity.node_affinity) or NodeAffinity()

    @property
    def node_terms(self) -> tuple[NodeTerm, ...]:
        """The terms of its required node affinity, of which a node must meet one."""
        return (self.node_affinity.required or NodeTerms()).node_selector_terms or ()

    @property
    def pod_affinity(self) -> PodAffinity:
        return (self.affinity and self.affinity.pod_affinity) or PodAffinity()

    @property
    def pod_anti_affinity(self) -> PodAffinity:
        return (self.affinity and self.affinity.pod_anti_affinity) or PodAffinity()

    @property
    def uses_node_ports(self) -> bool:
        """Whether it listens on its node's address, so that two of its pods can't share a node."""
        containers = self.containers or ()
        ports = (port for container in containers for port in container.ports or ())
        return self.host_network or any(port.host_port for port in ports)


class Template(Record, frozen=True):
    metadata: TemplateMeta = TemplateMeta()
    spec: TemplateSpec = TemplateSpec()
