"""``risks --zone`` on real kubelets, before and after its advice is followed."""

import os

import pytest

from tests.e2e.cluster import PATIENCE, Cluster
from tests.risks.zones.trial import ZoneTrial


@pytest.mark.full
@pytest.mark.skipif(
    "PYTEST_XDIST_WORKER" in os.environ, reason="it fills every node: run it alone, without -n"
)
def test_exactly_the_predicted_pods_stay_pending(cluster: Cluster) -> None:
    """Each worker becomes a zone, and gets its labels back afterwards."""
    kubeconfig = cluster.environ["KUBECONFIG"]
    image = cluster.workload_image
    trial = ZoneTrial(cluster.workers, image, "kubectl", kubeconfig, cluster.get, PATIENCE)
    try:
        trial.run()
    finally:
        trial.remove()
