"""What works on each platform, and how a node shows its platform. Pure.

Refusals and the table of ``chaosd check --cluster`` come from here. docs/platforms.md sums that
table up, and lists the sources.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import override

from msgspec import Struct

from chaosd.config.model import Action
from chaosd.k8s.nodes import Node


class Feature(StrEnum):
    """A column of the table."""

    EVICTIONS = "evictions"
    HELPERS = "helpers"
    NODES = "nodes"
    ETCD = "etcd"
    SERVICE_CHECK = "serviceCheck"

    @property
    def text(self) -> str:
        return "Service check" if self is Feature.SERVICE_CHECK else self.value


class Support(StrEnum):
    """How well a feature is known to work."""

    TESTED = "tested"
    DOCUMENTED = "byDocumentation"
    NEEDS_SETTING = "needsSetting"
    CANNOT_WORK = "cannotWork"


_WORDS = {
    Support.TESTED: "tested",
    Support.DOCUMENTED: "by its documentation",
    Support.NEEDS_SETTING: "needs a setting",
    Support.CANNOT_WORK: "can't work",
}


class Entry(Struct, frozen=True):
    """Whether a feature works on a platform."""

    feature: Feature
    support: Support
    detail: str | None = None
    """Which setting it needs, or why it can't work."""
    action: Action | None = None
    """The one action that this entry is about; None for all the feature's other actions."""

    @override
    def __str__(self) -> str:
        subject = f"`{self.action}` " if self.action else ""
        return subject + _WORDS[self.support] + (f": {self.detail}" if self.detail else "")


class Platform(Struct, frozen=True):
    """A row of the table: a distribution, or a kind of node that differs from the rest of it."""

    name: str
    features: tuple[Entry, ...]

    def entries(self, feature: Feature) -> list[Entry]:
        """One cell of the table."""
        return [entry for entry in self.features if entry.feature is feature]

    def obstacle(self, feature: Feature, action: Action | None = None) -> str | None:
        """Why a whole feature, or else only this action of it, can't work; None if it may."""
        for entry in self.entries(feature):
            if entry.support is Support.CANNOT_WORK and entry.action is action:
                return entry.detail
        return None


def _row(name: str, *entries: Entry, usual: Support = Support.DOCUMENTED) -> Platform:
    """A platform whose features have the ``usual`` support, apart from ``entries``."""
    named = {entry.feature for entry in entries if entry.action is None}
    others = (Entry(feature, usual) for feature in Feature if feature not in named)
    ordered = sorted((*others, *entries), key=lambda entry: [*Feature].index(entry.feature))
    return Platform(name, tuple(ordered))


def _needs(feature: Feature, setting: str, action: Action | None = None) -> Entry:
    return Entry(feature, Support.NEEDS_SETTING, setting, action)


def _cannot(feature: Feature, why: str, action: Action | None = None) -> Entry:
    return Entry(feature, Support.CANNOT_WORK, why, action)


def _no_helpers(why: str) -> tuple[Entry, Entry]:
    return _cannot(Feature.HELPERS, why), _cannot(Feature.NODES, "it needs a helper", Action.REBOOT)


_MANAGED_ETCD = _cannot(Feature.ETCD, "the provider runs it")
_NO_ETCD = _cannot(Feature.ETCD, "no member runs there")
_ETCD_HTTP = _needs(Feature.ETCD, "open its HTTP port 2382 with `etcd-arg`")
_EMBEDDED_ETCD = _cannot(Feature.ETCD, "k3s runs etcd inside its own process", Action.KILL)
_NOT_EC2 = _cannot(Feature.NODES, "it needs EC2", Action.TERMINATE)
_CONTAINER = _cannot(Feature.NODES, "the node is a container, not a machine", Action.REBOOT)

