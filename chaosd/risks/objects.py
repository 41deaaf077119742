"""Kubernetes objects as the rules read them, with only the fields that some rule needs."""

import re
from collections.abc import Mapping
from datetime import datetime
from enum import Enum, auto
from functools import lru_cache
from typing import Any, ClassVar, override

from msgspec import field

from chaosd.k8s import budgets as k8s_budgets
from chaosd.k8s.meta import Condition, Object, Record, WorkloadKey, find_condition
from chaosd.k8s.pods import Phase
from chaosd.risks.pod_template import Template

JOB_LABEL = "job-name"
"""On every pod of a Job, in all versions of Kubernetes."""
ROLLOUT_HASH_LABEL = "rollouts-pod-template-hash"
_JOB_LABELS = (JOB_LABEL, "batch.kubernetes.io/job-name", "batch.kubernetes.io/controller-uid")
_METRICS_PORT = re.compile(
    r"(?:[a-z0-9-]*-)?metrics(?:-port|-https?|-tls)?"
    r"|(?:(?:https?|tcp)-)?(?:prom|prometheus|monitoring|telemetry|exporter|stats)"
    r"(?:-servicemonitor|-port)?"
)
_PERCENTAGE = re.compile(r"([0-9]{1,3})%")
_PAUSED_REPLICAS = "autoscaling.keda.sh/paused-replicas"


class Role(Enum):
    """How a kind of workload runs its pods."""

    REPLICATED = auto()
    """A number of them. These kinds have the ``scale`` subresource, which budgets read."""
    PER_NODE = auto()
    BATCH = auto()
    UNKNOWN = auto()
    """A bare pod, or an owner of which only the pods were read."""


class RollingUpdate(Record, frozen=True):
    max_surge: int | str | None = None
    max_unavailable: int | str | None = None


class Strategy(Record, frozen=True):
    type: str = ""
    rolling_update: RollingUpdate | None = None


class WorkloadReference(Record, frozen=True):
    """What an autoscaler scales, or where a Rollout has its pod template."""

    kind: str = "Deployment"
    name: str = ""
    scale_down: str = ""


class WorkloadSpec(Record, frozen=True):
    """The spec of a workload: what one kind or another has."""

    replicas: int | None = None
    selector: dict[str, Any] | None = None
    template: Template = Template()
    strategy: Strategy = Strategy()
    update_strategy: Strategy = Strategy()
    volume_claim_templates: tuple[Record, ...] | None = None
    workload_ref: WorkloadReference | None = None
    job_template: JobTemplate | None = None


class JobTemplate(Record, frozen=True):
    spec: WorkloadSpec = WorkloadSpec()


class Workload(Object, frozen=True):
    """A controller of pods with its pod template."""

    spec: WorkloadSpec = WorkloadSpec()

    kind: ClassVar[str] = ""
    api_version: ClassVar[str] = "apps/v1"
    role: ClassVar[Role] = Role.UNKNOWN
    added_labels: ClassVar[tuple[str, ...]] = ()
    """The labels that its controller adds to each pod."""

    @property
    def key(self) -> WorkloadKey:
        return WorkloadKey(self.namespace, self.kind, self.name)

    @property
    def template(self) -> Template:
        jobs = self.spec.job_template
        return jobs.spec.template if jobs else self.spec.template

    @property
    def pod_labels(self) -> Mapping[str, str]:
        """The labels of its pods. Its name stands in for values that only the controller knows."""
        return dict.fromkeys(self.added_labels, self.name) | (self.template.metadata.labels or {})

    @property
    def label_selector(self) -> Mapping[str, Any]:
        """Its selector. Old API versions take the template's labels by default."""
        return self.spec.selector or {"matchLabels": self.template.metadata.labels or {}}

    @property
    def is_active(self) -> bool:
        """Whether it is a workload of its own that can still start pods."""
        return not self.deleting


class Deployment(Workload, frozen=True):
    kind = "Deployment"
    role = Role.REPLICATED
    added_labels = ("pod-template-hash",)


class StatefulSet(Workload, frozen=True):
    kind = "StatefulSet"
    role = Role.REPLICATED
    added_labels = ("controller-revision-hash", "statefulset.kubernetes.io/pod-name")


