"""Deployments, StatefulSets, Jobs and the other controllers of pods."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, cast

from msgspec import Struct, defstruct

from chaosd.k8s.meta import (
    API_GROUPS,
    LONG_AGO,
    PARTS,
    Condition,
    Object,
    ObjectMeta,
    Record,
    WorkloadKey,
)
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import Selector, from_label_selector
from chaosd.reasons import Reasons

FAILED = frozenset({"Failed", "FailureTarget"})
"""The conditions of a Job that has failed for good."""
LEADER_WORKER_SET_LABEL = "leaderworkerset.sigs.k8s.io/name"
_ENDED = FAILED | {"Complete", "SuccessCriteriaMet"}
_FIRST_BACKOFF_SECONDS = 10
_MAX_BACKOFF_SECONDS = 600
_MAX_BACKOFF_DOUBLINGS = 6


class Counts(Struct, frozen=True, gc=False):
    """A workload's pod counts; None where its kind doesn't report one.

    ``available`` means Ready for minReadySeconds.
    """

    desired: int | None = None
    replicas: int | None = None
    ready: int | None = None
    updated: int | None = None
    available: int | None = None

    @property
    def short(self) -> bool:
        """Whether fewer pods are Ready than are desired, as far as both are known."""
        return self.ready is not None and self.ready < (self.desired or 0)

    @property
    def rolling_out(self) -> bool:
        """Whether pods of an older template are left, even if they must be replaced by hand.

        A missing pod, as after a kill, doesn't count as one.
        """
        if self.desired is None or self.replicas is None or self.updated is None:
            return False
        return self.updated < self.desired and self.updated < self.replicas


class TemplateMeta(Record, frozen=True):
    labels: dict[str, str] | None = None
    annotations: dict[str, str] | None = None


class TemplateSpec(Record, frozen=True):
    priority_class_name: str = ""
    restart_policy: str = ""
    runtime_class_name: str = ""


class PodTemplate(Record, frozen=True):
    metadata: TemplateMeta = TemplateMeta()
    spec: TemplateSpec = TemplateSpec()


class Strategy(Record, frozen=True):
    type: str = ""

    @property
    def is_recreate(self) -> bool:
        """Whether a rollout stops all old pods before it starts a new one."""
        return self.type == "Recreate"


class WorkloadSpec(Record, frozen=True):
    """The spec of a workload: what one kind or another has."""

    selector: dict[str, Any] | None = None
    template: PodTemplate = PodTemplate()
    replicas: int | None = None
    min_ready_seconds: int = 0
    strategy: Strategy = Strategy()
    update_strategy: Strategy = Strategy()
    # Jobs
    parallelism: int | None = None
    completions: int | None = None
    suspend: bool | None = None
    backoff_limit: int | None = None
    backoff_limit_per_index: int | None = None
    active_deadline_seconds: int | None = None
    pod_failure_policy: Record | None = None
    pod_replacement_policy: str = ""
    # CronJobs
    job_template: JobTemplate | None = None

    @property
    def is_recreate(self) -> bool:
        """Whether a rollout stops all its pods at once. A StatefulSet has ``updateStrategy``."""
        return self.strategy.is_recreate or self.update_strategy.is_recreate


class JobTemplate(Record, frozen=True):
    spec: WorkloadSpec = WorkloadSpec()


class WorkloadStatus(Record, frozen=True):
    """The status of a workload: what one kind or another has."""

    observed_generation: int = 0
    replicas: int = 0
    ready_replicas: int = 0
    updated_replicas: int = 0
    available_replicas: int = 0
    update_revision: str = ""
    # DaemonSets
    desired_number_scheduled: int = 0
    current_number_scheduled: int = 0
    number_ready: int = 0
    updated_number_scheduled: int = 0
    number_available: int = 0
    # Jobs; of a CronJob, active are references to its Jobs that run
    active: Any = None
    failed: int = 0
    ready: int | None = None
    succeeded: int = 0
    conditions: tuple[Condition, ...] | None = None


class Workload(Object, frozen=True):
    """A controller of pods, a controller of ReplicaSets or Jobs, or a bare pod."""

    spec: WorkloadSpec = WorkloadSpec()
    status: WorkloadStatus = WorkloadStatus()
    known_as: WorkloadKey | None = None
    """Set by chaosd: its key if not its own kind and name, as for a Job that represents a
    CronJob."""
    against: Reasons = ()
    """Set by chaosd: reasons against it that were found while reading it."""
    template_source: Workload | None = None
    """Set by chaosd: what an Argo Rollout's ``workloadRef`` names."""

    kind: ClassVar[str] = ""
    reports: ClassVar[bool] = False
    """Whether its status counts its pods, and says of which generation it is."""

    @property
    def key(self) -> WorkloadKey:
        meta = self.metadata
        return self.known_as or WorkloadKey(meta.namespace, self.kind, meta.name)

    @property
    def topmost(self) -> bool:
        """Whether it is a workload of its own, and no part of what controls it."""
        return self.kind not in PARTS or self.owner is None

    @property
    def template(self) -> PodTemplate:
        """The template of its pods."""
        jobs = self.spec.job_template
        return jobs.spec.template if jobs else self.spec.template

    @property
    def selector(self) -> Selector | None:
        """The selector of its pods; None if it has none, or an invalid one."""
        try:
            return from_label_selector(self.spec.selector)
        except ValueError:
            return None

    @property
    def counts(self) -> Counts:
        """Its pod counts. A DaemonSet wants one pod for each matching node."""
        status = self.status
        if self.kind == "DaemonSet":
            return Counts(
                desired=status.desired_number_scheduled,
                replicas=status.current_number_scheduled,
                ready=status.number_ready,
                updated=status.updated_number_scheduled,
                available=status.number_available,
            )
        if self.reports:
            return Counts(
                desired=_or_one(self.spec.replicas),
                replicas=status.replicas,
                ready=status.ready_replicas,
                updated=None if self.kind == "ReplicaSet" else status.updated_replicas,
                available=status.available_replicas,
            )
        if self.kind == "Job":
            return Counts(self._desired_job_pods(), status.active or 0, status.ready)
        return Counts(desired=self.spec.replicas)  # only a custom kind has any

    def _desired_job_pods(self) -> int:
        """Its parallelism, but no more than the completions that are left; without ``completions``
        no new pod is made once one has succeeded, so what is active is wanted.
        https://kubernetes.io/docs/concepts/workloads/controllers/job/#controlling-parallelism"""
        parallelism = _or_one(self.spec.parallelism)
        status = self.status
        if self.spec.completions is not None:
            return max(0, min(parallelism, self.spec.completions - status.succeeded))
        return min(parallelism, status.active or 0) if status.succeeded else parallelism

    @property
    def desired(self) -> int | None:
        return self.counts.desired

    @property
    def is_single_on_purpose(self) -> bool:
        """Whether it wants one pod, and not even a rollout runs a second."""
        return self.desired == 1 and self.spec.strategy.is_recreate

    @property
    def has_group_workers(self) -> bool:
        """Whether it runs the workers of a LeaderWorkerSet's group. Their leader's pod owns it."""
        is_in_set = LEADER_WORKER_SET_LABEL in self.labels
        return is_in_set and (owner := self.owner) is not None and owner.kind == "Pod"

    @property
    def ended(self) -> Condition | None:
        """How a Job ended, or is about to."""
        if self.kind != "Job":
            return None
        for condition in self.status.conditions or ():
            if condition.type in _ENDED and condition.status == "True":
                return condition
        return None

    @property
    def finished(self) -> bool:
        """Whether a Job has ended, or no Job of a CronJob is active."""
        if self.kind == "Job":
            return self.ended is not None
        return self.kind == "CronJob" and not self.status.active

    @property
    def wants_pods(self) -> bool:
        return bool(self.desired) and not self.finished

    @property
    def longest_backoff(self) -> int:
        """The most seconds that a Job waits before it replaces the pod that it lost last.

        Any lost pod counts as failed. The wait doubles with each, but a success resets it.
        https://github.com/kubernetes/kubernetes/blob/master/pkg/controller/job/backoff_utils.go
        """
        if self.kind != "Job":
            return 0
        doublings = min(max(self.status.failed - 1, 0), _MAX_BACKOFF_DOUBLINGS)
        return min(_FIRST_BACKOFF_SECONDS << doublings, _MAX_BACKOFF_SECONDS)

    @property
    def suspended(self) -> bool:
        """Whether it is a Job that may run no pods. A CronJob leaves its active Jobs alone."""
        return self.kind == "Job" and bool(self.spec.suspend)


