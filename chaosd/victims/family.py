"""Workloads that are parts of one service, and so share a lock, a cooldown and their health.

A *family* is the workloads of one kind that have the same controller and a first container of the
same name, such as an operator's StatefulSets for each zone or shard, but not its backup server. A
LeaderWorkerSet controls only the workload of its leaders, and each leader's pod that of its
workers, so those are found by their label. Each member has its own opt-in, results and history.
"""

from collections.abc import Iterable
from typing import NamedTuple

from chaosd.api_client.cluster import ClusterClient
from chaosd.history.revision import FullTemplateSpec
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.workloads import LEADER_WORKER_SET_LABEL, Workload
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.eligibility import unhealthy_reasons

_KINDS = ("Deployment", "StatefulSet", "DaemonSet")
_LEADER_WORKER_SET = "LeaderWorkerSet"


class Family(NamedTuple):
    """What a workload belongs to, and the other workloads that do."""

    controller: WorkloadKey
    relatives: tuple[Workload, ...]

    @property
    def keys(self) -> tuple[str, ...]:
        """The keys of the relatives."""
        return tuple(str(relative.key) for relative in self.relatives)

    def reasons(self) -> Reasons:
        """A reason if a relative isn't healthy."""
        whole = f"{self.controller.kind} {self.controller.name}"
        for relative in self.relatives:
            problem = next(unhealthy_reasons(relative), None) if relative.desired else None
            if problem:
                detail = f"{relative.name}, another part of {whole}: {problem.detail}"
                return (Reason(Code.NOT_ALL_READY, detail),)
        return ()


class _Ties(NamedTuple):
    """What the members of a family have in common."""

    controller: WorkloadKey
    kinds: tuple[str, ...]
    container: str | None


def _ties_of(workload: Workload) -> _Ties | None:
    owner, kind = workload.owner, workload.key.kind
    if owner is None or kind not in _KINDS:
        return None
    name = workload.labels.get(LEADER_WORKER_SET_LABEL)
    if owner.kind in ("Pod", _LEADER_WORKER_SET) and name:
        controller = WorkloadKey(workload.namespace, _LEADER_WORKER_SET, name)
        return _Ties(controller, ("Deployment", "StatefulSet"), None)
    return _Ties(owner.key(workload.namespace), (kind,), first_container(workload))


def first_container(workload: Workload) -> str | None:
    """The name of its first container; None if it was read without its setup."""
    spec = workload.template.spec
    containers = spec.containers if isinstance(spec, FullTemplateSpec) else None
    return containers[0].name if containers else None


def read_families(reads: ClusterClient, workloads: Iterable[Workload]) -> dict[WorkloadKey, Family]:
    """Read the family of each workload that has a controller. Raises CallFailed.

    That takes one list for each of their kinds and namespaces.
    """
    ties_by_key = {each.key: ties for each in workloads if (ties := _ties_of(each))}
    members: dict[_Ties, dict[WorkloadKey, Workload]] = {ties: {} for ties in ties_by_key.values()}
    lists = ((kind, ties.controller.namespace) for ties in members for kind in ties.kinds)
    for kind, namespace in dict.fromkeys(lists):
        for page in reads.workloads(kind, namespace, "", with_setup=True):
            for workload in page:
                if (ties := _ties_of(workload)) and ties in members:
                    members[ties][workload.key] = workload
    return {
        key: Family(
            ties.controller, tuple(each for each in members[ties].values() if each.key != key)
        )
        for key, ties in ties_by_key.items()
    }


def read_family(reads: ClusterClient, workload: Workload) -> Family | None:
    """Read a workload's family; None if it has no controller. Raises CallFailed."""
    return read_families(reads, [workload]).get(workload.key)
