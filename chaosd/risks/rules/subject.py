"""What a rule is given: one workload, and the advice that the scan has given so far."""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime, timedelta
from functools import wraps
from typing import Any, cast

from msgspec import Struct, field

from chaosd.findings import Manifest
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.k8s.patches import change_containers, change_pod
from chaosd.risks.advice import Field, header, warn_of_lone_store
from chaosd.risks.census import Census, PodSet, count_pods
from chaosd.risks.cluster import Cluster, Name, PodSummary
from chaosd.risks.objects import (
    Budget,
    CronJob,
    Job,
    Role,
    Rollout,
    ScaledObject,
    Service,
    Workload,
)
from chaosd.risks.pod_template import TemplateSpec
from chaosd.risks.ports import monitoring_ports
from chaosd.risks.traits import describe_data, is_cloud_managed, is_ignored, pinned_node

MIN_AGE = timedelta(hours=1)
"""How long a state must have lasted before it is more than a rollout or a restart."""


class Plan(Struct):
    """The advice of one scan so far, so that all of it can be applied together."""

    answers: dict[tuple[object, str, str], Any] = field(default_factory=dict)
    """Those of :func:`once_per_scan`."""
    redundant: set[Name] | None = None
    """The budgets that can be deleted, all at once. None until a rule asks."""
    deleted: dict[Name, WorkloadKey] = field(default_factory=dict)
    """The budgets whose deletion was advised, and in the finding of which workload."""
    new_names: set[Name] = field(default_factory=set)
    newly_covered: dict[WorkloadKey, tuple[str, WorkloadKey]] = field(default_factory=dict)
    """The name of the advised budget that covers a workload, and whose finding has it."""
    unshareable: dict[Name, str] = field(default_factory=dict)
    """For a Service, why its workloads can't share a budget."""


class Scan(Struct, frozen=True):
    """What all workloads of one scan are judged with. ``now`` is the cluster's time."""

    cluster: Cluster
    census: Census
    plan: Plan
    now: datetime

    def subject(self, key: WorkloadKey) -> Subject:
        """One workload of this scan."""
        return Subject(self.cluster, self.census, self.plan, self.now, self.census.sets[key])


def once_per_scan[Item: Object, T](ask: Callable[[Scan, Item], T]) -> Callable[[Scan, Item], T]:
    """Keep the answer about a budget or a Service, which each of its workloads may ask for."""

    @wraps(ask)
    def remembering(scan: Scan, item: Item) -> T:
        key = (ask, item.namespace, item.name)
        if key not in scan.plan.answers:
            scan.plan.answers[key] = ask(scan, item)
        return cast(T, scan.plan.answers[key])

    return remembering


class Subject(Scan, frozen=True):
    """A workload with all that belongs to it."""

    sets: Sequence[PodSet]

    @property
    def is_judged(self) -> bool:
        """Whether it has or starts pods, and its owners can change it."""
        has_pods = self.replicas > 0 or self.key in self.census.other_owners
        starts_pods = self.workload.role in (Role.BATCH, Role.PER_NODE)
        return (has_pods or starts_pods) and not is_cloud_managed(self.workload)

    def is_for(self, rule: str) -> bool:
        """Whether it is judged, and nobody has exempted it from this rule."""
        return self.is_judged and not is_ignored(self.workload, rule)

    @property
    def key(self) -> WorkloadKey:
        return self.sets[0].key

    @property
    def workload(self) -> Workload:
        return self.sets[0].workload

    @property
    def role(self) -> Role:
        return self.sets[0].role

    @property
    def spec(self) -> TemplateSpec:
        return self.workload.template.spec

    @property
    def replicas(self) -> int:
        """How many pods it has at least, taking its autoscaler into account."""
        return count_pods(self.sets)

    @property
    def pods(self) -> PodSummary:
        return self.cluster.pods.get(self.key) or PodSummary()

    @property
    def services(self) -> list[Service]:
        """The Services that send it requests, other than for metrics."""
        services = {service.name: service for pods in self.sets for service in pods.services}
        monitoring = monitoring_ports(self.spec) if services else ()
        return [
            service
            for service in services.values()
            if any(port.target not in monitoring for port in service.ports)
        ]

    @property
    def budgets(self) -> list[Budget]:
        return list({budget.name: budget for pods in self.sets for budget in pods.budgets}.values())

    @property
    def unready_for(self) -> timedelta | None:
        """How long one of its pods has been running without being Ready, if that is long."""
        since = self.pods.unready
        return self.now - since if since and self.now - since >= MIN_AGE else None

    def replicas_field(self) -> Field:
        """The field that sets how many pods it has at least."""
        autoscaler = self.cluster.autoscalers.get(self.key)
        if autoscaler is None:
            return Field(self.workload, ("spec", "replicas"))
        name = "minReplicaCount" if isinstance(autoscaler, ScaledObject) else "minReplicas"
        return Field(autoscaler, ("spec", name))

    def pod_field(self, *path: str) -> Field:
        """A field of the pod template's spec, wherever that is."""
        workload = self.workload
        if (reference := workload.spec.workload_ref) is not None:
            lender = WorkloadKey(self.key.namespace, reference.kind, reference.name)
            workload = self.cluster.workloads.get(lender, workload)
        jobs = ("spec", "jobTemplate") if isinstance(workload, CronJob) else ()
        return Field(workload, (*jobs, "spec", "template", "spec", *path))

    def patch(self, spec: Manifest) -> Manifest:
        """A patch of the workload's spec."""
        key = self.key
        return {
            **header(self.workload.api_version, key.kind, key.namespace, key.name),
            "spec": spec,
        }

    def pod_patch(self, spec: Manifest) -> Manifest:
        """A patch of the pod template, wherever that is. Ask ``why_pods_cant_be_patched`` first."""
        change = change_pod(spec)
        if (reference := self.workload.spec.workload_ref) is not None:
            lender = header("apps/v1", reference.kind, self.key.namespace, reference.name)
            return {**lender, "spec": change}
        if isinstance(self.workload, CronJob):
            change = {"jobTemplate": {"spec": change}}
        return self.patch(change)

    @property
    def why_pods_cant_be_patched(self) -> str | None:
        """Why any patch of the pod template would do harm: it would restart a lone store."""
        if self.workload.role is Role.PER_NODE:
            is_alone = pinned_node(self.spec) is not None
        else:
            replicas = max(self.replicas, self.workload.spec.replicas or 0)
            is_alone = self.workload.role is Role.REPLICATED and replicas <= 1
        sign = describe_data(self.workload) if is_alone else None
        return sign and warn_of_lone_store(sign)

    @property
    def why_containers_cant_be_patched(self) -> str | None:
        """A sentence on why a patch of one container would fail or do harm, if it would."""
        workload = self.workload
        if isinstance(workload, Job):
            return "A Job can't be changed, so create it again."
        if isinstance(workload, Rollout) and workload.spec.workload_ref is None:
            # Custom resources only take JSON merge patches, which replace lists.
            edit = "Edit the Rollout, because a patch would replace its list of containers."
            return f"{edit} {self.why_pods_cant_be_patched or ''}".rstrip()
        return self.why_pods_cant_be_patched

    def container_patch(self, changes: Mapping[str, Manifest]) -> Manifest:
        """A patch of some containers or init containers, by name."""
        lists = {"containers": self.spec.containers, "initContainers": self.spec.init_containers}
        spec: dict[str, object] = {}
        for listed_in, containers in lists.items():
            order = (container.name for container in containers or ())
            spec.update(change_containers(order, changes, listed_in))
        return self.pod_patch(spec)
