"""Nodes as each platform registers them."""

from typing import Any

from chaosd.sandbox.cluster import Cluster

SIGNS: dict[str, dict[str, Any]] = {
    "EKS": {"info": {"kubeletVersion": "v1.33.3-eks-3abbec1"}},
    "EKS Fargate": {"labels": {"eks.amazonaws.com/compute-type": "fargate"}},
    "GKE": {"info": {"kubeletVersion": "v1.33.4-gke.1172000"}},
    "AKS": {"labels": {"kubernetes.azure.com/cluster": "MC_shop"}},
    "OpenShift": {"labels": {"node.openshift.io/os_id": "rhcos"}},
    "k3s": {"info": {"kubeletVersion": "v1.33.4+k3s1"}},
    "RKE2": {"info": {"kubeletVersion": "v1.33.4+rke2r1"}},
    "Talos": {"info": {"osImage": "Talos (v1.11.1)"}},
    "kind": {"spec": {"providerID": "kind://docker/kind/kind-worker"}},
    "Windows nodes": {"labels": {"kubernetes.io/os": "windows"}},
    "Virtual nodes": {"labels": {"type": "virtual-kubelet"}},
    "kubeadm on EC2": {"spec": {"providerID": "aws:///eu-west-1a/i-0abc"}},
}


def turn_into(cluster: Cluster, platform: str, *names: str) -> None:
    """Give these nodes, or else all, the signs of a platform."""
    signs = SIGNS[platform]
    for name in names or [node["metadata"]["name"] for node in cluster.all("nodes")]:
        with cluster.edit("nodes", "", name) as node:
            node["metadata"]["labels"] |= signs.get("labels", {})
            node["spec"] |= signs.get("spec", {})
            node["status"]["nodeInfo"] |= signs.get("info", {})
