"""An eviction and both drains ask one rule whether a replacement fits."""

import pytest

from chaosd.api_client.cluster import MAX_WAITING_PODS
from chaosd.reasons import Code
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains
from tests.support.scenes.partial_drains import drains_partly
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows

GPU = "nvidia.com/gpu"
ONE_GPU = {"resources": {"requests": {GPU: "1"}, "limits": {GPU: "1"}}}
BIG = {"resources": {"requests": {"cpu": "5"}}}
POOL = {"pool": "web"}


def port(protocol="TCP"):
    return {"ports": [{"containerPort": 53, "hostPort": 53, "protocol": protocol}]}


def add_node(cluster, name, gpus=1, **options):
    scenarios.node(cluster, name, labels=POOL, **options)
    with cluster.edit("nodes", "", name) as node:
        node["status"]["allocatable"][GPU] = str(gpus)


def add_web(cluster, container, **spec):
    """Its two pods run on n1 and n2."""
    cordon(cluster)
    add_node(cluster, "n1", opt_in=True)
    add_node(cluster, "n2")
    spec = {"nodeSelector": POOL, **spec}
    scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, container=container, pod_spec=spec)
    scenarios.settle(cluster)


def add_other(cluster, container, **spec):
    spec = {"nodeSelector": POOL, **spec}
    scenarios.deployment(cluster, "batch", "render", 1, container=container, pod_spec=spec)
    scenarios.settle(cluster)


def lacks_room(fill, action):
    policies = {"evict": policy("nodes"), "drain": drains(), "partial": drains_partly()}
    scene = Scene(configured(policies[action]), fill)
    if action == "evict":  # as in a drain, the replacement can't come back
        with scene.cluster.edit("nodes", "", "n1") as node:
            node["spec"]["unschedulable"] = True
        with scene.cluster.edit("nodes", "", "n2") as node:
            node["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    reasons = scene.leader().attempt(policy="nodes").reasons
    assert not reasons or "would not fit elsewhere" in str(reasons)
    return bool(reasons)


@pytest.mark.parametrize("action", ["evict", "drain", "partial"])
@named_rows(
    ("container", "gpus", "neighbor", "is_spared"),
    {
        "a free GPU": (ONE_GPU, 1, {}, False),
        "no GPU": (ONE_GPU, 0, {}, True),
        "the GPU is taken": (ONE_GPU, 1, ONE_GPU, True),
        "a second GPU": (ONE_GPU, 2, ONE_GPU, False),
        "the port is taken": (port(), 0, port(), True),
        "another protocol": (port(), 0, port("UDP"), False),
        "the CPU is taken": (BIG, 0, BIG, True),
    },
)
def test_an_eviction_and_a_drain_agree(action, container, gpus, neighbor, is_spared):
    def fill(cluster):
        add_web(cluster, container)
        add_node(cluster, "n3", gpus)
        add_other(cluster, neighbor, nodeName="n3")

    assert lacks_room(fill, action) is is_spared


@pytest.mark.parametrize("action", ["evict", "drain", "partial"])
def test_room_that_the_scheduler_has_promised_is_taken(action):
    def fill(cluster):
        add_web(cluster, BIG)
        add_node(cluster, "n3")
        add_other(cluster, BIG, nodeSelector={"pool": "none"})
        [pod] = [pod for pod in cluster.all("pods") if pod["metadata"]["namespace"] == "batch"]
        with cluster.edit("pods", "batch", pod["metadata"]["name"]) as item:
            item["status"]["nominatedNodeName"] = "n3"

    assert lacks_room(fill, action)


@named_rows(
    ("own", "container", "spec", "is_spared"),
    {
        "it waits for that room": ({}, BIG, {}, True),
        "it is too big anyway": ({}, {"resources": {"requests": {"cpu": "9"}}}, {}, False),
        "it can't use the node": ({}, BIG, {"nodeSelector": {"pool": "none"}}, False),
        "it has a lower priority": ({}, BIG, {"priority": -10}, False),
        "it won't be preempted": ({"preemptionPolicy": "Never"}, BIG, {"priority": -10}, True),
    },
)
def test_a_waiting_pod_gets_the_victims_room(own, container, spec, is_spared):
    def fill(cluster):
        add_web(cluster, BIG, **own)
        add_other(cluster, container, **spec)

    scene = Scene(configured(policy("pods")), fill)
    reasons = scene.leader().attempt(policy="pods").reasons
    assert {reason.code for reason in reasons} >= ({Code.NO_CAPACITY} if is_spared else set())
    assert bool(scene.victims()) is not is_spared
    assert "render" not in str(reasons)  # it never opted in


def add_unschedulable(cluster, count):
    scenarios.namespace(cluster, "aaa")
    spec = {"nodeSelector": {"x": "y"}, "containers": [{"name": "c", "image": "a"}]}
    for number in range(count):
        metadata = {"namespace": "aaa", "name": f"p{number}"}
        cluster.add("pods", {"metadata": metadata, "spec": spec, "status": {"phase": "Pending"}})


@pytest.mark.parametrize("count", [0, MAX_WAITING_PODS])
def test_a_flood_of_pending_pods_hides_none_that_would_get_the_room(count):
    def fill(cluster):
        add_web(cluster, BIG)
        add_other(cluster, BIG)
        add_unschedulable(cluster, count)

    reasons = Scene(configured(policy("pods")), fill).leader().attempt(policy="pods").reasons
    assert "may give its room to a Pending pod" in str(reasons)


def test_a_resource_that_no_node_lists_does_not_make_a_pending_pod_a_rival():
    def fill(cluster):
        add_web(cluster, {"resources": {"limits": {"nvidia.com/gpumem": "1"}}})
        add_unschedulable(cluster, 1)

    assert not Scene(configured(policy("pods")), fill).leader().attempt(policy="pods").reasons


def test_a_resource_that_no_node_lists_hides_no_rival():
    def fill(cluster):
        add_web(cluster, {"resources": {**BIG["resources"], "limits": {"nvidia.com/gpumem": "1"}}})
        add_other(cluster, BIG)

    reasons = Scene(configured(policy("pods")), fill).leader().attempt(policy="pods").reasons
    assert "may give its room to a Pending pod" in str(reasons)