class Rollout(Workload, frozen=True):
    kind = "Rollout"
    api_version = "argoproj.io/v1alpha1"
    role = Role.REPLICATED
    added_labels = (ROLLOUT_HASH_LABEL,)


class ReplicaSet(Workload, frozen=True):
    kind = "ReplicaSet"
    role = Role.REPLICATED

    @property
    @override
    def is_active(self) -> bool:
        return not self.deleting and self.owner is None


class _SelectsByMap(Workload, frozen=True):
    role = Role.REPLICATED

    @property
    @override
    def label_selector(self) -> Mapping[str, Any]:
        return {"matchLabels": self.spec.selector or self.template.metadata.labels or {}}


class DeploymentConfig(_SelectsByMap, frozen=True):
    kind = "DeploymentConfig"
    api_version = "apps.openshift.io/v1"
    added_labels = ("deploymentconfig",)


class ReplicationController(_SelectsByMap, frozen=True):
    kind = "ReplicationController"
    api_version = "v1"

    @property
    @override
    def is_active(self) -> bool:
        return not self.deleting and self.owner is None


class DaemonSet(Workload, frozen=True):
    kind = "DaemonSet"
    role = Role.PER_NODE
    added_labels = ("controller-revision-hash",)


class CronJob(Workload, frozen=True):
    kind = "CronJob"
    api_version = "batch/v1"
    role = Role.BATCH
    added_labels = _JOB_LABELS


class JobStatus(Record, frozen=True):
    conditions: tuple[Condition, ...] | None = None


class Job(Workload, frozen=True):
    status: JobStatus | None = None

    kind = "Job"
    api_version = "batch/v1"
    role = Role.BATCH
    added_labels = _JOB_LABELS

    @property
    @override
    def is_active(self) -> bool:
        conditions = self.status.conditions if self.status else None
        ends = (find_condition(conditions, end) for end in ("Complete", "Failed"))
        is_scheduled = self.owner is not None and self.owner.kind == CronJob.kind
        return not (self.deleting or is_scheduled or any(end.status == "True" for end in ends))


@lru_cache(maxsize=256)
def is_metrics_name(port: int | str) -> bool:
    """Whether this is a conventional name of a metrics port."""
    return _METRICS_PORT.fullmatch(str(port)[:63]) is not None


class ServicePort(Record, frozen=True):
    name: str = ""
    protocol: str = "TCP"
    port: int = 0
    target_port: int | str = 0

    @property
    def target(self) -> int | str:
        return self.target_port or self.port

    @property
    def is_for_metrics(self) -> bool:
        """Whether it, or its target, has one of the conventional names of a metrics port."""
        return is_metrics_name(self.name) or is_metrics_name(self.target_port)


class ServiceSpec(Record, frozen=True):
    type: str = ""
    cluster_ip: str = field(default="", name="clusterIP")
    selector: dict[str, str] | None = None
    ports: tuple[ServicePort, ...] | None = None
    publish_not_ready_addresses: bool = False


class Service(Object, frozen=True):
    spec: ServiceSpec = ServiceSpec()

    @property
    def ports(self) -> tuple[ServicePort, ...]:
        """Its ports, except those for metrics."""
        return tuple(port for port in self.spec.ports or () if not port.is_for_metrics)

    @property
    def label_selector(self) -> Mapping[str, Any] | None:
        """Its selector, or None if its endpoints are not pods that it selects.

        Argo Rollouts adds the hash of the current revision, which changes with each rollout.
        """
        labels = dict(self.spec.selector or {})
        if len(labels) > 1:
            labels.pop(ROLLOUT_HASH_LABEL, None)
        return {"matchLabels": labels} if labels and self.spec.type != "ExternalName" else None


class BudgetSpec(k8s_budgets.BudgetSpec, frozen=True):
    min_available: int | str | None = None
    max_unavailable: int | str | None = None


