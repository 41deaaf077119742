"""What a drain meets at each pod, summed up by workload. Pods themselves are not kept.

It follows kubectl's ``pkg/drain/filters.go`` and the API server's ``eviction.go``.
"""

from collections import Counter
from datetime import datetime, timedelta
from sys import intern
from typing import NamedTuple

from msgspec import Struct, field

from chaosd.k8s.karpenter import DO_NOT_DISRUPT, FOREVER, parse_protection
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Phase, Pod, PodSpec
from chaosd.k8s.scheduling import CORDON, are_tolerated
from chaosd.risks.blockers.record import Cause
from chaosd.risks.cluster import HOSTNAME, KARPENTER, Cluster, workload_of
from chaosd.risks.objects import Budget
from chaosd.risks.pod_template import Affinity, TemplateSpec
from chaosd.risks.selector_index import SelectorIndex
from chaosd.text import clipped, listed
from chaosd.victims.budgets import budget_reasons, is_charged

_JOB_FINALIZER = "batch.kubernetes.io/job-tracking"
"""Kubernetes removes it as soon as it has counted the pod."""
_TERMINATION_SLACK = timedelta(minutes=1)
"""How long a kubelet may take to remove a pod after its grace period."""


class DrainedSpec(PodSpec, frozen=True):
    termination_grace_period_seconds: int | None = None
    affinity: Affinity | None = None


class DrainedPod(Pod, frozen=True):
    """A pod with the fields that matter only to a drain."""

    spec: DrainedSpec = DrainedSpec()


class CoveredPods(Struct, eq=False):
    """A budget, and the pods that it selects.

    ``pods`` counts those that are neither finished nor terminating, by workload. ``charged`` counts
    those whose eviction uses up a disruption, by node, and ``tied`` those of them that can't come
    back on another node. ``finished_jobs`` are up to two nodes with a Job's finished pod.
    """

    budget: Budget
    pods: Counter[WorkloadKey] = field(default_factory=Counter)
    charged: Counter[str] = field(default_factory=Counter)
    tied: Counter[str] = field(default_factory=Counter)
    finished_jobs: tuple[str, ...] = ()


class Obstacle(NamedTuple):
    """What holds a pod on its node. ``detail`` names the finalizers or volumes."""

    cause: Cause
    budgets: tuple[CoveredPods, ...] = ()
    detail: str | None = None
    is_permanent: bool = False
    """Whether the pod alone shows that it won't clear by itself."""


class HeldPods(Struct):
    """The pods of one workload that meet the same obstacle.

    ``nodes`` has the node of each pod. ``at`` is when the first one should have ended
    (TERMINATING), or when the protection of the last one ends (DO_NOT_DISRUPT).
    """

    nodes: list[str] = field(default_factory=list)
    unready: int = 0
    at: datetime | None = None


class WorkloadPods(Struct):
    """What is kept of the pods of one workload."""

    owner: tuple[str, str] | None = None
    """The owner, and the label that names it."""
    count: int = 0
    """How many are neither finished nor terminating."""
    replicas: int | None = None
    """From its spec, if it is a kind that is read."""
    nodes: list[str] = field(default_factory=list)
    """The node of each pod that a drain would move."""
    ready_nodes: list[str] = field(default_factory=list)
    start_seconds: float = 0
    """From creation to Ready, for the slowest pod."""
    grace_seconds: int = 0
    covering: dict[CoveredPods, int] = field(default_factory=dict)
    """How many of its Ready pods each budget covers."""
    has_local_volume: bool = False
    held: dict[Obstacle, HeldPods] = field(default_factory=dict)