WORKLOADS: Mapping[str, type[Workload]] = {
    kind: cast(
        type[Workload],
        defstruct(
            kind, [], bases=(Workload,), namespace={"kind": kind, "reports": group == "apps"}
        ),
    )
    for kind, group in API_GROUPS.items()
}
"""Every kind of workload that can be read, by its name."""


def known_by_name(
    key: WorkloadKey, pod: Pod | None = None, meta: ObjectMeta | None = None
) -> Workload:
    """A placeholder for a workload that was not read, from its metadata and a pod if known."""
    meta = meta or ObjectMeta(key.name, LONG_AGO, key.namespace)
    return Workload(meta, WorkloadSpec(template=template_of(pod)), known_as=key)


def current_part(parts: Sequence[Workload]) -> Workload:
    """The newest of these ReplicaSets or Jobs that wants pods, or else the newest."""
    return max(parts, key=lambda part: (part.wants_pods, part.created, part.name))


def template_of(pod: Pod | None) -> PodTemplate:
    """Reconstruct a pod template from one of its pods."""
    if pod is None:
        return PodTemplate()
    meta = TemplateMeta(pod.metadata.labels, pod.metadata.annotations)
    return PodTemplate(meta, TemplateSpec(pod.spec.priority_class_name))


def _or_one(count: int | None) -> int:
    """Replicas and parallelism are 1 when they are left out."""
    return 1 if count is None else count
