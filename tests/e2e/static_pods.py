"""Static pods on the nodes of the cluster under test."""

import json

from tests.e2e.cluster import Cluster
from tests.e2e.manifests import Json, bare_pod

# It keeps the manifest in the kubelet's folder for as long as it runs.
_KEEP_MANIFEST = (
    'trap "rm /manifests/$1.json; exit" TERM; '
    'echo "$0" > /manifests/.new && mv /manifests/.new "/manifests/$1.json"; sleep infinity & wait'
)


def keeper(cluster: Cluster, node: str, static_pod: Json) -> Json:
    """A pod that makes the kubelet of its node run a static pod."""
    folder = cluster.get(f"/api/v1/nodes/{node}/proxy/configz")["kubeletconfig"]["staticPodPath"]
    namespace = static_pod["metadata"]["namespace"]
    command = ("sh", "-c", _KEEP_MANIFEST, json.dumps(static_pod), namespace)
    pod = bare_pod(f"keeper-{node}", cluster.workload_image, command, node)
    pod["spec"]["terminationGracePeriodSeconds"] = 30
    pod["spec"]["volumes"] = [
        {"name": "manifests", "hostPath": {"path": folder, "type": "DirectoryOrCreate"}}
    ]
    pod["spec"]["containers"][0]["volumeMounts"] = [
        {"name": "manifests", "mountPath": "/manifests"}
    ]
    return pod


def address_of(cluster: Cluster, node: str) -> str:
    """The address of a node, and so of its pods with hostNetwork."""
    addresses = cluster.node(node)["status"]["addresses"]
    return next(item["address"] for item in addresses if item["type"] == "InternalIP")
