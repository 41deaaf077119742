"""Compares a drain's result with the pods that the watcher saw leave the node."""

from chaosd.k8s.nodes import DRAIN_TAINT, STATUS_DRAIN_TAINT
from chaosd.ledger.ledger import Intent
from tests.neighbours.cluster import CHAOSD, Cluster
from tests.neighbours.installation import Output


def assert_every_pod_is_accounted_for(cluster: Cluster, intent: Intent, result: Output) -> None:
    """chaosd claims exactly its own evictions, and its result names the other pods that left."""
    watcher = cluster.watcher
    key = DRAIN_TAINT if intent.is_partial_drain else STATUS_DRAIN_TAINT
    left = watcher.left_during(watcher.taint(intent.victim.name, key))
    own = cluster.evicted_by(CHAOSD)
    assert own
    assert own <= {pod.name for pod in left}
    assert {name for names in intent.taken.values() for name in names} == own
    others = {pod.name for pod in left} - own
    assert {name for names in intent.node_pods.left.values() for name in names} == others
    for name in others:
        assert name in result.text