class Survey(Struct, kw_only=True):
    """A cluster as a drain sees it. Fill in the rest before the first :meth:`add_pod`.

    ``cluster`` has the nodes and the owners of namespaces. ``local_claims`` are the claims
    (``namespace/name``) of volumes that live on one node. ``protected_nodes`` are those that
    Karpenter is told to leave alone, with their owners.
    """

    cluster: Cluster
    now: datetime
    budgets: SelectorIndex[CoveredPods] = field(default_factory=SelectorIndex)
    local_claims: frozenset[str] = frozenset()
    protected_nodes: dict[str, tuple[str, str]] = field(default_factory=dict)
    workloads: dict[WorkloadKey, WorkloadPods] = field(default_factory=dict)
    pod_count: int = 0
    budget_count: int = 0

    def manager(self, node: str) -> str:
        """What upgrades a node; "" for a person with kubectl, and for a node that wasn't read."""
        summary = self.cluster.nodes.get(node)
        return summary.manager if summary else ""

    @property
    def has_cordoned_node(self) -> bool:
        nodes = self.cluster.nodes.values()
        return any(taint.key == CORDON.key for node in nodes for taint in node.taints)

    def add_pod(self, pod: DrainedPod) -> None:
        """Count a pod, and note all that holds it on its node."""
        self.pod_count += 1
        key = workload_of(pod)
        if pod.finished and not pod.deleting:
            for covered in self.budgets.of(pod.namespace, pod.labels) if key.kind == "Job" else ():
                if pod.node not in covered.finished_jobs:
                    covered.finished_jobs = (*covered.finished_jobs[:1], pod.node)
            return
        if key not in self.workloads:
            self.workloads[key] = WorkloadPods(owner=self.cluster.labelled(pod))
        workload = self.workloads[key]
        budgets = self.budgets.of(pod.namespace, pod.labels)
        if not pod.deleting:
            workload.count += 1
            for covered in budgets:
                covered.pods[key] += 1
        if not pod.node:
            return
        is_left_alone = pod.mirror or (key.kind == "DaemonSet" and not pod.finished)
        if pod.deleting:
            if not is_left_alone:
                self._check_termination(pod, workload)
            return
        self._check_annotation(pod, workload)
        if not is_left_alone:
            self._summarize(pod, workload, budgets)
            self._check_budgets(pod, workload, budgets)
            _check_manifest(pod, workload)
            if _may_return(pod):
                # Only EKS is documented to wait for an empty node. A Job ends by itself.
                is_blocking = self.manager(pod.node) == "EKS" and key.kind != "Job"
                _hold(pod, workload, Obstacle(Cause.TOLERATES_CORDON, is_permanent=is_blocking))

    def _summarize(
        self, pod: DrainedPod, workload: WorkloadPods, budgets: tuple[CoveredPods, ...]
    ) -> None:
        node = intern(pod.node)
        workload.nodes.append(node)
        if pod.ready:
            workload.ready_nodes.append(node)
            seconds = ((pod.ready_since or pod.created) - pod.created).total_seconds()
            workload.start_seconds = max(workload.start_seconds, seconds)
            for covered in budgets:
                workload.covering[covered] = workload.covering.get(covered, 0) + 1
        grace = pod.spec.termination_grace_period_seconds or 0
        workload.grace_seconds = max(workload.grace_seconds, grace)
        workload.has_local_volume |= self._has_local_volume(pod)

    def _check_termination(self, pod: DrainedPod, workload: WorkloadPods) -> None:
        """A drain waits until each pod is gone, however long that takes."""
        due = pod.metadata.deletion_timestamp or self.now
        finalizers = _list_finalizers(pod)
        if self.now >= due + (timedelta(0) if finalizers else _TERMINATION_SLACK):
            held = _hold(pod, workload, Obstacle(Cause.TERMINATING, detail=finalizers))
            held.at = min(held.at or due, due)

    def _check_annotation(self, pod: DrainedPod, workload: WorkloadPods) -> None:
        """Karpenter honours its annotation on every pod, even on those that it wouldn't evict."""
        value = pod.annotations.get(DO_NOT_DISRUPT)
        if value is None or self.manager(pod.node) != KARPENTER:
            return
        protection = parse_protection(value)
        if protection == FOREVER:
            never_ends = pod.spec.restart_policy not in ("Never", "OnFailure")
            _hold(pod, workload, Obstacle(Cause.DO_NOT_DISRUPT, is_permanent=never_ends))
        elif protection is not None:
            end = (pod.status.start_time or self.now) + protection
            if end > self.now:
                held = _hold(pod, workload, Obstacle(Cause.DO_NOT_DISRUPT))
                held.at = max(held.at or end, end)

    def _check_budgets(
        self, pod: DrainedPod, workload: WorkloadPods, budgets: tuple[CoveredPods, ...]
    ) -> None:
        if not budgets or pod.phase == Phase.PENDING:
            return
        if len(budgets) > 1:
            by_name = tuple(sorted(budgets, key=lambda covered: covered.budget.name))
            _hold(pod, workload, Obstacle(Cause.SEVERAL_BUDGETS, by_name))
            return
        (covered,) = budgets
        if budget_reasons(pod, [covered.budget]):
            _hold(pod, workload, Obstacle(Cause.BUDGET, budgets))
        elif is_charged(pod, covered.budget):
            covered.charged[intern(pod.node)] += 1
            if pod.ready and (obstacle := self._find_tie(pod, budgets)):
                covered.tied[intern(pod.node)] += 1
                _hold(pod, workload, obstacle)

    def _find_tie(self, pod: DrainedPod, budgets: tuple[CoveredPods, ...]) -> Obstacle | None:
        """What keeps a pod from coming back while its node is cordoned, so that it uses up a
        disruption for the whole drain. Free capacity is not considered."""
        spec = pod.spec
        if pod.owner is None:
            return Obstacle(Cause.NO_REPLACEMENT, budgets, "nothing recreates them", True)
        if self._has_local_volume(pod):
            return Obstacle(Cause.NO_REPLACEMENT, budgets, "their volumes are on that node", True)
        if HOSTNAME in (spec.node_selector or {}):
            return Obstacle(Cause.NO_REPLACEMENT, budgets, "their nodeSelector names it", True)
        node = self.cluster.nodes.get(pod.node)
        if node is None or node.manager:  # a manager adds a node for them
            return None
        constraints = TemplateSpec(
            node_selector=spec.node_selector, tolerations=spec.tolerations, affinity=spec.affinity
        )
        own_node = int(are_tolerated(node.taints, spec.tolerations or ()))
        if self.cluster.placement(constraints).nodes > own_node:
            return None
        return Obstacle(Cause.NO_REPLACEMENT, budgets, "no other node takes them")

    def _has_local_volume(self, pod: DrainedPod) -> bool:
        """Whether it has a claim on one node. An ephemeral volume is made again anywhere."""
        claims = (volume.persistent_volume_claim for volume in pod.spec.volumes or ())
        return any(
            f"{pod.namespace}/{claim.get('claimName')}" in self.local_claims
            for claim in claims
            if claim
        )


