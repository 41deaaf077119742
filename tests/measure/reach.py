"""What can stand between chaosd and the workload web: a NetworkPolicy, or a canary."""

from copy import deepcopy
from typing import Any

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add
from tests.support import scenarios

type Json = dict[str, Any]
NEIGHBORS_ONLY: Json = {
    "metadata": {"name": "neighbors-only", "namespace": "shop"},
    "spec": {
        "podSelector": {},
        "policyTypes": ["Ingress"],
        "ingress": [{"from": [{"podSelector": {"matchLabels": {"team": "shop"}}}]}],
    },
}


def apply_policy(cluster: Cluster, manifest: Json) -> None:
    meta = manifest["metadata"]
    kind = "networkpolicies.networking.k8s.io"
    add(cluster, kind, meta["namespace"], meta["name"], deepcopy(manifest))


def add_canary(
    cluster: Cluster, container: Json, *, opt_in: bool = True, name: str = "canary"
) -> None:
    """A Deployment of one pod, which Service web selects too."""
    options: Any = {"opt_in": True} if opt_in else {}
    scenarios.deployment(cluster, "shop", name, 1, container=container, **options)
    with cluster.edit("deployments.apps", "shop", name) as item:
        item["spec"]["selector"]["matchLabels"] = {"app": "web", "track": name}
        item["spec"]["template"]["metadata"]["labels"] = {"app": "web", "track": name}