class Budget(k8s_budgets.Budget, frozen=True, gc=True, dict=True):
    """A PodDisruptionBudget with its full spec, because a manifest has no status."""

    spec: BudgetSpec = BudgetSpec()

    @property
    def needs_scale(self) -> bool:
        """Whether Kubernetes asks the owners of its pods how many there should be."""
        return self.spec.max_unavailable is not None or isinstance(self.spec.min_available, str)

    @property
    def closed_since(self) -> datetime | None:
        """Since when its status has allowed no eviction."""
        condition = find_condition(self.status.conditions, "DisruptionAllowed")
        return condition.last_transition_time if condition.status == "False" else None

    def allowed_evictions(self, pods: int) -> int:
        """How many of so many healthy pods may be evicted. With neither limit, none may."""
        if self.spec.max_unavailable is not None:
            return min(pods, _pod_count(self.spec.max_unavailable, pods))
        if self.spec.min_available is not None:
            return max(0, pods - _pod_count(self.spec.min_available, pods))
        return 0


def percentage(text: str) -> int | None:
    """The number in ``25%``, or None if the API server would not accept it in a budget."""
    match = _PERCENTAGE.fullmatch(text)
    return int(match[1]) if match and int(match[1]) <= 100 else None


def _pod_count(value: int | str, pods: int) -> int:
    """A number, or a percentage of the pods rounded up, as budgets do."""
    return value if isinstance(value, int) else -(-(percentage(value) or 0) * pods // 100)


class AutoscalerSpec(Record, frozen=True):
    scale_target_ref: WorkloadReference = WorkloadReference()
    min_replicas: int = 1
    max_replicas: int = 1


class Autoscaler(Object, frozen=True):
    """autoscaling/v2 HorizontalPodAutoscaler."""

    spec: AutoscalerSpec = AutoscalerSpec()

    @property
    def minimum(self) -> int:
        return self.spec.min_replicas

    @property
    def maximum(self) -> int:
        return self.spec.max_replicas


class ScaledObjectSpec(Record, frozen=True):
    """https://keda.sh/docs/latest/reference/scaledobject-spec/"""

    scale_target_ref: WorkloadReference = WorkloadReference()
    min_replica_count: int = 0
    max_replica_count: int = 100


class ScaledObject(Object, frozen=True):
    """KEDA's autoscaler. It creates a HorizontalPodAutoscaler, and reverts changes to it."""

    spec: ScaledObjectSpec = ScaledObjectSpec()

    @property
    def paused_replicas(self) -> int | None:
        """The number of pods that it holds its workload at, if it is paused."""
        text = self.annotations.get(_PAUSED_REPLICAS, "")
        return int(text) if re.fullmatch(r"[0-9]{1,10}", text) else None

    @property
    def minimum(self) -> int:
        return self.spec.min_replica_count

    @property
    def maximum(self) -> int:
        return self.spec.max_replica_count


class ServiceReference(Record, frozen=True):
    namespace: str = ""
    name: str = ""


class ClientConfig(Record, frozen=True):
    service: ServiceReference | None = None
    ca_bundle: str = ""


class WebhookRule(Record, frozen=True):
    operations: tuple[str, ...] | None = None
    api_groups: tuple[str, ...] | None = None
    resources: tuple[str, ...] | None = None
    scope: str = "*"


class Webhook(Record, frozen=True):
    name: str = ""
    client_config: ClientConfig = ClientConfig()
    failure_policy: str = "Fail"
    rules: tuple[WebhookRule, ...] | None = None
    namespace_selector: dict[str, Any] | None = None
    object_selector: dict[str, Any] | None = None
    match_conditions: tuple[Record, ...] | None = None


class WebhookConfiguration(Object, frozen=True):
    """A set of admission webhooks."""

    webhooks: tuple[Webhook, ...] | None = None

    kind: ClassVar[str] = ""


class ValidatingWebhooks(WebhookConfiguration, frozen=True):
    kind = "ValidatingWebhookConfiguration"


class MutatingWebhooks(WebhookConfiguration, frozen=True):
    kind = "MutatingWebhookConfiguration"


class ApiService(Object, frozen=True):
    """An aggregated API: a part of the API that another server serves."""

    spec: ClientConfig = ClientConfig()


class ListedPodSpec(Record, frozen=True):
    node_name: str = ""


class ListedPodStatus(Record, frozen=True):
    phase: str = Phase.UNKNOWN
    conditions: tuple[Condition, ...] | None = None


class ListedPod(Object, frozen=True):
    """As much of a pod as it takes to count it. The rules read its workload's template."""

    spec: ListedPodSpec = ListedPodSpec()
    status: ListedPodStatus = ListedPodStatus()
