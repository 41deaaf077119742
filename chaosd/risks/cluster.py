"""The summary of a cluster, or of manifests, that the rules work on.

Only totals are kept of pods, so memory grows with workloads and nodes, not with pods.
"""

from collections import Counter
from collections.abc import Mapping
from datetime import datetime
from typing import Any, NamedTuple

from msgspec import Struct, field, structs

from chaosd.k8s.meta import LONG_AGO, Object, WorkloadKey
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Phase, Pod, Taint
from chaosd.k8s.scheduling import NodeIndex, NodeSet, numbers_in
from chaosd.k8s.selector import Selector, from_label_selector
from chaosd.risks.objects import (
    ROLLOUT_HASH_LABEL,
    ApiService,
    Autoscaler,
    Budget,
    ScaledObject,
    Service,
    WebhookConfiguration,
    Workload,
)
from chaosd.risks.pod_template import TemplateSpec
from chaosd.risks.selector_index import SelectorIndex
from chaosd.text import clipped

Name = tuple[str, str]
"""The namespace and name of an object."""

HOSTNAME = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
_OWNER_LABELS = ("app.kubernetes.io/part-of", "team", "owner")
"""Labels or annotations that usually name the owner. The first one that is set wins."""
_MAX_LOCATIONS = 2
KARPENTER = "Karpenter"
MANAGER_LABELS = {
    KARPENTER: "karpenter.sh/nodepool",
    "GKE": "cloud.google.com/gke-nodepool",
    "EKS": "eks.amazonaws.com/nodegroup",
    "AKS": "kubernetes.azure.com/agentpool",
    "Cluster API": "cluster.x-k8s.io/machine",
}
"""The label or annotation with which each manager marks its nodes."""
_HASH_LABELS = {"pod-template-hash": "Deployment", ROLLOUT_HASH_LABEL: "Rollout"}
"""The label whose value ends a ReplicaSet's name, and the kind that owns such a ReplicaSet."""


class NodeSummary(Struct, frozen=True):
    """What is kept of a node. ``manager`` is what upgrades it, or "" for a person with kubectl."""

    labels: Mapping[str, str]
    taints: tuple[Taint, ...]
    manager: str


class Placement(NamedTuple):
    """How many nodes the pods of a workload can run on, and in how many zones."""

    nodes: int
    zones: int
    is_managed: bool
    """Whether something replaces these nodes in an upgrade, so that a new one takes the pods."""


class Domains(NamedTuple):
    """How a label, such as the zone, divides the nodes that a workload can run on."""

    total: int
    lone: str | None
    """A value that only one of these nodes has."""


class PodSummary(Struct, gc=False):
    """Where the pods of one workload run, and since when."""

    count: int = 0
    nodes: tuple[str, ...] = ()
    """At most two: the rules only ask whether there is more than one. The same goes for zones."""
    zones: tuple[str, ...] = ()
    youngest: datetime = LONG_AGO
    unready: datetime | None = None
    """Since when one of them has been running without being Ready."""

    def add(self, pod: Pod, node: str, zone: str) -> None:
        """Count one more pod."""
        self.count += 1
        if node not in self.nodes and len(self.nodes) < _MAX_LOCATIONS:
            self.nodes += (node,)
        if zone not in self.zones and len(self.zones) < _MAX_LOCATIONS:
            self.zones += (zone,)
        self.youngest = max(self.youngest, pod.created)
        if not pod.ready and pod.phase == Phase.RUNNING and (since := pod.ready_since):
            self.unready = min(self.unready or since, since)


