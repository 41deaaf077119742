"""Ready-made clusters."""

import pytest

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.examples import POOL, demo, nodes
from chaosd.sandbox.objects import is_ready, labels_of
from chaosd.sandbox.scenarios import OPT_IN
from tests.support.clock import VirtualClock
from tools.benchmarks.bulk import bulk


@pytest.fixture
def cluster() -> Cluster:
    return demo(Cluster(VirtualClock().now, seed=1))


def test_the_demo_cluster_is_ready(cluster: Cluster) -> None:
    """Nothing is pending, and the controllers find nothing to change."""
    assert all(is_ready(pod) for pod in cluster.all("pods"))
    assert len(cluster.all("pods")) == 38
    before = cluster.revision
    assert Controllers(cluster).step() is None
    assert cluster.revision == before


def test_the_demo_cluster_has_every_common_case(cluster: Cluster) -> None:
    """Opted in by workload and by namespace, vetoed, refused by a budget, not opted in."""
    shop = {
        item["metadata"]["name"]: labels_of(item).get(OPT_IN)
        for kind in ("deployments.apps", "statefulsets.apps")
        for item in cluster.all(kind, "shop")
    }
    assert shop == {"web": "true", "api": "true", "cart": "true", "search": "true"}
    team = cluster.get("namespaces", "", "team-a")
    assert team is not None
    assert labels_of(team)[OPT_IN] == "true"
    assert len(cluster.all("deployments.apps", "team-a")) == 2
    allowed = {
        item["metadata"]["name"]: item["status"]["disruptionsAllowed"]
        for item in cluster.all("poddisruptionbudgets.policy")
    }
    assert allowed == {"web": 1, "search": 0}
    vetoes = [pod for pod in cluster.all("pods") if labels_of(pod).get(OPT_IN) == "false"]
    assert [labels_of(pod)["app"] for pod in vetoes] == ["api"]
    assert OPT_IN not in labels_of(cluster.all("daemonsets.apps", "logging")[0])
    zones = {labels_of(node)["topology.kubernetes.io/zone"] for node in cluster.all("nodes")}
    assert len(zones) == 3
    priorities = {pod["spec"].get("priority") for pod in cluster.all("pods", "kube-system")}
    assert priorities == {2_000_000_000, 2_000_001_000}


def test_the_cluster_with_two_pools() -> None:
    """Six nodes, five of them opted in, three with a pod that speaks against a drain; all Ready."""
    cluster = nodes(Cluster(VirtualClock().now, seed=1))
    before = cluster.revision
    assert Controllers(cluster).step() is None
    assert cluster.revision == before
    assert all(is_ready(item) for kind in ("pods", "nodes") for item in cluster.all(kind))
    kinds = {labels_of(item)["topology.kubernetes.io/zone"] for item in cluster.all("nodes")}
    pools = [labels_of(item)[POOL] for item in cluster.all("nodes")]
    assert (len(kinds), pools) == (3, ["general"] * 3 + ["spot"] * 3)
    opted = [item["metadata"]["name"] for item in cluster.all("nodes") if OPT_IN in labels_of(item)]
    assert opted == ["general-1", "general-3", "spot-1", "spot-2", "spot-3"]
    where = {labels_of(pod)["app"]: pod["spec"]["nodeName"] for pod in cluster.all("pods", "shop")}
    assert (where["payments"], where["toolbox"], where["search"]) == (
        "spot-2",
        "spot-3",
        "general-3",
    )
    allowed = {
        item["metadata"]["name"]: item["status"]["disruptionsAllowed"]
        for item in cluster.all("poddisruptionbudgets.policy")
    }
    assert allowed == {"api": 1, "cart": 1, "payments": 0, "web": 2}
    assert not any(item["spec"].get("unschedulable") for item in cluster.all("nodes"))


def test_a_large_cluster_is_healthy() -> None:
    """Bulk objects are what the controllers would have made: they find no pod to make or take."""
    cluster = Cluster(VirtualClock().now)
    bulk(cluster, deployments=40, pods_each=3, namespaces=4, nodes=5, opted_in=0.25)
    names = [pod["metadata"]["name"] for pod in cluster.all("pods")]
    assert len(names) == 120
    opted = [item for item in cluster.all("deployments.apps") if OPT_IN in labels_of(item)]
    assert len(opted) == 10
    assert Controllers(cluster).step() is None
    assert [pod["metadata"]["name"] for pod in cluster.all("pods")] == names
