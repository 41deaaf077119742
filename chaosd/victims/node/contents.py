"""The pods of one node with their workloads, read once into a value that every check shares."""

from collections.abc import Callable, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, Policy
from chaosd.k8s.meta import PARTS, WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.k8s.volumes import PersistentVolume
from chaosd.k8s.workloads import Workload
from chaosd.victims.hit import Hit
from chaosd.victims.node.blockers import Owned, is_left_by_drain
from chaosd.victims.workloads import BARE, read_workload_object, workload_of


class NodeContents(Struct, frozen=True):
    """Some or all pods of a node, each with its workload."""

    owned: Sequence[Owned]
    workloads: Mapping[WorkloadKey, Workload | None]
    """None for one that is gone. Bare and static pods have no entry."""
    jobs: Mapping[str, Workload]
    """The Jobs of the pods' namespaces, by UID."""
    replica_sets: Mapping[WorkloadKey, Sequence[Workload]]
    """By their owner."""
    volumes: Sequence[PersistentVolume]
    has_read_any: bool
    """False if no pod was wanted, so that no namespace has to be read either."""

    def list_hits(self, policy: Policy, *, are_evicted: bool) -> list[Hit]:
        """Say what a policy does to each workload. ``are_evicted``: a drain comes first."""
        facts = facts_of(policy.action)
        lost: dict[WorkloadKey, list[Pod]] = {}
        for pod, key in self.owned:
            is_moved = are_evicted and not is_left_by_drain(pod)
            if key and not pod.finished and (is_moved or facts.stops_machine):
                lost.setdefault(key, []).append(pod)
        hits = []
        for key, pods in lost.items():
            is_evicted = are_evicted and not any(map(is_left_by_drain, pods))
            if workload := self.workloads.get(key):
                hit = Hit.of(
                    facts_of(Action.EVICT) if is_evicted else facts, policy, workload, pods
                )
                hits.append(replace(hit, is_evicted=is_evicted))
        return hits


def read_contents(
    reads: ClusterClient,
    pods: Sequence[Pod],
    is_wanted: Callable[[Pod, WorkloadKey], bool] = lambda *_: True,
) -> NodeContents:
    """Find each pod's workload, following ReplicaSets and Jobs to their owners. Raises CallFailed.

    Only the workloads of the wanted pods are read. Each costs a request.
    """
    direct = [(pod, workload_of(pod)) for pod in pods]
    lists = dict.fromkeys((key.kind, key.namespace) for _, key in direct if key.kind in PARTS)
    parts = [part for kind, namespace in lists for part in reads.parts(kind, namespace)]
    owners = {part.key: part.owner.key(part.key.namespace) for part in parts if part.owner}
    replica_sets: dict[WorkloadKey, list[Workload]] = {}
    for part in parts:
        if part.kind == "ReplicaSet" and part.owner:
            replica_sets.setdefault(owners[part.key], []).append(part)
    owned = [(pod, owners.get(key, key)) for pod, key in direct]
    wanted = [(pod, key) for pod, key in owned if is_wanted(pod, key)]
    # Each workload is read by itself, since no server selects by annotations.
    a_pod_of = {key: pod for pod, key in wanted if key.kind != BARE and not pod.mirror}
    return NodeContents(
        owned,
        {key: read_workload_object(reads, key, pod) for key, pod in a_pod_of.items()},
        {part.uid: part for part in parts if part.kind == "Job"},
        replica_sets,
        reads.volumes_of(pods if any(pod.claims for pod, _ in wanted) else ()),
        bool(wanted),
    )
