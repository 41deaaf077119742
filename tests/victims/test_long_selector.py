"""A workload's selector can be longer than any URL that a server takes."""

from chaosd.k8s.meta import WorkloadKey
from chaosd.victims.workloads import read_workload
from tests.support import scenarios
from tests.support.lab import Lab


def test_a_long_selector_is_not_sent_and_still_selects() -> None:
    """A refused request would end an attempt that could have drawn another tenant's workload."""
    lab = Lab()
    values = [f"value-{number}" for number in range(1000)]
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "other", 1)
        scenarios.deployment(cluster, "shop", "web", 3)
    with lab.cluster.edit("deployments.apps", "shop", "web") as item:
        expression = {"key": "tier", "operator": "NotIn", "values": values}
        item["spec"]["selector"]["matchExpressions"] = [expression]
    with lab.cluster.edit("pods", *lab.cluster.keys("pods")[-1]) as item:
        item["metadata"]["labels"]["tier"] = values[0]
    read = read_workload(lab.reads, WorkloadKey("shop", "Deployment", "web"))
    assert read is not None
    assert [pod.labels["app"] for pod in read.pods] == ["web", "web"]
    assert not any("labelSelector" in request.query for request in lab.requests())
