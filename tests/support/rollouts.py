"""An Argo Rollout that has taken over from a Deployment."""

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import owner_reference
from tests.support import scenarios

PAY = "shop/Rollout/pay"


def add_rollout(cluster: Cluster) -> None:
    """Its ReplicaSet is pay-1, and only its pods have the opt-in label."""
    kind = scenarios.custom_kind(cluster, "Rollout", "argoproj.io")
    owner = scenarios.custom(cluster, kind, "shop", "pay")
    scenarios.deployment(cluster, "shop", "pay", 0)
    with cluster.edit(kind.id, "shop", "pay") as rollout:
        reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "pay"}
        rollout["spec"] = {"replicas": 2, "workloadRef": reference}
    scenarios.replica_set(cluster, "shop", "pay-1", 2, pod_opt_in=True)
    with cluster.edit("replicasets.apps", "shop", "pay-1") as part:
        part["metadata"]["ownerReferences"] = [owner_reference(kind.api_version, kind.kind, owner)]
        part["metadata"]["annotations"] = {"rollout.argoproj.io/revision": "4"}


def mark_deployment(cluster: Cluster, **metadata: dict[str, str]) -> None:
    with cluster.edit("deployments.apps", "shop", "pay") as deployment:
        deployment["metadata"].update(metadata)


def add_hook(cluster: Cluster) -> None:
    """Change its setup."""
    with cluster.edit("replicasets.apps", "shop", "pay-1") as part:
        [container] = part["spec"]["template"]["spec"]["containers"]
        container["lifecycle"] = {"preStop": {"sleep": {"seconds": 7}}}