def _may_return(pod: DrainedPod) -> bool:
    """Whether its replacement may be scheduled to a cordoned node."""
    for toleration in pod.spec.tolerations or ():
        # Every pod has two tolerations of other taints, which are not worth a call.
        if toleration.key in ("", CORDON.key) and are_tolerated((CORDON,), (toleration,)):
            return pod.owner is not None
    return False


def _check_manifest(pod: DrainedPod, workload: WorkloadPods) -> None:
    """Note what kubectl refuses before it evicts anything, and what may hold the pod afterwards."""
    if pod.owner is None and not pod.has_odd_owner:  # kubectl accepts any controller
        _hold(pod, workload, Obstacle(Cause.NO_CONTROLLER, is_permanent=True))
    # Unlike chaosd's own drain, kubectl also refuses an emptyDir in memory.
    if names := [volume.name for volume in pod.spec.volumes or () if volume.empty_dir is not None]:
        _hold(pod, workload, Obstacle(Cause.EMPTY_DIR, detail=listed(names), is_permanent=True))
    if finalizers := _list_finalizers(pod):
        _hold(pod, workload, Obstacle(Cause.FINALIZER, detail=finalizers))


def _list_finalizers(pod: DrainedPod) -> str | None:
    names = [clipped(name) for name in pod.metadata.finalizers or () if name != _JOB_FINALIZER]
    return listed(names) or None


def _hold(pod: DrainedPod, workload: WorkloadPods, obstacle: Obstacle) -> HeldPods:
    held = workload.held.setdefault(obstacle, HeldPods())
    held.nodes.append(intern(pod.node))
    held.unready += not pod.ready
    return held
