"""Nodes."""

from collections.abc import Iterable
from datetime import datetime

from msgspec import field

from chaosd.k8s.drain_mark import DRAIN_MARK, DrainMark
from chaosd.k8s.meta import Condition, Object, Record, find_condition, unique_addresses
from chaosd.k8s.pods import Taint
from chaosd.k8s.quantity import Resources, amount
from chaosd.k8s.scheduling import CORDON, NodeIndex

DRAIN_TAINT = "chaosd.io/drain"
STATUS_DRAIN_TAINT = "status-taint.cluster-autoscaler.kubernetes.io/chaosd-drain"
"""Replaces it with `node.statusTaint`. cluster-autoscaler models new nodes on an existing one, with
its taints, except those with this prefix (cluster-autoscaler/utils/taints/taints.go)."""
DRAIN_TAINTS = (DRAIN_TAINT, STATUS_DRAIN_TAINT)
KARPENTER_POOL = "karpenter.sh/nodepool"
"""The label that Karpenter gives each node that it manages."""
CONTROL_PLANE = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")
API_ROLES = (*CONTROL_PLANE, "node-role.kubernetes.io/controlplane")
"""The labels of nodes that run an API server. The last is RKE's."""
ETCD_ROLE = "node-role.kubernetes.io/etcd"
"""k3s, RKE and RKE2 set it on nodes that run etcd, which need not run an API server.
https://docs.k3s.io/installation/server-roles"""
CONTROL_PLANE_ROLES = (*API_ROLES, ETCD_ROLE)


class NodeSpec(Record, frozen=True):
    """``unschedulable`` means cordoned, ``provider_id`` is its instance at a cloud
    (``aws:///eu-west-1a/i-0abc``)."""

    unschedulable: bool = False
    taints: tuple[Taint, ...] | None = None
    provider_id: str = field(default="", name="providerID")


class NodeInfo(Record, frozen=True):
    """What the kubelet reports about its machine. The boot ID changes with each boot."""

    boot_id: str = field(default="", name="bootID")
    os_image: str = ""
    kubelet_version: str = ""


class NodeStatus(Record, frozen=True):
    addresses: tuple[dict[str, str], ...] | None = None
    conditions: tuple[Condition, ...] | None = None
    allocatable: dict[str, str] | None = None
    node_info: NodeInfo = NodeInfo()


class Node(Object, frozen=True):
    """core/v1 Node."""

    spec: NodeSpec = NodeSpec()
    status: NodeStatus = NodeStatus()

    @property
    def ready(self) -> bool:
        """Whether its Ready condition is True; a node whose kubelet is silent is Unknown."""
        return find_condition(self.status.conditions, "Ready").status == "True"

    @property
    def ready_since(self) -> datetime | None:
        """When its Ready condition last changed."""
        return find_condition(self.status.conditions, "Ready").last_transition_time

    @property
    def taints(self) -> tuple[Taint, ...]:
        return self.spec.taints or ()

    @property
    def allocatable(self) -> Resources:
        """The resources that are available to pods."""
        return Resources(self.offers("cpu"), self.offers("memory"), self.offers("pods"))

    def offers(self, resource: str) -> int:
        """How much of a resource, such as ``nvidia.com/gpu``, pods can have. CPU in thousandths."""
        quantity = (self.status.allocatable or {}).get(resource, "")
        return amount(quantity, 1000 if resource == "cpu" else 1)

    @property
    def boot_id(self) -> str:
        return self.status.node_info.boot_id

    @property
    def addresses(self) -> tuple[str, ...]:
        """Its IPs and host names."""
        return unique_addresses(entry["address"] for entry in self.status.addresses or ())

    @property
    def control_plane(self) -> bool:
        """Whether it runs the cluster's own control plane or its etcd, by its labels."""
        return self.has_api_role or self.has_etcd_role

    @property
    def has_api_role(self) -> bool:
        return any(key in self.labels for key in API_ROLES)

    @property
    def has_etcd_role(self) -> bool:
        return ETCD_ROLE in self.labels

    @property
    def is_etcd_unhealthy(self) -> bool:
        """Whether k3s or RKE2 report that its etcd member has no vote. Others report nothing."""
        voter = find_condition(self.status.conditions, "EtcdIsVoter")
        return self.has_etcd_role and voter.status in ("False", "Unknown")

    @property
    def is_linux(self) -> bool:
        """Whether its system is Linux, which the program of helper pods needs."""
        return self.labels.get("kubernetes.io/os", "linux") == "linux"

    @property
    def is_of_karpenter(self) -> bool:
        """Whether Karpenter manages it, and may remove it once its pods fit elsewhere."""
        return KARPENTER_POOL in self.labels

    @property
    def held(self) -> bool:
        """Whether it carries a drain taint of ours, whatever its value."""
        return any(taint.key in DRAIN_TAINTS for taint in self.taints)

    @property
    def drain_taint_key(self) -> str:
        """The key of its drain taint, or the usual key if it has none."""
        return next((taint.key for taint in self.taints if taint.key in DRAIN_TAINTS), DRAIN_TAINT)

    @property
    def drained_by(self) -> str:
        """The ID of the intent in its drain taint; empty if there is none."""
        return next((taint.value for taint in self.taints if taint.key in DRAIN_TAINTS), "")

    @property
    def drain_mark(self) -> DrainMark | None:
        """Whose its drain taint is; None if there is no mark, or only that of an earlier taint."""
        mark = DrainMark.parse(self.annotations.get(DRAIN_MARK, ""))
        return mark if mark and mark.intent == self.drained_by else None


def index_nodes(nodes: Iterable[Node]) -> NodeIndex:
    """Index nodes by their labels and taints. A cordon counts as a taint."""
    index = NodeIndex()
    for node in nodes:
        cordon = (CORDON,) if node.spec.unschedulable else ()
        index.add_node(node.name, node.labels, (*node.taints, *cordon))
    return index
