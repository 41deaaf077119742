"""Workloads that are parts of one service, and so share a lock, a cooldown and their health.

A *family* is the workloads of one kind that have the same controller, such as the StatefulSets
that an operator makes for each zone or shard. A LeaderWorkerSet controls only the StatefulSet of
its leaders, and each leader's pod that of its workers, so those are found by their label.
Each member has its own opt-in, results and history.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import several
from chaosd.victims.eligibility import unhealthy_reasons

_KINDS = ("Deployment", "StatefulSet", "DaemonSet")
_LEADER_WORKER_SET = "LeaderWorkerSet"
_SET_LABEL = "leaderworkerset.sigs.k8s.io/name"


class Family(NamedTuple):
    """What a workload belongs to, and the other workloads that do."""

    controller: WorkloadKey
    relatives: tuple[Workload, ...]

    @property
    def keys(self) -> tuple[str, ...]:
        """The keys of the relatives."""
        return tuple(str(relative.key) for relative in self.relatives)

    def reasons(self, min_groups: int) -> Reasons:
        """A reason if a relative isn't healthy, or a LeaderWorkerSet has too few groups.

        A group serves only with all its pods, so the groups are the set's replicas.
        """
        whole = f"{self.controller.kind} {self.controller.name}"
        for relative in self.relatives:
            problem = next(unhealthy_reasons(relative), None) if relative.desired else None
            if problem:
                detail = f"{relative.name}, another part of {whole}: {problem.detail}"
                return (Reason(Code.NOT_ALL_READY, detail),)
        leaders = (each for each in self.relatives if each.name == self.controller.name)
        groups = next((each.desired for each in leaders), None)
        if self.controller.kind == _LEADER_WORKER_SET and groups and groups < min_groups:
            detail = f"{whole} has {several(groups, 'group')}, and minReplicas is {min_groups}"
            return (Reason(Code.TOO_FEW_REPLICAS, detail),)
        return ()


def controller_of(workload: Workload) -> WorkloadKey | None:
    """What a workload is a part of; None if it stands alone."""
    owner = workload.owner
    if owner is None or workload.key.kind not in _KINDS:
        return None
    if owner.kind == "Pod" and (name := workload.labels.get(_SET_LABEL)):
        return WorkloadKey(workload.namespace, _LEADER_WORKER_SET, name)
    return owner.key(workload.namespace)


def read_families(reads: ClusterClient, workloads: Iterable[Workload]) -> dict[WorkloadKey, Family]:
    """Read the family of each workload that has a controller. Raises CallFailed.

    That takes one list for each of their kinds and namespaces.
    """
    controllers = {each.key: key for each in workloads if (key := controller_of(each))}
    wanted = {(key.kind, controller) for key, controller in controllers.items()}
    members: dict[tuple[str, WorkloadKey], dict[WorkloadKey, Workload]] = {}
    for kind, namespace in dict.fromkeys((key.kind, key.namespace) for key in controllers):
        for workload in (each for page in reads.workloads(kind, namespace, "") for each in page):
            if (controller := controller_of(workload)) and (kind, controller) in wanted:
                members.setdefault((kind, controller), {})[workload.key] = workload
    families = {}
    for key, controller in controllers.items():
        others = members.get((key.kind, controller), {}).values()
        families[key] = Family(controller, tuple(each for each in others if each.key != key))
    return families


def read_family(reads: ClusterClient, workload: Workload) -> Family | None:
    """Read a workload's family; None if it has no controller. Raises CallFailed."""
    return read_families(reads, [workload]).get(workload.key)
