"""A pod isn't evicted if no node could take its replacement."""

from dataclasses import replace

import pytest
from msgspec import structs

from chaosd.config.model import Action, Limits
from chaosd.config.take import Take
from chaosd.k8s.pods import REQUIRED
from chaosd.reasons import Code
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.lab import Lab
from tests.victims.scopes import codes, inside, scope

WEB = "shop/Deployment/web"
POOL_A = {"nodeSelector": {"pool": "a"}}
TAINT = {"key": "maintenance", "effect": "NoSchedule"}


def needs(*expressions):
    terms = [{"matchExpressions": [expression]} for expression in expressions]
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}}


def pool_in(*values):
    return {"key": "pool", "operator": "In", "values": list(values)}


def make_lab(pod_spec, node_spec=None, **options):
    """Two pods, at least one of them on node-a, which is cordoned after they have started."""
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, pod_spec=pod_spec, **options)
    with lab.cluster.edit("nodes", "", "node-a") as node:
        node["spec"].update({"unschedulable": True} if node_spec is None else node_spec)
    return lab


def examine(lab, **policy):
    name = lab.cluster.pods_on("node-a")[0]["metadata"]["name"]
    return PodTarget(lab.reads).examine(scope(lab, **policy), inside(WEB, name)).reasons


@pytest.mark.parametrize(
    "pod_spec", [POOL_A, needs(pool_in("a")), needs(pool_in("a"), pool_in("c"))]
)
@pytest.mark.parametrize(
    ("node_spec", "cause"), [(None, "node-a is cordoned"), ({"taints": [TAINT]}, "taints")]
)
def test_a_pod_is_spared_until_another_node_could_take_it(pod_spec, node_spec, cause):
    lab = make_lab(pod_spec, node_spec)
    (reason,) = examine(lab)
    assert reason.code is Code.NO_CAPACITY
    assert cause in reason.detail
    scenarios.node(lab.cluster, "tainted", labels={"pool": "a"}, taints=[TAINT])
    assert examine(lab) == (reason,)
    scenarios.node(lab.cluster, "spare", labels={"pool": "a"})
    assert "noCapacity" not in codes(examine(lab))


def test_a_node_that_lost_its_label_takes_no_replacement():
    lab = make_lab(POOL_A, {})
    with lab.cluster.edit("nodes", "", "node-a") as node:
        del node["metadata"]["labels"]["pool"]
    assert codes(examine(lab)) == {"noCapacity"}


def test_a_full_node_takes_no_replacement():
    lab = make_lab({}, container={"resources": {"requests": {"cpu": "5"}}})
    (reason,) = examine(lab)
    assert "no room" in reason.detail


@pytest.mark.parametrize(
    ("term", "is_spared"),
    [
        ({}, True),
        ({"namespaces": ["other"]}, False),
        ({"labelSelector": {"matchLabels": {"app": "db"}}}, False),
    ],
)
def test_its_own_anti_affinity_counts(term, is_spared):
    term = {"topologyKey": "pool", "labelSelector": {"matchLabels": {"app": "web"}}, **term}
    lab = make_lab({"affinity": {"podAntiAffinity": {REQUIRED: [term]}}})
    assert ["anti-affinity" in reason.detail for reason in examine(lab)] == [True] * is_spared


@pytest.mark.parametrize(
    ("pod_spec", "node_spec", "policy"),
    [
        (POOL_A, {}, {}),
        ({**POOL_A, "tolerations": [{"operator": "Exists"}]}, None, {}),
        (POOL_A, None, {"namespaces": ("shop",)}),
        (POOL_A, None, {"action": Action.CRASH}),
    ],
    ids=["not cordoned", "tolerates the cordon", "nodes can't be read", "the pod stays"],
)
def test_nodes_are_not_listed_without_need(pod_spec, node_spec, policy):
    lab = make_lab(pod_spec, node_spec)
    assert "noCapacity" not in codes(examine(lab, **policy))
    assert "list /api/v1/nodes" not in lab.asked()


@pytest.mark.parametrize(
    ("pod_spec", "expected"),
    [(needs(pool_in("a")), {"noCapacity"}), (needs(pool_in("a"), pool_in("c")), set())],
)
def test_one_page_of_nodes_is_read_in_a_large_cluster(pod_spec, expected):
    lab = make_lab(pod_spec)
    for number in range(250):
        scenarios.node(lab.cluster, f"other-{number}")
    assert codes(examine(lab)) == expected
    assert lab.asked().count("list /api/v1/nodes") == 1


def test_a_take_looks_for_room_a_bounded_number_of_times():
    def count_lists(replicas):
        lab = Lab()
        with lab.filled() as cluster:
            scenarios.deployment(cluster, "shop", "web", replicas, opt_in=True, pod_spec=POOL_A)
        with cluster.edit("nodes", "", "node-a") as node:
            node["spec"]["unschedulable"] = True
        name = cluster.pods_on("node-a")[0]["metadata"]["name"]
        with cluster.edit("pods", "shop", name) as pod:
            del pod["spec"]["nodeSelector"]
        taking = scope(lab, take=Take(2), limits=Limits(concurrent=2))
        roomy = replace(taking.configuration, limits=Limits(concurrent=2))
        examined = PodTarget(lab.reads).examine(
            structs.replace(taking, configuration=roomy), inside(WEB, name)
        )
        assert codes(examined.reasons) == {"tooFewReplicas"}
        return lab.asked().count("list /api/v1/nodes")

    assert count_lists(2) < count_lists(10) == count_lists(30)
