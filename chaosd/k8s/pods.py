"""Pods and their containers."""

from collections.abc import Callable
from datetime import datetime
from enum import StrEnum
from typing import Any, override

from msgspec import field

from chaosd.k8s.meta import LONG_AGO, Condition, Object, Record, find_condition, unique_addresses
from chaosd.k8s.quantity import Quantities, Resources, amount

HELPER_LABEL = "chaosd.io/helper"
"""On every helper pod, which is never a victim."""
INTENT_LABEL = "chaosd.io/intent"
"""On every helper pod: the id of its intent."""
SEALED_LABELS = ("vault-sealed", "openbao-sealed")
MIRROR_ANNOTATION = "kubernetes.io/config.mirror"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_SIDECAR_RESTART_POLICY = "Always"
_DEFAULT_GRACE_SECONDS = 30


class ResourceNeeds(Record, frozen=True):
    requests: Quantities | None = None


_NO_NEEDS = ResourceNeeds()


def requested(requests: Quantities | None, resource: str) -> int:
    """Read a request of ``cpu`` in thousandths, or of ``memory`` in bytes."""
    return amount(getattr(requests, resource, ""), 1000 if resource == "cpu" else 1)


class ContainerPort(Record, frozen=True):
    container_port: int = 0
    name: str = ""


class ExitCodes(Record, frozen=True):
    """``operator`` is In or NotIn."""

    operator: str = ""
    values: tuple[int, ...] | None = None

    def has(self, code: int) -> bool:
        return self.operator == ("In" if code in (self.values or ()) else "NotIn")


class RestartRule(Record, frozen=True):
    action: str = ""
    exit_codes: ExitCodes = ExitCodes()


class VolumeMount(Record, frozen=True):
    name: str = ""
    mount_path: str = ""
    read_only: bool = False


class Container(Record, frozen=True):
    name: str = ""
    image: str = ""
    image_pull_policy: str | None = None
    command: tuple[str, ...] | None = None
    args: tuple[str, ...] | None = None
    ports: tuple[ContainerPort, ...] | None = None
    resources: ResourceNeeds | None = None
    restart_policy: str = ""
    readiness_probe: Record | None = None
    restart_policy_rules: tuple[RestartRule, ...] | None = None
    volume_mounts: tuple[VolumeMount, ...] | None = None

    def has_restart_rule(self, exit_code: int) -> bool:
        """Whether the first of its rules that matches this exit code restarts it."""
        rules = self.restart_policy_rules or ()
        action = next((rule.action for rule in rules if rule.exit_codes.has(exit_code)), None)
        return action in ("Restart", "RestartAllContainers")

    @property
    def command_line(self) -> tuple[str, ...]:
        """Its command with its arguments, as far as the spec says them."""
        return (*(self.command or ()), *(self.args or ()))


class Taint(Record, frozen=True):
    """A node's taint; ``effect`` is NoSchedule, PreferNoSchedule or NoExecute."""

    key: str
    value: str = ""
    effect: str = ""


class Toleration(Record, frozen=True):
    """A pod's toleration; ``operator`` is Equal (or empty) or Exists, an empty ``effect`` all."""

    key: str = ""
    operator: str = "Equal"
    value: str = ""
    effect: str = ""
    toleration_seconds: int | float | str | None = None
    """An API server accepts only whole numbers, but ``chaosd risks`` also reads files."""


class NodeRequirement(Record, frozen=True):
    key: str = ""
    operator: str = ""
    values: tuple[str, ...] | None = None


class NodeTerm(Record, frozen=True):
    match_expressions: tuple[NodeRequirement, ...] | None = None
    match_fields: tuple[NodeRequirement, ...] | None = None


class NodeTerms(Record, frozen=True):
    node_selector_terms: tuple[NodeTerm, ...] | None = None


class NodeAffinity(Record, frozen=True):
    required: NodeTerms | None = field(default=None, name=REQUIRED)


class Affinity(Record, frozen=True):
    """Only what rules out nodes by their labels. :mod:`chaosd.k8s.scheduling` interprets it."""

    node_affinity: NodeAffinity | None = None


class HostPath(Record, frozen=True):
    path: str = ""


class Volume(Record, frozen=True):
    """A volume of a pod, as far as it may be lost with its node."""

    name: str = ""
    empty_dir: dict[str, Any] | None = None
    host_path: HostPath | None = None
    persistent_volume_claim: dict[str, Any] | None = None
    ephemeral: Record | None = None


class Named(Record, frozen=True):
    """An entry of a list, of which only the name is read."""

    name: str = ""


