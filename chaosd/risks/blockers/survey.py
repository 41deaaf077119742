"""List the pods and budgets that could block a drain. Nothing is evicted, not even as a dry run."""

import heapq
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from operator import attrgetter
from sys import intern
from typing import override

from msgspec import structs

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.api_client.resources import Resource
from chaosd.k8s.karpenter import DO_NOT_DISRUPT
from chaosd.k8s.meta import Object, Record, WorkloadKey
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import PodStatus
from chaosd.k8s.volumes import PersistentVolume
from chaosd.risks.blockers.blockers import permanent_blockers
from chaosd.risks.blockers.drain import CoveredPods, DrainedPod, Survey
from chaosd.risks.blockers.record import Blocker, Cause
from chaosd.risks.blockers.unblock import add_fixes, is_about_budgets
from chaosd.risks.cluster import KARPENTER, Cluster, NodeSummary, manager_of
from chaosd.risks.compactor import Compactor, only_readiness, pod_metadata
from chaosd.risks.objects import Budget
from chaosd.risks.scan import MAX_FINDINGS_PER_RULE, Reader
from chaosd.risks.shelf import Shelf
from chaosd.text import listed

_WORKLOADS = (resources.DEPLOYMENTS, resources.STATEFUL_SETS, resources.DAEMON_SETS)
ESSENTIALS = (resources.PODS, resources.BUDGETS, *_WORKLOADS)
"""Without these there is no answer."""
_MAX_SINGLE_NAMESPACES = 10
_NEEDED_FOR = {
    "nodes": "who upgrades the nodes, Karpenter's annotations, and where pods can move",
    "persistentvolumes": "which pods have a volume on their node",
    "namespaces": "the owners that namespaces name",
}


class _Scale(Record, frozen=True):
    replicas: int | None = None


class _Workload(Object, frozen=True):
    spec: _Scale = _Scale()


class _BudgetReader(Reader):
    """Leaves out what the rules about budgets don't use, to save time and memory."""

    @override
    def pages[T](self, resource: Resource, into: type[T]) -> Iterator[list[T]]:
        if resource not in (resources.NODES, resources.SERVICES):
            yield from super().pages(resource, into)


def read_survey(reader: Reader, *, all_nodes: bool) -> Survey:
    """Read and sum up the pods. Without ``all_nodes``, only nodes that run one of them count."""
    survey = Survey(cluster=structs.replace(reader.cluster, nodes={}), now=reader.now())
    _read_nodes(reader, survey)
    _add_budgets(survey, reader.unique_items(resources.BUDGETS, Budget))
    volumes = reader.unique_items(resources.PERSISTENT_VOLUMES, PersistentVolume)
    survey.local_claims = frozenset(
        each.claim for each in volumes if _is_local(each, survey.cluster)
    )
    used_nodes = set()
    for pod in reader.unique_items(resources.PODS, DrainedPod):
        survey.add_pod(pod)
        used_nodes.add(pod.node)
    if not all_nodes:
        _forget_other_nodes(survey, used_nodes)
    for resource in _WORKLOADS:
        _add_workloads(survey, resource.kind, reader.unique_items(resource, _Workload))
    return survey


def _is_local(volume: PersistentVolume, cluster: Cluster) -> bool:
    """Whether no other node can use a volume. A manager adds a node to its zone in an upgrade."""
    if volume.local or volume.affinity is None or "nodes" in cluster.unread_resources:
        return volume.local
    index = cluster.index_nodes()
    nodes = index.selected((), volume.affinity)
    if nodes.bit_count() > 1:
        return False
    if not (volume.is_zonal and nodes):
        return True
    only_node = next(islice(cluster.nodes.values(), nodes.bit_length() - 1, None))
    return not only_node.manager


def read_fixes(api: Api, blockers: Sequence[Blocker], *, cluster_wide: bool) -> tuple[Blocker, ...]:
    """Add fixes to blockers. That takes a scan by the rules, but only where budgets block.

    ``cluster_wide`` says that all namespaces may be listed at once.
    """
    indexes_by_namespace: dict[str, list[int]] = {}
    for index, blocker in enumerate(blockers):
        if is_about_budgets(blocker):
            indexes_by_namespace.setdefault(blocker.workload.partition("/")[0], []).append(index)
    namespaces = sorted(indexes_by_namespace)
    if not namespaces:
        return tuple(blockers)
    at_once = cluster_wide and len(namespaces) > _MAX_SINGLE_NAMESPACES
    reader = _BudgetReader(api, None if at_once else namespaces)
    inventory = reader.read_inventory()
    fixed = list(blockers)
    for namespace, indexes in indexes_by_namespace.items():
        local = [blockers[index] for index in indexes]
        with_fixes = add_fixes(local, inventory.census([namespace]), reader.now())
        for index, blocker in zip(indexes, with_fixes, strict=True):
            fixed[index] = blocker
    return tuple(fixed)


