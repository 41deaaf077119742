"""A drain doesn't begin if a required node affinity would leave a pod Pending."""

from __future__ import annotations

import pytest

from chaosd.k8s.pods import REQUIRED
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support.scenes.drains import begun, shop, taints
from tests.support.scenes.scene import codes


@pytest.mark.parametrize(("allowed", "is_drained"), [(["n1"], False), (["n1", "n3"], True)])
def test_a_node_is_drained_only_if_the_affinity_of_its_pods_allows_another(
    allowed: list[str], is_drained: bool
) -> None:
    def fill(cluster: Cluster) -> None:
        shop(cluster)
        rule = {"key": "kubernetes.io/hostname", "operator": "In", "values": allowed}
        terms = {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}
        with cluster.edit("pods", "shop", "db-0") as pod:
            pod["spec"]["affinity"] = {"nodeAffinity": {REQUIRED: terms}}

    scene, process = begun(fill)
    ended = process.attempt(policy="nodes")
    assert (Code.NO_CAPACITY in codes(ended)) is not is_drained
    assert bool(taints(scene)) is is_drained
