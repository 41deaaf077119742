"""The Leases by which kubelets show that they are alive. Only nodes that were given one have it."""

from datetime import datetime, timedelta

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.elections import LEASES, micro_time
from chaosd.sandbox.objects import annotations_of, is_ready

NODE_LEASES = "kube-node-lease"
SILENT = "sandbox.chaosd.io/silent"
""" "true" on a node: it stays Ready without renewing its Lease, as one that has just died."""
_RENEW_EVERY = timedelta(seconds=10)


def renew_heartbeats(cluster: Cluster, now: datetime) -> None:
    """Renew the Leases that are due. This asks for no step of its own, to keep time cheap."""
    for lease in list(cluster.all(LEASES, NODE_LEASES)):
        node = cluster.get("nodes", "", lease["metadata"]["name"])
        if node is None or not is_ready(node) or annotations_of(node).get(SILENT) == "true":
            continue
        spec = lease.get("spec") or {}
        if str(spec.get("renewTime", "")) <= micro_time(now - _RENEW_EVERY):
            cluster.put(LEASES, {**lease, "spec": {**spec, "renewTime": micro_time(now)}})