def lasting_blockers(
    api: Api, namespaces: Sequence[str] | None, owner_label: str | None
) -> tuple[Blocker, ...]:
    """The first permanent blockers for the weekly message, one for each workload.

    Pods with an emptyDir are left out: most clusters have many, and their owners can't act on it.
    """
    reader = Reader(api, namespaces, owner_label)
    reader.read_namespaces()
    surveys = _survey_by_namespace(reader, all_nodes=not namespaces)
    blockers = (
        blocker for survey in surveys for blocker in permanent_blockers(survey, {Cause.EMPTY_DIR})
    )
    first = heapq.nsmallest(MAX_FINDINGS_PER_RULE, blockers, key=attrgetter("owner", "workload"))
    del reader  # the next scan needs its memory
    return read_fixes(api, first, cluster_wide=not namespaces)


def _survey_by_namespace(reader: Reader, *, all_nodes: bool) -> Iterator[Survey]:
    """Yield a survey of each namespace, and then one of the nodes alone, to save memory.

    They know no volumes.
    """
    nodes = Survey(cluster=structs.replace(reader.cluster, nodes={}), now=reader.now())
    _read_nodes(reader, nodes)
    keys = reader.cluster.owner_keys

    def shelve[Item: Object](resource: Resource, into: type[Item]) -> Shelf[Item]:
        items = reader.unique_items(resource, into)
        return Shelf(into, (Compactor(keys).metadata(item) for item in items))

    budgets = shelve(resources.BUDGETS, Budget)
    listed_pods = reader.unique_items(resources.PODS, DrainedPod)
    pods = Shelf(DrainedPod, (_compact_pod(pod, keys) for pod in listed_pods))
    workloads = {resource.kind: shelve(resource, _Workload) for resource in _WORKLOADS}
    used_nodes = set()
    for namespace in pods.namespaces:
        survey = Survey(cluster=nodes.cluster, now=nodes.now)
        _add_budgets(survey, budgets.items([namespace]))
        for pod in pods.items([namespace]):
            survey.add_pod(pod)
            used_nodes.add(pod.node)
        for kind, shelf in workloads.items():
            _add_workloads(survey, kind, shelf.items([namespace]))
        yield survey
    if not all_nodes:
        _forget_other_nodes(nodes, used_nodes)
    yield nodes


def _compact_pod(pod: DrainedPod, owner_keys: Sequence[str]) -> DrainedPod:
    status = PodStatus(
        phase=pod.status.phase,
        conditions=only_readiness(pod.status.conditions),
        start_time=pod.status.start_time,
    )
    spec = structs.replace(pod.spec, containers=None, init_containers=None)
    return DrainedPod(pod_metadata(pod, (DO_NOT_DISRUPT, *owner_keys)), spec, status)


def list_skipped(survey: Survey) -> list[str]:
    """Say what a survey couldn't check, because something wasn't readable or was too much."""
    skipped = [
        f"{purpose} ({plural} can't be listed)"
        for plural, purpose in _NEEDED_FOR.items()
        if plural in survey.cluster.unread_resources
    ]
    if crowded := sorted(survey.budgets.crowded):
        skipped.append(f"some budgets in {listed(crowded)} (too many select the same pods)")
    return skipped


def _read_nodes(reader: Reader, survey: Survey) -> None:
    for node in reader.unique_items(resources.NODES, Node):
        labels = {intern(key): intern(value) for key, value in node.labels.items()}
        manager = manager_of(node)
        survey.cluster.nodes[intern(node.name)] = NodeSummary(labels, node.taints, manager)
        if manager == KARPENTER and node.annotations.get(DO_NOT_DISRUPT) == "true":
            survey.protected_nodes[node.name] = survey.cluster.owner(node)


def _forget_other_nodes(survey: Survey, used_nodes: set[str]) -> None:
    for node in survey.protected_nodes.keys() - used_nodes:
        del survey.protected_nodes[node]


def _add_budgets(survey: Survey, budgets: Iterable[Budget]) -> None:
    for budget in budgets:
        survey.budget_count += 1
        if budget.selector is not None:
            metadata = structs.replace(budget.metadata, labels=None, annotations=None)
            covered = CoveredPods(structs.replace(budget, metadata=metadata))
            survey.budgets.add(budget.namespace, budget.selector, covered)


def _add_workloads(survey: Survey, kind: str, workloads: Iterable[_Workload]) -> None:
    """Add how many pods workloads want, and their owners: the pods may not carry that label."""
    for workload in workloads:
        key = WorkloadKey(workload.namespace, kind, workload.name)
        if (pods := survey.workloads.get(key)) is not None:
            pods.owner = survey.cluster.labelled(workload) or pods.owner
            pods.replicas = workload.spec.replicas
