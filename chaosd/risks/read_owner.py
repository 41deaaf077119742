"""Read who owns one workload, without a scan of the cluster."""

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.config.model import Configuration
from chaosd.k8s.meta import WorkloadKey
from chaosd.risks.cluster import Cluster


def read_owner(reads: ClusterClient, key: WorkloadKey, configuration: Configuration) -> str:
    """Return the owner that a workload or its namespace names, or else the namespace.

    Raises CallFailed, but not for a missing permission.
    """
    cluster = Cluster(live=True, owner_label=configuration.owner_label)
    item = None
    try:
        if namespace := reads.namespace(key.namespace):
            cluster.namespaces[key.namespace] = namespace
        item = reads.workload(key) if key.kind in reads.kinds else None
    except Forbidden:
        pass  # use what could be read
    owner, _ = cluster.owner(item) if item else cluster.namespace_owner(key.namespace)
    return owner