class PodSpec(Record, frozen=True):
    node_name: str = ""
    host_network: bool = False
    host_pid: bool = field(default=False, name="hostPID")
    containers: tuple[Container, ...] | None = None
    init_containers: tuple[Container, ...] | None = None
    priority_class_name: str = ""
    restart_policy: str = ""
    node_selector: dict[str, str] | None = None
    tolerations: tuple[Toleration, ...] | None = None
    affinity: Affinity | None = None
    volumes: tuple[Volume, ...] | None = None
    overhead: Quantities | None = None
    resources: ResourceNeeds | None = None
    runtime_class_name: str = ""
    termination_grace_period_seconds: int | None = None
    scheduling_gates: tuple[Named, ...] | None = None
    resource_claims: tuple[Named, ...] | None = None

    @property
    def requests(self) -> Resources:
        """What the scheduler counts for a new pod with this spec."""
        return Resources(self.total_request("cpu"), self.total_request("memory"), 1)

    def has_own_request(self, resource: str) -> bool:
        """Whether a pod-level request replaces those of its containers."""
        return bool(self.resources and getattr(self.resources.requests, resource, ""))

    def total_request(self, resource: str) -> int:
        """Its pod-level request, or else that of its containers, plus the overhead."""
        if self.resources and self.has_own_request(resource):
            total = requested(self.resources.requests, resource)
        else:
            total = self.add_up(resource, lambda each: (each.resources or _NO_NEEDS).requests)
        return total + requested(self.overhead, resource)

    def add_up(self, resource: str, requests_of: Callable[[Container], Quantities | None]) -> int:
        """The most that its containers request at one time.

        An init container runs beside the sidecars before it, and the containers beside all of them.
        https://kubernetes.io/docs/concepts/workloads/pods/init-containers/#resource-sharing-within-containers
        """
        sidecars = peak = 0
        for container in self.init_containers or ():
            own = requested(requests_of(container), resource)
            peak = max(peak, sidecars + own)
            if container.restart_policy == _SIDECAR_RESTART_POLICY:
                sidecars += own
        containers = sum(requested(requests_of(each), resource) for each in self.containers or ())
        return max(peak, sidecars + containers)


class RuntimeClass(Record, frozen=True):
    """node.k8s.io/v1 RuntimeClass. ``handler`` names the runtime, such as ``runsc``."""

    handler: str = ""


class Terminated(Record, frozen=True):
    exit_code: int = 0
    message: str = ""
    reason: str = ""
    finished_at: datetime | None = None
    container_id: str = field(default="", name="containerID")


class Waiting(Record, frozen=True):
    reason: str = ""
    message: str = ""


class Running(Record, frozen=True):
    started_at: datetime | None = None


class ContainerState(Record, frozen=True):
    running: Running | None = None
    terminated: Terminated | None = None
    waiting: Waiting | None = None


class ContainerStatus(Record, frozen=True):
    name: str
    container_id: str = field(default="", name="containerID")
    state: ContainerState = ContainerState()
    last_state: ContainerState = ContainerState()
    image: str = ""
    ready: bool = False
    restart_count: int = 0


class Phase(StrEnum):
    """A pod's ``status.phase``."""

    PENDING = "Pending"
    RUNNING = "Running"
    SUCCEEDED = "Succeeded"
    FAILED = "Failed"
    UNKNOWN = "Unknown"


class PodStatus(Record, frozen=True):
    """The status of a pod."""

    phase: str = Phase.UNKNOWN
    conditions: tuple[Condition, ...] | None = None
    host_ip: str = field(default="", name="hostIP")
    pod_ip: str = field(default="", name="podIP")
    pod_ips: tuple[dict[str, str], ...] | None = field(default=None, name="podIPs")
    container_statuses: tuple[ContainerStatus, ...] | None = None
    init_container_statuses: tuple[ContainerStatus, ...] | None = None
    reason: str = ""
    message: str = ""
    start_time: datetime | None = None