EKS = _row("EKS", _needs(Feature.NODES, "an IAM role", Action.TERMINATE), _MANAGED_ETCD)
FARGATE = _row(
    "EKS Fargate",
    _cannot(Feature.HELPERS, "Fargate runs each pod alone in a virtual machine"),
    _cannot(Feature.NODES, "a Fargate node exists only for its one pod"),
    _MANAGED_ETCD,
)
GKE = _row("GKE", _NOT_EC2, _MANAGED_ETCD)
AUTOPILOT = _row(
    "GKE Autopilot",
    Entry(Feature.NODES, Support.DOCUMENTED, "only if Autopilot accepts chaosd's taint"),
    *_no_helpers("GKE Autopilot forbids hostPID"),
    _NOT_EC2,
    _MANAGED_ETCD,
)
AKS = _row(
    "AKS",
    Entry(Feature.HELPERS, Support.DOCUMENTED, "outside of Deployment Safeguards"),
    Entry(Feature.NODES, Support.DOCUMENTED, "unless Deployment Safeguards are enforced"),
    _NOT_EC2,
    _MANAGED_ETCD,
)
OPENSHIFT = _row(
    "OpenShift",
    _needs(Feature.EVICTIONS, "`runAsUser: null` in the chart, or chaosd doesn't start"),
    _needs(Feature.HELPERS, "the SCC `privileged`, which the chart grants"),
    _needs(Feature.ETCD, "declare the pods `app=etcd` in `openshift-etcd`"),
)
K3S = _row("k3s", _ETCD_HTTP, _EMBEDDED_ETCD)
K3D = _row("k3d", _CONTAINER, _NOT_EC2, _ETCD_HTTP, _EMBEDDED_ETCD)
RKE2 = _row("RKE2", _ETCD_HTTP)
TALOS = _row(
    "Talos",
    _cannot(Feature.NODES, "Talos gives no pod the capability SYS_BOOT", Action.REBOOT),
    _needs(Feature.ETCD, "declare its `endpoints`, on Talos 1.14 with the HTTP port 2383"),
)
KIND = _row("kind", _CONTAINER, _NOT_EC2, _needs(Feature.ETCD, "three control plane nodes"))
KUBEADM = _row(
    "kubeadm",
    Entry(Feature.HELPERS, Support.TESTED, "`crash`"),
    Entry(Feature.NODES, Support.TESTED, "`drain`"),
    Entry(Feature.ETCD, Support.TESTED, "stacked, on three control plane nodes"),
    usual=Support.TESTED,
)
WINDOWS = _row("Windows nodes", *_no_helpers("the helper runs on Linux only"), _NO_ETCD)
VIRTUAL = _row(
    "Virtual nodes", *_no_helpers("a virtual-kubelet node isn't a machine"), _NOT_EC2, _NO_ETCD
)
PLATFORMS = (
    *(EKS, FARGATE, GKE, AUTOPILOT, AKS, OPENSHIFT, K3S, K3D, RKE2, TALOS, KIND, KUBEADM),
    *(WINDOWS, VIRTUAL),
)

SPECIAL_NODES = {
    ("eks.amazonaws.com/compute-type", "fargate"): FARGATE,
    ("type", "virtual-kubelet"): VIRTUAL,
    ("kubernetes.io/os", "windows"): WINDOWS,
}
"""By their label, the kinds of nodes that a cluster may have beside its ordinary ones."""
_VERSION_MARKS = {"-eks-": EKS, "-gke.": GKE, "+k3s": K3S, "+rke2": RKE2}
_LABEL_KEYS = {
    "node.openshift.io/os_id": OPENSHIFT,
    "kubernetes.azure.com/cluster": AKS,
    "kubernetes.azure.com/role": AKS,
    "eks.amazonaws.com/nodegroup": EKS,
    "eks.amazonaws.com/compute-type": EKS,
    "cloud.google.com/gke-nodepool": GKE,
}
_VARIANTS_BY_NAME = ((GKE, "gk3-", AUTOPILOT), (K3S, "k3d-", K3D))
_KUBEADM_ANNOTATION = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint"
_VIRTUAL_TAINT = "virtual-kubelet.io/provider"


def platform_of_version(version: str) -> Platform | None:
    """The platform that marks a kubelet's or an API server's version; None for most."""
    return next((platform for mark, platform in _VERSION_MARKS.items() if mark in version), None)


def platform_of_api_server(annotations: Mapping[str, str]) -> Platform | None:
    """The platform that marks an API server's pod. From 1.34 on, kubeadm marks no node."""
    return KUBEADM if _KUBEADM_ANNOTATION in annotations else None


def special_platform(labels: Mapping[str, str]) -> Platform | None:
    """The special kind of node that a node's labels or a pod's node selector name, if any."""
    return next((row for label, row in SPECIAL_NODES.items() if label in labels.items()), None)


def platform_of(node: Node) -> Platform | None:
    """A node's platform; None if it shows no known one. Its cloud says nothing about that."""
    info = node.status.node_info
    if special := special_platform(node.labels):
        return special
    if any(taint.key == _VIRTUAL_TAINT for taint in node.taints):
        return VIRTUAL
    if info.os_image.startswith("Talos"):
        return TALOS
    if node.spec.provider_id.startswith("kind://"):
        return KIND
    by_label = (platform for key, platform in _LABEL_KEYS.items() if key in node.labels)
    platform = platform_of_version(info.kubelet_version) or next(by_label, None)
    for base, prefix, variant in _VARIANTS_BY_NAME:
        if platform is base and node.name.startswith(prefix):
            return variant
    return platform


def obstacle_on(node: Node, feature: Feature, action: Action | None = None) -> str | None:
    """Like :meth:`Platform.obstacle`, for the platform of a node."""
    platform = platform_of(node)
    return platform.obstacle(feature, action) if platform else None
