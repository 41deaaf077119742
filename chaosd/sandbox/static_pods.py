"""Nodes of a control plane with their static pods, as kubeadm sets them up."""

from collections.abc import Iterable

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.elections import LEASE, LEASES
from chaosd.sandbox.heartbeats import NODE_LEASES
from chaosd.sandbox.objects import Json, key_of, labels_of, owner_reference
from chaosd.sandbox.pods import START
from chaosd.sandbox.scenarios import add, node

API_SERVER = "kube-apiserver"
COMPONENTS = (API_SERVER, "kube-scheduler", "kube-controller-manager")
ROLE = "node-role.kubernetes.io/control-plane"
_API_SERVER_START_SECONDS = 20


def control_plane_node(
    cluster: Cluster,
    name: str,
    *,
    zone: str = "zone-a",
    opt_in: bool | None = None,
    components: Iterable[str] = COMPONENTS,
) -> Json:
    """A tainted node with a heartbeat, and a static pod of each component."""
    taints = [{"key": ROLE, "effect": "NoSchedule"}]
    host = node(cluster, name, zone=zone, labels={ROLE: ""}, taints=taints, opt_in=opt_in)
    heartbeat = {"holderIdentity": name, "leaseDurationSeconds": 40}
    add(cluster, LEASES, NODE_LEASES, name, {"spec": heartbeat})
    for component in components:
        static_pod(cluster, host, component)
    return host


def static_pod(
    cluster: Cluster, host: Json, component: str, namespace: str = "kube-system"
) -> Json:
    """The mirror pod of a component. Its label ``app`` is its name, so a probe can need it."""
    name = f"{component}-{host['metadata']['name']}"
    annotations = {"kubernetes.io/config.mirror": cluster.new_uid()}
    if component in COMPONENTS and component != API_SERVER:
        annotations[LEASE] = component
    container: Json = {"name": component, "image": f"sandbox/{component}:v1.37.4"}
    if component == API_SERVER:
        container["readinessProbe"] = {"tcpSocket": {"port": 6443}, "periodSeconds": 1}
    pod = {
        "metadata": {
            "annotations": annotations,
            "ownerReferences": [owner_reference("v1", "Node", host)],
        },
        "spec": {
            "nodeName": host["metadata"]["name"],
            "hostNetwork": True,
            "priorityClassName": "system-node-critical",
            "containers": [container],
        },
    }
    labels = {"component": component, "tier": "control-plane", "app": name}
    return add(cluster, "pods", namespace, name, pod, labels)


def slow_down_api_servers(cluster: Cluster) -> None:
    """Let the API servers take as long to start again as real ones. Call it after `settle`."""
    for pod in list(cluster.all("pods", "kube-system")):
        if labels_of(pod).get("component") == API_SERVER:
            with cluster.edit("pods", *key_of(pod)) as item:
                item["metadata"]["annotations"][START] = str(_API_SERVER_START_SECONDS)