class Pod(Object, frozen=True):
    """core/v1 Pod. If only its metadata was read, spec and status are empty."""

    spec: PodSpec = PodSpec()
    status: PodStatus = PodStatus()

    @override
    def __str__(self) -> str:
        return f"{self.metadata.namespace}/{self.metadata.name}"

    @property
    def phase(self) -> str:
        return self.status.phase

    @property
    def finished(self) -> bool:
        """Whether it has succeeded or failed. It then no longer counts as a replica."""
        return self.status.phase in (Phase.SUCCEEDED, Phase.FAILED)

    @property
    def ready(self) -> bool:
        """Whether its Ready condition is True. Unknown counts as not Ready, and so does sealed."""
        return find_condition(self.status.conditions, "Ready").status == "True" and not self.sealed

    @property
    def sealed(self) -> bool:
        """Whether Vault or OpenBao has labelled it sealed. Many readiness probes accept that.

        https://developer.hashicorp.com/vault/docs/configuration/service-registration/kubernetes
        """
        return "true" in map(self.labels.get, SEALED_LABELS)

    @property
    def ready_since(self) -> datetime | None:
        """When its Ready condition last changed."""
        return find_condition(self.status.conditions, "Ready").last_transition_time

    def was_evicted(self, since: datetime) -> bool:
        """Whether it is terminating because the Eviction API took it, at ``since`` or later
        (https://kubernetes.io/docs/concepts/workloads/pods/disruptions/#pod-disruption-conditions).
        """
        mark = find_condition(self.status.conditions, "DisruptionTarget")
        is_marked = mark.status == "True" and mark.reason == "EvictionByEvictionAPI"
        is_recent = (mark.last_transition_time or LONG_AGO) >= since
        return self.deleting and is_marked and is_recent

    @property
    def mirror(self) -> bool:
        """Whether it mirrors a static pod. Deleting it does nothing to the process.

        https://kubernetes.io/docs/tasks/configure-pod-container/static-pod/
        """
        if MIRROR_ANNOTATION in self.annotations:
            return True
        return (owner := self.owner) is not None and owner.kind == "Node"

    @property
    def of_daemon_set(self) -> bool:
        """Whether a DaemonSet controls it, told by the kind's name alone, as kubectl does."""
        return (owner := self.owner) is not None and owner.kind == "DaemonSet"

    @property
    def is_cluster_dns(self) -> bool:
        """Whether it has the label by which the Service kube-dns selects CoreDNS or kube-dns."""
        return self.namespace == "kube-system" and self.labels.get("k8s-app") == "kube-dns"

    @property
    def grace_seconds(self) -> int:
        """The time that it asks for to shut down."""
        seconds = self.spec.termination_grace_period_seconds
        return _DEFAULT_GRACE_SECONDS if seconds is None else seconds

    @property
    def node(self) -> str:
        return self.spec.node_name

    @property
    def ips(self) -> tuple[str, ...]:
        """Its addresses. With hostNetwork, they are those of its node."""
        return unique_addresses(
            [self.status.pod_ip, *(entry["ip"] for entry in self.status.pod_ips or ())]
        )

    @property
    def containers(self) -> tuple[Container, ...]:
        """Containers and sidecars, which are init containers that keep running."""
        sidecars = (
            container
            for container in self.spec.init_containers or ()
            if container.restart_policy == _SIDECAR_RESTART_POLICY
        )
        return (*(self.spec.containers or ()), *sidecars)

    @property
    def host_paths(self) -> tuple[str, ...]:
        """The names of its hostPath volumes."""
        return tuple(
            volume.name for volume in self.spec.volumes or () if volume.host_path is not None
        )

    @property
    def writable_host_paths(self) -> tuple[str, ...]:
        """The names of the hostPath volumes that one of its containers can write to."""
        containers = (*(self.spec.containers or ()), *(self.spec.init_containers or ()))
        mounts = (mount for container in containers for mount in container.volume_mounts or ())
        writable = {mount.name for mount in mounts if not mount.read_only}
        return tuple(name for name in self.host_paths if name in writable)

    @property
    def requests(self) -> Resources:
        """What the scheduler counts for it, as far as that was read."""
        return self.spec.requests

    @property
    def lasting_claims(self) -> tuple[str, ...]:
        """The claims (``namespace/name``) that its replacement needs. Ephemeral ones are new."""
        sources = (volume.persistent_volume_claim for volume in self.spec.volumes or ())
        return tuple(f"{self.namespace}/{source['claimName']}" for source in sources if source)

    @property
    def claims(self) -> tuple[str, ...]:
        """The names of its PersistentVolumeClaims, including those of ephemeral volumes."""
        names = []
        for volume in self.spec.volumes or ():
            if volume.persistent_volume_claim is not None:
                names.append(volume.persistent_volume_claim["claimName"])
            elif volume.ephemeral is not None:
                names.append(f"{self.name}-{volume.name}")
        return tuple(names)

    @property
    def statuses(self) -> tuple[ContainerStatus, ...]:
        """The status of each container, including init containers and sidecars."""
        status = self.status
        return (*(status.container_statuses or ()), *(status.init_container_statuses or ()))

    @property
    def restarts(self) -> int:
        """How often its containers have restarted, together."""
        return sum(entry.restart_count for entry in self.statuses)

    @property
    def placed(self) -> datetime:
        """When it got its node. A pod may have waited long for one."""
        scheduled = find_condition(self.status.conditions, "PodScheduled").last_transition_time
        return max(self.created, scheduled or LONG_AGO)

    @property
    def started(self) -> datetime:
        """When the newest of its running containers started, or else when it was created."""
        running = (entry.state.running for entry in self.statuses)
        starts = (state.started_at for state in running if state and state.started_at)
        return max(starts, default=self.created)

    def running_id(self, container: str) -> str:
        """The ``containerID`` (``containerd://...``) of a running container; empty if none."""
        for entry in self.statuses:
            if entry.name == container and entry.state.running is not None:
                return entry.container_id
        return ""


def is_helper(pod: Object) -> bool:
    """Whether a pod looks like one of chaosd's helpers. Anyone can copy the label."""
    return HELPER_LABEL in pod.labels and pod.owner is None
