"""Find the StatefulSets that elect one leader together.

Some operators, such as Crunchy's for PostgreSQL, make a StatefulSet for each instance. Siblings
have the same namespace and controller, one replica each, and a first container of the same name.
That leaves out the operator's backup server, and shards that each elect their own leader.
"""

from __future__ import annotations

from collections.abc import Sequence

from chaosd.history.revision import FullTemplateSpec
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.kube.cluster import ClusterClient
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.eligibility import unhealthy_reasons
from chaosd.victims.pod.leaders import unknown_leader
from chaosd.victims.workloads import WorkloadPods, read_workload

_KIND = "StatefulSet"
_MAX_INSTANCES = 16
"""Each costs two requests for every read, and a lock in the ledger."""


def read_siblings(reads: ClusterClient, drawn: WorkloadPods) -> tuple[WorkloadPods, ...] | Reason:
    """Read a workload's siblings, or say that there are too many. Raises CallFailed."""
    workload = drawn.workload
    owner = _owner_of_instance(workload)
    if owner is None:
        return ()
    keys = {
        other.key
        for page in reads.workloads(_KIND, workload.namespace, "")
        for other in page
        if other.key != workload.key and _owner_of_instance(other) == owner
    }
    if len(keys) >= _MAX_INSTANCES:
        return unknown_leader(f"its owner has over {_MAX_INSTANCES} StatefulSets of one pod each")
    others = (read_workload(reads, key) for key in sorted(keys, key=str))
    container = _first_container(workload)
    return tuple(
        other for other in others if other and _first_container(other.workload) == container
    )


def _owner_of_instance(workload: Workload) -> str | None:
    """The UID of the controller of a StatefulSet with one replica."""
    is_instance = workload.key.kind == _KIND and workload.desired == 1
    return workload.owner.uid if is_instance and workload.owner else None


def _first_container(workload: Workload) -> str | None:
    spec = workload.template.spec
    containers = spec.containers if isinstance(spec, FullTemplateSpec) else None
    return containers[0].name if containers else None


def pods_of(*workloads: WorkloadPods) -> list[Pod]:
    """The pods of all these workloads."""
    return [pod for workload in workloads for pod in workload.pods]


def sibling_reasons(siblings: Sequence[WorkloadPods]) -> Reasons:
    """A reason for each sibling that is not healthy, and so may be unable to take over."""
    return tuple(
        Reason(Code.NOT_ALL_READY, f"its sibling {sibling.workload.name}: {reason.detail}")
        for sibling in siblings
        if (reason := next(unhealthy_reasons(sibling.workload, pods=sibling.pods), None))
    )
