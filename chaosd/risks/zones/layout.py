"""Where the pods of a cluster run. Pods that are alike share one record, to save memory."""

from collections import defaultdict
from collections.abc import Hashable, Mapping
from enum import Enum, auto
from functools import cached_property
from itertools import chain
from sys import intern
from typing import cast

import msgspec
from msgspec import Struct, structs

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.needs import HOST_PORT
from chaosd.k8s.pods import is_helper
from chaosd.k8s.scheduling import NodeSet
from chaosd.k8s.selector import Selector
from chaosd.risks.cluster import Cluster, workload_of
from chaosd.risks.pod_template import Container
from chaosd.risks.selector_index import SelectorIndex
from chaosd.risks.traits import is_named_as_store
from chaosd.risks.zones import objects
from chaosd.risks.zones.demands import (
    ANY_NAMESPACE,
    Demands,
    Needs,
    Term,
    demands_of,
    has_too_many_terms,
    needs_of,
)
from chaosd.risks.zones.nodes import ZONE_LABELS, Nodes
from chaosd.risks.zones.objects import (
    DEFAULT_SCHEDULER,
    Affinity,
    PersistentVolume,
    Pod,
    WorkloadSpec,
)

_LABELS_OF_ONE_POD = frozenset(
    {
        "statefulset.kubernetes.io/pod-name",
        "apps.kubernetes.io/pod-index",
        "batch.kubernetes.io/job-completion-index",
    }
)
_REPLACING_KINDS = frozenset(
    {"Deployment", "ReplicaSet", "Rollout", "DeploymentConfig", "ReplicationController", "Job"}
)


class Doubt(Enum):
    """Why the forecast for a workload may be wrong."""

    SCHEDULER = auto()
    CONTROLLER = auto()
    VOLUME = auto()
    DEVICES = auto()
    SELECTOR = auto()
    TERMS = auto()


class Volume(Struct, frozen=True, gc=False):
    """A bound claim, and the nodes that can mount it."""

    claim: str
    nodes: NodeSet
    is_exclusive: bool
    """Whether no other node can mount it while the old pod exists."""


class Replica(Struct, frozen=True, gc=False):
    """One pod on its node."""

    node: int
    is_ready: bool
    volumes: tuple[Volume, ...]


class Group(Struct, eq=False, gc=False):
    """The pods of a workload that have the same labels and demands."""

    workload: WorkloadKey
    label_keys: tuple[str, ...]
    label_values: str
    """Joined by spaces, which no value has. A dict would take several times the memory."""
    demands: Demands
    replicas: list[Replica]

    @property
    def labels(self) -> Mapping[str, str]:
        return dict(zip(self.label_keys, self.label_values.split(" "), strict=False))

    @property
    def is_replaced(self) -> bool:
        """Whether its pods get replacements while their node is unreachable."""
        waits = self.workload.kind.partition(".")[0] in ("StatefulSet", "DaemonSet", "Pod", "Node")
        return not waits and not self.demands.stays_on_unreachable_node


class Controller(Struct, frozen=True, gc=False):
    """What is kept of the object that makes a workload's pods."""

    owner: tuple[str, str] | None
    managed_by: str | None
    accepted: frozenset[str]
    """The rules whose findings its owner has accepted."""
    node_name: str | None
    encoded_spec: bytes

    @property
    def spec(self) -> WorkloadSpec:
        return msgspec.json.decode(self.encoded_spec, type=WorkloadSpec)


def _may_keep_data(pod: Pod) -> bool:
    images = (Container(image=container.image) for container in pod.spec.containers or ())
    return bool(pod.claims or pod.host_paths) or any(map(is_named_as_store, images))