class Cluster(Struct, kw_only=True):
    """Everything that the rules compare a workload with.

    ``live`` is False for manifests, which have no nodes, pods or status. ``owner_label`` is the
    label or annotation that names owners; with None, the usual ones are tried. ``unread`` says what
    could not be read, and why.
    """

    live: bool
    owner_label: str | None = None
    namespaces: dict[str, Object] = field(default_factory=dict)
    nodes: dict[str, NodeSummary] = field(default_factory=dict)
    workloads: dict[WorkloadKey, Workload] = field(default_factory=dict)
    services: SelectorIndex[Service] = field(default_factory=SelectorIndex)
    services_by_name: dict[Name, Service] = field(default_factory=dict)
    budgets: SelectorIndex[Budget] = field(default_factory=SelectorIndex)
    budgets_by_name: dict[Name, Budget] = field(default_factory=dict)
    autoscalers: dict[WorkloadKey, Autoscaler | ScaledObject] = field(default_factory=dict)
    webhooks: list[WebhookConfiguration] = field(default_factory=list)
    apis: list[ApiService] = field(default_factory=list)
    backends: dict[Name, set[str]] = field(default_factory=dict)
    """The nodes with a Ready pod behind each Service that a webhook uses."""
    pods: dict[WorkloadKey, PodSummary] = field(default_factory=dict)
    unread: list[str] = field(default_factory=list)
    unread_resources: dict[str, str] = field(default_factory=dict)
    """For each resource that could not be listed, by its plural: its first entry in ``unread``."""
    unread_scopes: set[tuple[str, str | WorkloadKey | None]] = field(default_factory=set)
    """The plurals again, each with the namespace or workload concerned, or None for all."""
    unjudged: list[str] = field(default_factory=list)
    """What was read but can't be judged, and why."""
    places: dict[tuple[type[Object], str, str], str] = field(default_factory=dict)
    """Where each object begins, by type, namespace and name, if findings are to name fields."""
    node_index: NodeIndex = field(default_factory=NodeIndex)
    """Filled from ``nodes`` by the first call of :meth:`index_nodes`."""
    placements: dict[NodeSet, Placement] = field(default_factory=dict)
    divisions: dict[tuple[NodeSet, str], Domains] = field(default_factory=dict)
    selectors: dict[str, Selector | None] = field(default_factory=dict)

    def empty_part(self) -> Cluster:
        """A cluster for the objects of some namespaces. It shares the rest with this one."""
        return structs.replace(
            self,
            workloads={},
            services=SelectorIndex(),
            services_by_name={},
            budgets=SelectorIndex(),
            budgets_by_name={},
            autoscalers={},
            pods={},
            selectors={},
        )

    def parse_selector(self, selector: Mapping[str, Any] | None) -> Selector | None:
        """Parse a selector once: a workload and its Service often share it. Raises ValueError."""
        cache_key = repr(selector)
        if cache_key not in self.selectors:
            self.selectors[cache_key] = from_label_selector(selector)
        return self.selectors[cache_key]

    def add_service(self, service: Service) -> None:
        """Add a Service. Raises ValueError if its selector is invalid."""
        self.services_by_name[service.namespace, service.name] = service
        if (selector := self.parse_selector(service.label_selector)) is not None:
            self.services.add(service.namespace, selector, service)

    def add_budget(self, budget: Budget) -> None:
        """Add a PodDisruptionBudget."""
        self.budgets_by_name[budget.namespace, budget.name] = budget
        if budget.selector is not None:
            self.budgets.add(budget.namespace, budget.selector, budget)

    def add_autoscaler(self, autoscaler: Autoscaler | ScaledObject) -> None:
        """Add an autoscaler. KEDA's takes the place of the one that it has created."""
        target = autoscaler.spec.scale_target_ref
        key = WorkloadKey(autoscaler.namespace, target.kind, target.name)
        if not isinstance(self.autoscalers.get(key), ScaledObject):
            self.autoscalers[key] = autoscaler

    def note_unread(self, plural: str, reason: str, scope: str | WorkloadKey | None = None) -> None:
        """Record that a resource could not be read, for one namespace or workload, or for all."""
        text = f"{plural}: {reason}"
        self.unread.append(text)
        self.unread_resources.setdefault(plural, text)
        self.unread_scopes.add((plural, scope))

    def is_unread(self, plural: str, key: WorkloadKey | None) -> bool:
        """Whether objects of a resource may be missing for a workload, or with None, for all."""
        scopes = (None, key.namespace, key) if key else (None,)
        return any((plural, scope) in self.unread_scopes for scope in scopes)

    @property
    def owner_keys(self) -> tuple[str, ...]:
        """The labels or annotations that name owners."""
        return (self.owner_label,) if self.owner_label else _OWNER_LABELS

    def owner(self, item: Object) -> tuple[str, str]:
        """Who owns an object, and the source of that answer.

        The source is its own label or annotation, else its namespace's, else the namespace's name.
        """
        return self.labelled(item) or self.namespace_owner(item.namespace)

    def labelled(self, item: Object) -> tuple[str, str] | None:
        """The owner that the object itself names."""
        for key in self.owner_keys:
            if value := item.labels.get(key) or item.annotations.get(key):
                return clipped(value, 253), key
        return None

    def namespace_owner(self, name: str) -> tuple[str, str]:
        """The default owner of everything in a namespace, and the source of that answer."""
        namespace = self.namespaces.get(name)
        labelled = self.labelled(namespace) if namespace else None
        if labelled:
            owner, label = labelled
            return owner, f"{label} of the namespace"
        return (name, "the namespace") if name else ("unknown", "no label")

    def placement(self, spec: TemplateSpec) -> Placement:
        """Where such pods may run, by selectors, required affinity and taints.

        Free capacity is not considered.
        """
        allowed = self.allowed_nodes(spec)
        if allowed not in self.placements:
            nodes = list(self.nodes.values())
            suitable = [nodes[number] for number in numbers_in(allowed)]
            self.placements[allowed] = Placement(
                nodes=len(suitable),
                zones=len({node.labels.get(ZONE) for node in suitable}),
                is_managed=any(node.manager for node in suitable or nodes),
            )
        return self.placements[allowed]

    def allowed_nodes(self, spec: TemplateSpec) -> NodeSet:
        """The nodes on which such pods may start."""
        return self.index_nodes().allowed(spec)

    def index_nodes(self) -> NodeIndex:
        """Return ``node_index``, which the first call fills."""
        if not self.node_index.numbers:
            for name, node in self.nodes.items():
                self.node_index.add_node(name, node.labels, node.taints)
        return self.node_index

    def domains(self, nodes: NodeSet, key: str) -> Domains | None:
        """Divide nodes by a label. None if one lacks it: anti-affinity keeps no pod off that."""
        if not nodes or nodes & ~self.node_index.with_label(key):
            return None
        if (nodes, key) not in self.divisions:
            sizes = Counter(self.node_index.labels[number][key] for number in numbers_in(nodes))
            lone = min((value for value, size in sizes.items() if size == 1), default=None)
            self.divisions[nodes, key] = Domains(len(sizes), lone)
        return self.divisions[nodes, key]


