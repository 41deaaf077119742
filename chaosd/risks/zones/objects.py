"""Kubernetes objects with the fields that decide where the scheduler puts a pod."""

from typing import Any

from msgspec import field

from chaosd.k8s import pods
from chaosd.k8s.meta import Object, Record
from chaosd.k8s.needs import SizedSpec
from chaosd.k8s.nodes import NodeSpec
from chaosd.k8s.volumes import VolumeAffinity
from chaosd.k8s.workloads import Strategy
from chaosd.risks.pod_template import REQUIRED, Verbatim

DEFAULT_SCHEDULER = "default-scheduler"
HARD = "DoNotSchedule"
HONOR = "Honor"


class Toleration(pods.Toleration, frozen=True):
    toleration_seconds: int | None = None


class SpreadConstraint(Record, frozen=True):
    topology_key: str = ""
    max_skew: int = 1
    when_unsatisfiable: str = HARD
    label_selector: dict[str, Any] | None = None
    match_label_keys: tuple[str, ...] | None = None
    min_domains: int | None = None
    node_affinity_policy: str | None = None
    node_taints_policy: str | None = None


class AffinityTerm(Record, frozen=True):
    """The API server has merged its ``matchLabelKeys`` into the selector of a stored pod."""

    topology_key: str = ""
    label_selector: dict[str, Any] | None = None
    namespaces: tuple[str, ...] | None = None
    namespace_selector: dict[str, Any] | None = None


class PodAffinity(Record, frozen=True):
    required: tuple[AffinityTerm, ...] | None = field(default=None, name=REQUIRED)


class Affinity(pods.Affinity, frozen=True):
    pod_affinity: PodAffinity = PodAffinity()
    pod_anti_affinity: PodAffinity = PodAffinity()


class PodSpec(SizedSpec, frozen=True):
    tolerations: tuple[Toleration, ...] | None = None
    affinity: Affinity | None = None
    topology_spread_constraints: tuple[SpreadConstraint, ...] | None = None
    scheduler_name: str = DEFAULT_SCHEDULER


class Pod(pods.Pod, frozen=True):
    spec: PodSpec = PodSpec()


class NodeStatus(Record, frozen=True):
    addresses: tuple[dict[str, str], ...] | None = None
    allocatable: dict[str, str] | None = None


class Node(Object, frozen=True):
    spec: NodeSpec = NodeSpec()
    status: NodeStatus = NodeStatus()


class ClaimReference(Record, frozen=True):
    namespace: str = ""
    name: str = ""


class VolumeSpec(Record, frozen=True):
    access_modes: tuple[str, ...] | None = None
    claim_ref: ClaimReference | None = None
    node_affinity: VolumeAffinity | None = None
    csi: Record | None = None


class VolumeStatus(Record, frozen=True):
    phase: str = ""


class PersistentVolume(Object, frozen=True):
    spec: VolumeSpec = VolumeSpec()
    status: VolumeStatus = VolumeStatus()


class TemplateSpec(Record, frozen=True, omit_defaults=True):
    node_name: str = ""
    topology_spread_constraints: tuple[Verbatim, ...] | None = None


class Template(Record, frozen=True, omit_defaults=True):
    spec: TemplateSpec = TemplateSpec()


class WorkloadSpec(Record, frozen=True, omit_defaults=True):
    selector: Verbatim | None = None
    template: Template = Template()
    strategy: Strategy = Strategy()
    update_strategy: Strategy = Strategy()


class Workload(Object, frozen=True):
    """A controller, with what a patch of its spread constraints has to repeat."""

    spec: WorkloadSpec = WorkloadSpec()
