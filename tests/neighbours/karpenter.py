"""The real Karpenter with its kwok provider, and one NodePool with the default disruption rules."""

import yaml

from tests.contract.manifests import OPT_IN, Json
from tests.neighbours.cluster import KARPENTER, PATIENCE, Cluster, deployment_path
from tests.neighbours.modules import find_module
from tests.neighbours.watcher import Taint
from tests.neighbours.workloads import HOSTNAME, App
from tests.support.waiting import until

DISRUPTED_TAINT = "karpenter.sh/disrupted"
_DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_CLASSES = "/apis/karpenter.kwok.sh/v1alpha1/kwoknodeclasses"
_POOLS = "/apis/karpenter.sh/v1/nodepools"
_NAME = "default"


class Karpenter:
    """Runs from :meth:`start` until the cluster ends."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._module = find_module(KARPENTER)

    def start(self, nodes: int, *apps: App) -> None:
        """Have it launch nodes with four cores, and deploy apps on them.

        The nodes have room to spare. Karpenter keeps them only while an app has a pod on each.
        """
        cluster, plane = self._cluster, self._cluster.plane
        self._define_kinds()
        plane.run(
            KARPENTER, "--disable-leader-election", KUBECONFIG=str(plane.kubeconfig_of(KARPENTER))
        )
        node_class = {"apiVersion": "karpenter.kwok.sh/v1alpha1", "kind": "KWOKNodeClass"}
        cluster.admin.ok("POST", _CLASSES, node_class | {"metadata": {"name": _NAME}})
        cluster.admin.ok("POST", _POOLS, _node_pool())
        # Without this, all pods would go to the node that is Ready first.
        placeholder = App("placeholder", nodes, "tools", start="0s", apart="required")
        cluster.admin.ok(
            "POST", deployment_path(placeholder).rpartition("/")[0], placeholder.manifests()[0]
        )
        cluster.wait_until_ready(placeholder)
        cluster.wait_for_nodes(nodes)
        cluster.deploy(*apps)
        cluster.admin.ok("DELETE", deployment_path(placeholder))
        pods = cluster.watcher.pods(placeholder.name)
        until(lambda: all(pod.is_gone for pod in pods), "the placeholder's end", PATIENCE)

    def has_removed(self, node: str) -> bool:
        """Whether a node is gone, at Karpenter's request."""
        requests = self._cluster.requests(KARPENTER, "delete", "nodes")
        names = {request["objectRef"]["name"] for request in requests}
        return node in names and self._cluster.watcher.is_gone(node)

    def stop_launching(self) -> None:
        """Have it launch no node for a Pending pod. Only :meth:`drift` ends that."""
        self._cluster.patch(f"{_POOLS}/{_NAME}", {"spec": {"limits": {"cpu": "0"}}})

    def drift(self, node: str) -> Taint:
        """Have it replace a node. The new one never boots, so the old one keeps taint and pods."""
        cluster = self._cluster
        cluster.patch(f"{_CLASSES}/{_NAME}", {"spec": {"nodeRegistrationDelay": "1h"}})
        cluster.patch(f"{_POOLS}/{_NAME}", {"spec": {"limits": None}})
        claim = cluster.admin.ok("GET", f"/api/v1/nodes/{node}")["metadata"]["labels"][HOSTNAME]
        outdated = {"metadata": {"annotations": {"karpenter.sh/nodepool-hash": "1"}}}
        cluster.patch(f"/apis/karpenter.sh/v1/nodeclaims/{claim}", outdated)
        return until(lambda: cluster.watcher.taint(node, DISRUPTED_TAINT), "the drift", PATIENCE)

    def describe_decisions(self) -> str:
        """Its log lines about disruptions and errors."""
        lines = self._cluster.plane.output(KARPENTER).splitlines()
        return "\n".join(line for line in lines if "disrupting" in line or '"INFO"' not in line)

    def _define_kinds(self) -> None:
        admin = self._cluster.admin
        for folder in ("pkg/apis/crds", "kwok/apis/crds"):
            for file in (self._module / folder).glob("*.yaml"):
                admin.ok("POST", _DEFINITIONS, yaml.load(file.read_text(), yaml.CSafeLoader))

        def is_established(definition: Json) -> bool:
            conditions = definition["status"]["conditions"] or ()
            return ("Established", "True") in {(c["type"], c["status"]) for c in conditions}

        until(lambda: all(map(is_established, admin.ok("GET", _DEFINITIONS)["items"])), "its kinds")


def _node_pool() -> Json:
    wanted = {
        "kubernetes.io/arch": "amd64",
        "kubernetes.io/os": "linux",
        "karpenter.sh/capacity-type": "on-demand",
        "karpenter.kwok.sh/instance-cpu": "4",
        "topology.kubernetes.io/zone": "test-zone-a",
    }
    spec = {
        "nodeClassRef": {"group": "karpenter.kwok.sh", "kind": "KWOKNodeClass", "name": _NAME},
        "requirements": [
            {"key": key, "operator": "In", "values": [value]} for key, value in wanted.items()
        ],
    }
    return {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodePool",
        "metadata": {"name": _NAME},
        "spec": {"template": {"metadata": {"labels": OPT_IN}, "spec": spec}},
    }
