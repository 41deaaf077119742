"""The revisions of custom workloads, such as Argo Rollouts, as their ReplicaSets show them."""

from chaosd.api_client.cluster import ClusterClient
from chaosd.history.revision import revision_of
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.workloads import Workload, current_part
from chaosd.ledger.ledger import UNKNOWN, Revision


class CustomRevisions:
    """Lists the ReplicaSets of a namespace when it is first asked about, and keeps none."""

    def __init__(self, reads: ClusterClient) -> None:
        self._reads = reads
        self._by_namespace: dict[str, dict[WorkloadKey, Revision]] = {}

    def read(self, key: WorkloadKey) -> Revision:
        """Unknown unless it is of a custom kind and has a ReplicaSet. Raises CallFailed."""
        if not key.namespace or key.kind in (*self._reads.kinds, "Pod"):
            return UNKNOWN
        if key.namespace not in self._by_namespace:
            self._by_namespace[key.namespace] = self._list(key.namespace)
        return self._by_namespace[key.namespace].get(key, UNKNOWN)

    def _list(self, namespace: str) -> dict[WorkloadKey, Revision]:
        current: dict[WorkloadKey, Workload] = {}
        for key, part in self._reads.owned_replica_sets(namespace):
            current[key] = current_part([part, current.get(key, part)])
        return {key: revision_of(part) for key, part in current.items()}
