"""Find the static pods of the control plane, and the nodes that run them."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime, timedelta

from msgspec import Struct

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.config.model import COMPONENTS
from chaosd.k8s.leases import Lease
from chaosd.k8s.meta import NODE, SYSTEM_NAMESPACE
from chaosd.k8s.nodes import CONTROL_PLANE_ROLES, Node
from chaosd.k8s.pods import MIRROR_ANNOTATION, Pod

NODE_LEASES = "kube-node-lease"
"""The namespace of the Leases that kubelets renew as their heartbeat."""
ELECTED = ("kube-scheduler", "kube-controller-manager")
"""The components of which only one instance works: the holder of the Lease of the same name."""
API_SERVER = "kube-apiserver"
ETCD = "etcd"
_WATCHED = (*COMPONENTS, ETCD, "etcd-manager-main", "etcd-manager-events")
"""etcd is never a victim here, but it must be healthy too. kOps runs two, under etcd-manager."""
_STALE_ENDPOINT = timedelta(seconds=25)
"""How long a dead API server may stay an endpoint: its record lives for 15 seconds, and the others
check every 10 (Kubernetes, pkg/controlplane/instance.go)."""
_COMPONENT_LABELS = ("component", "k8s-app")
"""kubeadm sets the first, and kOps the second."""


class Instance(Struct, frozen=True):
    """One static pod of a component, on a node of the control plane."""

    component: str
    pod: Pod
    node: Node

    @property
    def container(self) -> str:
        """The name of the container that runs the component."""
        containers = self.pod.containers
        return containers[0].name if len(containers) == 1 else self.component

    @property
    def container_id(self) -> str | None:
        """The ID of that container; None unless it is running."""
        return self.pod.running_id(self.container) or None

    @property
    def is_ready(self) -> bool:
        """Whether it was Ready when its kubelet last reported."""
        is_running = self.container_id is not None and not self.pod.deleting
        return is_running and self.pod.ready and self.node.ready

    @property
    def is_unprobed_api_server(self) -> bool:
        """Whether it is an API server that is Ready as soon as it runs, as on Talos."""
        probes = (
            container.readiness_probe
            for container in self.pod.containers
            if container.name == self.container
        )
        return self.component == API_SERVER and next(probes, None) is None

    @property
    def version(self) -> str:
        """The tag of its image. Names and digests may differ between architectures."""
        images = (item.image for item in self.pod.containers if item.name == self.container)
        return next(images, "").partition("@")[0].rpartition("/")[2].rpartition(":")[2]


class ControlPlane(Struct, frozen=True):
    """The nodes of the control plane by name, and the static pods on them."""

    nodes: Mapping[str, Node]
    instances: Sequence[Instance]
    endpoints: frozenset[str] | None = None
    """The addresses of the Service ``kubernetes``; None if they weren't needed, or forbidden."""

    def expected_hosts(self, component: str) -> set[str]:
        """The nodes whose roles say that they run a component. RKE2 can give etcd its own."""
        return {
            name
            for name, node in self.nodes.items()
            if (node.has_etcd_role if component == ETCD else node.has_api_role)
        }

    def serving_doubt(self, instance: Instance, now: datetime) -> str | None:
        """Why an API server may not serve although its pod is Ready; None if there is no doubt.

        It joins the Service ``kubernetes`` once it is ready, and stays while it can write to etcd.
        """
        if not instance.is_unprobed_api_server:
            return None
        subject = f"pod {instance.pod} has no readiness probe"
        if self.endpoints is None:
            return f"{subject}, and chaosd may not list endpointslices in namespace default"
        # It may advertise an address that its node doesn't report. Then only their number tells.
        known = {address for node in self.nodes.values() for address in node.addresses}
        unmatched = [
            other
            for other in self.of(API_SERVER)
            if self.endpoints.isdisjoint(other.node.addresses)
        ]
        if instance in unmatched and len(self.endpoints - known) != len(unmatched):
            return f"{subject}, and its node isn't an endpoint of the Service default/kubernetes"
        if now - instance.pod.started < _STALE_ENDPOINT:
            return f"{subject}, and has only just started"
        return None

    def of(self, component: str) -> list[Instance]:
        """The instances of one component."""
        return [instance for instance in self.instances if instance.component == component]


def read_control_plane(reads: ClusterClient) -> ControlPlane:
    """Read the control plane. A managed cluster has neither nodes nor instances."""
    nodes = {
        node.name: node
        for role in CONTROL_PLANE_ROLES
        for page in reads.nodes(role)
        for node in page
    }
    selectors = (f"{label} in ({','.join(_WATCHED)})" for label in _COMPONENT_LABELS)
    pages = (page for selector in selectors for page in reads.pods(SYSTEM_NAMESPACE, selector))
    pods = {pod.name: pod for page in pages for pod in page}
    instances = _find_instances((pods[name] for name in sorted(pods)), nodes)
    endpoints = None
    if any(instance.is_unprobed_api_server for instance in instances):
        with suppress(Forbidden):
            endpoints = reads.api_servers()
    return ControlPlane(nodes, instances, endpoints)


def component_of(pod: Pod) -> str | None:
    """The component that a mirror pod of ``kube-system`` claims to be; None for other pods."""
    if pod.namespace != SYSTEM_NAMESPACE or MIRROR_ANNOTATION not in pod.annotations:
        return None
    names = (pod.labels.get(label) for label in _COMPONENT_LABELS)
    return next((name for name in names if name in _WATCHED), None)


def _find_instances(pods: Iterable[Pod], nodes: Mapping[str, Node]) -> list[Instance]:
    """Keep the pods that the kubelet of a control plane node created for its static pods.

    Any kubelet can create a mirror pod, but none can give its node the control plane's role.
    https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/#noderestriction
    """
    instances = []
    for pod in pods:
        component = component_of(pod)
        node = nodes.get(pod.node)
        if node and component in COMPONENTS and not node.has_api_role:
            continue
        owner = pod.owner
        if component and node and owner and owner.kind == NODE and owner.uid == node.uid:
            instances.append(Instance(component, pod, node))
    return instances


def read_heartbeats(reads: ClusterClient, nodes: Iterable[str]) -> dict[str, Lease]:
    """Read the Leases of these nodes, by name."""
    return {lease.name: lease for name in nodes for lease in reads.leases(NODE_LEASES, name)}


def read_election(reads: ClusterClient, component: str) -> Lease | None:
    """Read the Lease that a component's instances compete for; None if there is none."""
    leases = reads.leases(SYSTEM_NAMESPACE, component) if component in ELECTED else ()
    return next(iter(leases), None)


def read_instance_pods(reads: ClusterClient, component: str) -> list[Pod]:
    """Read the pods of one component."""
    return [instance.pod for instance in read_control_plane(reads).of(component)]