class Layout:
    """Add nodes, then volumes, then pods, then workloads. ``cluster`` has the namespaces."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.nodes = Nodes()
        self.workloads: dict[WorkloadKey, list[Group]] = {}
        self.controllers: dict[WorkloadKey, Controller] = {}
        self.with_host_paths: set[WorkloadKey] = set()
        self.with_data: set[WorkloadKey] = set()
        self.doubts: dict[Doubt, set[WorkloadKey]] = defaultdict(set)
        self.unscheduled = 0
        self._groups: dict[int, Group] = {}
        self._by_label: dict[tuple[str, str], dict[str, list[Group]]] = {}
        self._volumes: dict[tuple[str, str], Volume] = {}
        self._shared: dict[Hashable, Hashable] = {}

    def add_volume(self, volume: PersistentVolume) -> None:
        """Add a volume, if it is bound. Old volumes name their zones only in a label."""
        spec = volume.spec
        if spec.claim_ref is None or volume.status.phase in ("Released", "Failed"):
            return
        nodes = self.nodes.selected((), spec.node_affinity.required if spec.node_affinity else None)
        for zones in filter(None, map(volume.labels.get, ZONE_LABELS)):
            nodes &= sum(self.nodes.zones.get(zone, 0) for zone in set(zones.split("__")))
        modes = set(spec.access_modes or ())
        is_attached = spec.csi is not None and modes == {"ReadWriteOnce"}
        is_exclusive = is_attached or "ReadWriteOncePod" in modes
        claim = spec.claim_ref
        self._volumes[intern(claim.namespace), claim.name] = Volume(
            claim.name, self._share(nodes), is_exclusive
        )

    def add_pod(self, pod: Pod) -> None:
        """Add a pod. One that is terminating is about to free its resources, and is left out.

        So is chaosd's own helper, which ends with its kill.
        """
        if pod.finished or pod.deleting or is_helper(pod):
            return
        node = self.nodes.numbers.get(pod.node)
        if node is None:
            self.unscheduled += 1
            return
        needs = needs_of(pod.spec)
        for resource, taken in needs:
            free = self.nodes.free[resource]
            free[node] = free.get(node, unlisted_amount(resource)) - taken
        group = self._group_of(pod, needs)
        if pod.host_paths:
            self.with_host_paths.add(group.workload)
        if not group.replicas and _may_keep_data(pod):
            self.with_data.add(group.workload)
        replica = Replica(node, pod.ready, self._volumes_of(pod, group))
        group.replicas.append(replica if replica.volumes else self._share(replica))

    def add_controller(
        self, kind: str, workload: objects.Workload, accepted: frozenset[str]
    ) -> None:
        """Add the controller of pods that were added."""
        key = WorkloadKey(workload.namespace, kind, workload.name)
        if groups := self.workloads.get(key):
            manager = workload.owner
            spec = workload.spec
            zones = {self.nodes.zone_of[pod.node] for group in groups for pod in group.replicas}
            if len(zones) > 1:  # no patch needs its selector, and without it most specs are equal
                spec = structs.replace(spec, selector=None)
            controller = Controller(
                owner=self._share(self.cluster.labelled(workload)),
                managed_by=f"{manager.kind} {manager.name}" if manager else None,
                accepted=self._share(accepted),
                node_name=workload.spec.template.spec.node_name or None,
                encoded_spec=msgspec.json.encode(spec),
            )
            self.controllers[groups[0].workload] = self._share(controller)

    def owner_of(self, key: WorkloadKey) -> tuple[str, str]:
        """Who owns a workload, and the source of that answer."""
        controller = self.controllers.get(key)
        if controller is not None and controller.owner is not None:
            return controller.owner
        labels = self.workloads[key][0].labels
        for label in self.cluster.owner_keys:
            if labels.get(label):
                return labels[label], label
        return self.cluster.namespace_owner(key.namespace)

    def matching(self, namespaces: tuple[str, ...], selector: Selector | None) -> list[Group]:
        """The groups that a selector matches in these namespaces."""
        if selector is None:
            return []
        groups: list[Group] = []
        for namespace in namespaces:
            choices = [
                [self._with_label(namespace, rule.key, value) for value in rule.values]
                for rule in selector.requirements
                if rule.values and not (rule.negated or rule.order)
            ]
            if len(choices) == len(selector.requirements) == 1:  # the index has the whole answer
                groups += chain.from_iterable(choices[0])
                continue
            choices = choices or [[self._by_namespace.get(namespace, [])]]
            for candidates in min(choices, key=lambda lists: sum(map(len, lists))):
                groups += (group for group in candidates if selector.matches(group.labels))
        return groups

    def repelling(self, group: Group) -> tuple[tuple[Term, list[Group]], ...]:
        """The anti-affinity terms that match a group's pods, each with the groups that have it."""
        return tuple(
            holders
            for namespace in (group.workload.namespace, ANY_NAMESPACE)
            for holders in self._anti_affinities.list_matches(namespace, group.labels)
        )

    def _with_label(self, namespace: str, key: str, value: str) -> list[Group]:
        """The groups with a label. Only the keys that some selector names are indexed."""
        if (namespace, key) not in self._by_label:
            index = self._by_label[namespace, key] = {}
            for group in self._by_namespace.get(namespace, ()):
                if key in group.label_keys:
                    index.setdefault(group.labels[key], []).append(group)
        return self._by_label[namespace, key].get(value, [])

    @cached_property
    def _by_namespace(self) -> Mapping[str, list[Group]]:
        index = defaultdict(list)
        for group in self._groups.values():
            index[group.workload.namespace].append(group)
            index[ANY_NAMESPACE].append(group)
        return index

    @cached_property
    def _anti_affinities(self) -> SelectorIndex[tuple[Term, list[Group]]]:
        holders = defaultdict(list)
        for group in self._groups.values():
            for term in group.demands.anti_affinity:
                holders[term].append(group)
        index = SelectorIndex[tuple[Term, list[Group]]]()
        for term, groups in holders.items():
            for namespace in term.namespaces:
                if term.selector is not None:
                    index.add(namespace, term.selector, (term, groups))
        return index

    def _group_of(self, pod: Pod, needs: Needs) -> Group:
        spec = pod.spec
        key = workload_of(pod)
        labels = {name: text for name, text in pod.labels.items() if name not in _LABELS_OF_ONE_POD}
        affinity = None if pod.of_daemon_set else spec.affinity  # it names each pod's node
        rules = (spec.node_selector, spec.tolerations, affinity, spec.topology_spread_constraints)
        identity = hash(msgspec.json.encode((key, labels, needs, rules, spec.scheduler_name)))
        if identity not in self._groups:
            key = WorkloadKey(intern(key.namespace), intern(key.kind), key.name)
            label_keys = self._share(tuple(map(intern, labels)))
            group = Group(key, label_keys, " ".join(labels.values()), self._demands(pod, needs), [])
            self._groups[identity] = group
            if key in self.workloads:
                self.workloads[key].append(group)
            else:
                self.workloads[key] = [group]  # half the size of a list that was appended to
            self._note_doubts(pod, group)
        return self._groups[identity]

    def _demands(self, pod: Pod, needs: Needs) -> Demands:
        if has_too_many_terms(pod.spec):
            self.doubts[Doubt.TERMS].add(workload_of(pod))
            pod = _without_terms(pod)
        try:
            demands = demands_of(pod, self._share(needs), self.cluster.namespaces)
        except ValueError:  # old API servers accepted invalid selectors
            self.doubts[Doubt.SELECTOR].add(workload_of(pod))
            demands = demands_of(_without_terms(pod), needs, {})
        return self._share(structs.replace(demands, tolerations=self._share(demands.tolerations)))

    def _note_doubts(self, pod: Pod, group: Group) -> None:
        if not group.is_replaced:
            return
        if pod.spec.scheduler_name != DEFAULT_SCHEDULER:
            self.doubts[Doubt.SCHEDULER].add(group.workload)
        if pod.spec.resource_claims:
            self.doubts[Doubt.DEVICES].add(group.workload)
        if group.workload.kind not in _REPLACING_KINDS:
            self.doubts[Doubt.CONTROLLER].add(group.workload)

    def _volumes_of(self, pod: Pod, group: Group) -> tuple[Volume, ...]:
        """Its claims. An ephemeral volume is not among them, as a replacement gets a new one."""
        volumes = []
        for source in pod.spec.volumes or ():
            if (claim := source.persistent_volume_claim) is None:
                continue
            if volume := self._volumes.get((pod.namespace, claim["claimName"])):
                volumes.append(volume)
            elif group.is_replaced:
                self.doubts[Doubt.VOLUME].add(group.workload)
        return tuple(volumes)

    def _share[H: Hashable](self, part: H) -> H:
        return cast(H, self._shared.setdefault(part, part))


def unlisted_amount(resource: str) -> int:
    """How much a node has of a resource that it doesn't list."""
    return 1 if resource.startswith(HOST_PORT) else 0


def _without_terms(pod: Pod) -> Pod:
    affinity = pod.spec.affinity
    if affinity:
        affinity = Affinity(node_affinity=affinity.node_affinity)
    spec = structs.replace(pod.spec, affinity=affinity, topology_spread_constraints=None)
    return structs.replace(pod, spec=spec)
