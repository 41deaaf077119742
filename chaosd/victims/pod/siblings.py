"""Find the StatefulSets that elect one leader together.

Some operators, such as Crunchy's for PostgreSQL, make a StatefulSet for each instance. Siblings
have the same namespace and controller, one replica each, and a first container of the same name.
That leaves out the operator's backup server, and shards that each elect their own leader.

Siblings share one leader and one witness, whose ``witness-for`` may name any of them. Each has its
own opt-in and history. Pod policies kill one at a time, and only ``take``, with consent, kills the
last one that serves. As a :mod:`family <chaosd.victims.family>`, they are all spared while one is
unhealthy, is in its cooldown or has lost writes. If there are too many to read, a policy with
``member`` spares them, and for other policies none serves in another's place.
"""

from collections.abc import Callable, Sequence
from functools import cached_property
from itertools import islice

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.eligibility import unhealthy_reasons
from chaosd.victims.family import first_container
from chaosd.victims.pod.leaders import unknown_leader
from chaosd.victims.workloads import WorkloadPods, read_workload

_KIND = "StatefulSet"
_MAX_INSTANCES = 16
"""Each costs two requests for every read, and a lock in the ledger."""


class Siblings:
    """Finds a workload's siblings without their pods. It lists StatefulSets at most once."""

    def __init__(self, reads: ClusterClient, workload: Workload) -> None:
        self._reads = reads
        self._workload = workload

    @cached_property
    def instances(self) -> list[Workload]:
        """The other StatefulSets of its owner with one replica. A list has no containers."""
        workload = self._workload
        owner = _owner_of_instance(workload)
        if owner is None:
            return []
        by_name = {
            other.name: other
            for page in self._reads.workloads(_KIND, workload.namespace, "")
            for other in page
            if other.key != workload.key and _owner_of_instance(other) == owner
        }
        return [by_name[name] for name in sorted(by_name)]

    def find(self, is_wanted: Callable[[Workload], bool]) -> Workload | None:
        """Read the first sibling that is wanted. Raises CallFailed."""
        for instance in islice(filter(is_wanted, self.instances), _MAX_INSTANCES):
            other = self._reads.workload(instance.key)
            if other and first_container(other) == first_container(self._workload):
                return other
        return None


def read_siblings(reads: ClusterClient, drawn: WorkloadPods) -> tuple[WorkloadPods, ...] | Reason:
    """Read a workload's siblings, or say that there are too many. Raises CallFailed."""
    workload = drawn.workload
    instances = Siblings(reads, workload).instances
    if len(instances) >= _MAX_INSTANCES:
        return unknown_leader(f"its owner has over {_MAX_INSTANCES} StatefulSets of one pod each")
    others = (read_workload(reads, instance.key) for instance in instances)
    container = first_container(workload)
    return tuple(
        other for other in others if other and first_container(other.workload) == container
    )


def read_standbys(reads: ClusterClient, drawn: WorkloadPods) -> tuple[WorkloadPods, ...]:
    """The siblings that could serve in a workload's place; none if there are too many to read."""
    siblings = read_siblings(reads, drawn)
    return () if isinstance(siblings, Reason) else siblings


def _owner_of_instance(workload: Workload) -> str | None:
    """The UID of the controller of a StatefulSet with one replica."""
    is_instance = workload.key.kind == _KIND and workload.desired == 1
    return workload.owner.uid if is_instance and workload.owner else None


def pods_of(*workloads: WorkloadPods) -> list[Pod]:
    """The pods of all these workloads."""
    return [pod for workload in workloads for pod in workload.pods]


def sibling_reasons(siblings: Sequence[WorkloadPods]) -> Reasons:
    """A reason for each sibling that is not healthy, and so may be unable to take over."""
    return tuple(
        Reason(Code.NOT_ALL_READY, f"the instance {sibling.workload.name}: {reason.detail}")
        for sibling in siblings
        if (reason := next(unhealthy_reasons(sibling.workload, pods=sibling.pods), None))
    )
