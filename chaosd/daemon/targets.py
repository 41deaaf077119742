"""Build the built-in kinds of victims other than pods, which few installations use.

Whatever first asks for a kind loads it: a policy, a command, or an open intent. So a held node is
returned even if its policy is gone.
"""

from collections.abc import Callable, Mapping

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import TargetKind
from chaosd.victims.etcd.clusters import EtcdClusters
from chaosd.victims.node.cloud import Ec2
from chaosd.victims.pod.workers import HasRoute
from chaosd.victims.target import Target
lazy from chaosd.victims.control_plane.target import ControlPlaneTarget
lazy from chaosd.victims.etcd.target import EtcdTarget
lazy from chaosd.victims.node.target import NodeTarget


def other_targets(
    reads: ClusterClient,
    etcd: EtcdClusters,
    cloud: Ec2,
    namespace: str,
    own_pod: str,
    has_route: HasRoute,
) -> Mapping[TargetKind, Callable[[], Target]]:
    """Return a function for each kind, which imports and builds its Target."""

    def nodes() -> Target:
        return NodeTarget(reads, own_pod, cloud, namespace, has_route)

    def members() -> Target:
        return EtcdTarget(reads, etcd)

    def control_plane() -> Target:
        return ControlPlaneTarget(reads, etcd)

    return {
        TargetKind.NODE: nodes,
        TargetKind.ETCD: members,
        TargetKind.CONTROL_PLANE: control_plane,
    }