def manager_of(node: Node) -> str:
    """Who replaces this node in an upgrade."""
    for name, mark in MANAGER_LABELS.items():
        if mark in node.labels or mark in node.annotations:
            return name
    return ""


def name_owner(owner_label: str | None, item: Object, namespace: Object) -> str:
    """Name the owner of one object, which is in this namespace."""
    cluster = Cluster(live=True, owner_label=owner_label)
    cluster.namespaces[namespace.name] = namespace
    return cluster.owner(item)[0]


def workload_of(pod: Object) -> WorkloadKey:
    """The workload of a pod.

    A Deployment is derived from the name of the ReplicaSet. ReplicaSets are not read, because there
    are ten old ones for each one in use.
    """
    owner = pod.owner
    if owner is None:
        return WorkloadKey(pod.namespace, "Pod", pod.name)
    if owner.kind == "ReplicaSet":
        for label, kind in _HASH_LABELS.items():
            suffix = f"-{pod.labels.get(label, '')}"
            if 1 < len(suffix) < len(owner.name) and owner.name.endswith(suffix):
                return WorkloadKey(pod.namespace, kind, owner.name.removesuffix(suffix))
    if owner.kind == "ReplicationController" and (name := pod.labels.get("deploymentconfig")):
        return WorkloadKey(pod.namespace, "DeploymentConfig", name)
    return owner.key(pod.namespace)
