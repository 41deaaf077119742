"""A volume is local if no other node matches its affinity, whatever the key."""

import pytest

from chaosd.reasons import Code
from chaosd.sandbox.access import Denial
from chaosd.sandbox.scenarios import add
from chaosd.victims.workloads import pods_on
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains, ends
from tests.support.scenes.machines import Machines
from tests.support.scenes.partial_drains import deploys, drains_partly, on_n1
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows

TOPOLVM = "topology.topolvm.io/node"
ZONE = "topology.kubernetes.io/zone"
DISK_ZONE = "topology.ebs.csi.aws.com/zone"
MOUNTS = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}


def term(key, *values, operator="In"):
    return {"matchExpressions": [{"key": key, "operator": operator, "values": [*values]}]}


def add_volume(cluster, *terms):
    spec = {
        "csi": {"driver": "csi.example"},
        "claimRef": {"namespace": "shop", "name": "data"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [*terms]}},
    }
    add(cluster, "persistentvolumes", "", "data", {"spec": spec})


def label(cluster, name, key, value):
    with cluster.edit("nodes", "", name) as node:
        node["metadata"]["labels"][key] = value


def scene_of(configuration, *terms):
    """Both pods of db run on n1, and use a volume with these terms. n2 is in the same zone."""
    scene = Scene(configuration, on_n1(deploys("db", pod_spec=MOUNTS)))
    for name in ("n1", "n2"):
        label(scene.cluster, name, TOPOLVM, name)
    add_volume(scene.cluster, *terms)
    return scene


@named_rows(
    ("terms", "is_local"),
    {
        "a driver's own key": ([term(TOPOLVM, "n1")], True),
        "two terms for one node": ([term(TOPOLVM, "n1"), term(TOPOLVM, "gone")], True),
        "no node at all": ([term("openebs.io/nodeid", "n1")], True),
        "two host names": ([term("kubernetes.io/hostname", "n1", "n2")], True),
        "replicated": ([term(TOPOLVM, "n1", "n2")], False),
        "a term for each replica": ([term(TOPOLVM, "n1"), term(TOPOLVM, "n2")], False),
        "all but one": ([term(TOPOLVM, "n3", operator="NotIn")], False),
        "a zone": ([term(ZONE, "a")], False),
    },
)
def test_a_machine_is_not_terminated_with_a_volume_that_only_it_can_use(terms, is_local):
    scene = scene_of(ends(), *terms)
    cloud = Machines()
    cloud.scene = scene
    ended = scene.leader(cloud=cloud).attempt(policy="nodes")
    scene.run(20)
    assert (Code.LOCAL_STORAGE in str(ended.reasons)) is is_local
    assert bool(cloud.ended) is not is_local


def test_a_zonal_volume_holds_its_pod_until_the_zone_has_another_node():
    scene = scene_of(configured(drains()), term(DISK_ZONE, "a"))
    label(scene.cluster, "n1", DISK_ZONE, "a")
    process = scene.leader()
    assert Code.LOCAL_STORAGE in str(process.attempt(policy="nodes").reasons)
    label(scene.cluster, "n2", DISK_ZONE, "a")
    scene.run(1)
    process.attempt(policy="nodes")
    scene.run(10)
    assert len(scene.victims()) == 2


def test_a_partial_drain_leaves_its_pod():
    scene = scene_of(configured(drains_partly()), term(TOPOLVM, "n1"))
    assert "a claim bound to a volume" in str(scene.leader().attempt(policy="nodes").reasons)
    assert scene.ledger().intents == {}


@pytest.mark.parametrize("may_list", [True, False])
def test_a_pod_is_not_evicted_from_a_cordoned_node_that_has_its_volume(may_list):
    scene = scene_of(configured(policy()), term(TOPOLVM, "n1"))
    cordon(scene.cluster, "n1")
    with scene.cluster.edit(
        "pods", "shop", scene.cluster.all("pods")[0]["metadata"]["name"]
    ) as pod:
        pod["spec"]["tolerations"] = [{"operator": "Exists"}]  # it stays, and is never drawn
        pod["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    if not may_list:
        scene.sandbox.api.access.deny(Denial("list", "", "persistentvolumes"))
    ended = scene.leader().attempt()
    assert ("no other node can use its volume" in str(ended.reasons)) is may_list
    assert bool(scene.victims()) is not may_list


@named_rows(
    ("affinity", "expected"),
    {"one node": (term(TOPOLVM, "n599"), {"shop/data"}), "a zone": (term(ZONE, "a"), set())},
)
def test_one_page_of_nodes_is_enough_in_a_large_cluster(affinity, expected):
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.pod(cluster, "shop", "db", pod_spec={**MOUNTS, "nodeName": "node-a"})
    for number in range(600):
        scenarios.node(lab.cluster, f"n{number}", zone="a", labels={TOPOLVM: f"n{number}"})
    add_volume(lab.cluster, affinity)
    pods = pods_on(lab.reads, "node-a")
    lab.asked()
    assert lab.reads.local_claims(lab.reads.volumes_of(pods)) == expected
    assert lab.asked() == ["list /api/v1/persistentvolumes", "list /api/v1/nodes"]
