"""Workloads that share a controller have one lock, one cooldown and one health."""

from datetime import timedelta

import pytest

from chaosd.config.model import Select
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from tests.support import scenarios
from tests.support.scenes.drains import drains
from tests.support.scenes.partial_drains import drains_partly, evicted, on_n1
from tests.support.scenes.scene import Scene, configured, policy

HOUR = timedelta(hours=1)
SET_LABEL = {"leaderworkerset.sigs.k8s.io/name": "llm"}


def part(cluster, name, kind, owner, replicas=2, **options):
    options.setdefault("container", {"name": "worker" if kind == "Pod" else "main"})
    scenarios.stateful_set(cluster, "shop", name, replicas, opt_in=True, **options)
    version = "v1" if kind == "Pod" else "example.com/v1"
    reference = {"apiVersion": version, "kind": kind, "name": owner, "uid": owner}
    with cluster.edit("statefulsets.apps", "shop", name) as item:
        item["metadata"]["ownerReferences"] = [{**reference, "controller": True}]


def leader_worker_set(cluster, groups=2):
    part(cluster, "llm", "LeaderWorkerSet", "llm", groups, labels=SET_LABEL)
    for name in "ab"[:groups]:
        part(cluster, name, "Pod", f"llm-{name}", labels=SET_LABEL)


def shards(cluster):
    for name in "ab":
        part(cluster, name, "Store", "store")


def strangers(cluster):
    for name in "ab":
        part(cluster, name, "Store", name)


def kills(name, **fields):
    return policy(name, select=Select(names=name, min_age=timedelta(0)), **fields)


def why_not(process, name):
    return str(process.attempt(policy=name).reasons)


def test_one_part_is_spared_until_the_others_cooldown_is_over():
    scene = Scene(configured(kills("a"), kills("b", cooldown=timedelta(minutes=2))), shards)
    process = scene.leader()
    process.attempt(policy="a")
    scene.run(20)
    assert "shop/StatefulSet/a, a part of the same service" in why_not(process, "b")
    scene.run(120)
    process.attempt(policy="b")
    assert len(scene.victims()) == 2


def test_parts_of_different_controllers_are_killed_together():
    scene = Scene(configured(kills("a"), kills("b", cooldown=HOUR)), strangers)
    process = scene.leader()
    process.attempt(policy="a")
    process.attempt(policy="b")
    assert len(scene.victims()) == 2


@pytest.mark.parametrize(("replicas", "is_spared"), [(2, True), (0, False)])
def test_a_part_that_is_down_spares_the_others_unless_it_wants_no_pods(replicas, is_spared):
    def fill(cluster):
        part(cluster, "a", "Store", "store", replicas, never_ready=True)
        part(cluster, "b", "Store", "store")

    scene = Scene(configured(kills("b")), fill)
    assert ("a, another part of Store store" in why_not(scene.leader(), "b")) is is_spared
    assert bool(scene.victims()) is not is_spared


def test_the_only_group_is_spared():
    scene = Scene(
        configured(kills("a"), kills("llm")), lambda cluster: leader_worker_set(cluster, 1)
    )
    process = scene.leader()
    process.attempt(policy="a")
    process.attempt(policy="llm")
    assert not scene.victims()


def test_of_a_leader_worker_set_only_leaders_are_killed():
    scene = Scene(configured(kills("a"), kills("llm")), leader_worker_set)
    process = scene.leader()
    assert "groupWorker" in why_not(process, "a")
    process.attempt(policy="llm")
    assert len(scene.victims()) == 1


def test_leaders_in_a_deployment_wait_for_their_workers():
    def fill(cluster):
        scenarios.deployment(cluster, "shop", "llm", 2, opt_in=True, labels=SET_LABEL)
        owner = {"apiVersion": "example.com/v1", "kind": "LeaderWorkerSet", "name": "llm"}
        with cluster.edit("deployments.apps", "shop", "llm") as item:
            item["metadata"]["ownerReferences"] = [{**owner, "uid": "1", "controller": True}]
        part(cluster, "a", "Pod", "llm-a", labels=SET_LABEL, never_ready=True)

    scene = Scene(configured(kills("llm")), fill)
    assert "a, another part of LeaderWorkerSet llm" in why_not(scene.leader(), "llm")


@pytest.mark.parametrize("fill", [leader_worker_set, shards])
def test_a_partial_drain_moves_one_pod_of_them_all(fill):
    scene = Scene(configured(drains_partly()), on_n1(fill))
    scene.leader().attempt(policy="nodes")
    scene.run(6)
    assert len(evicted(scene)) == 1


@pytest.mark.parametrize("drain", [drains, drains_partly])
def test_a_drain_waits_for_the_cooldown_of_a_part_on_another_node(drain):
    def fill(cluster):
        on_n1(lambda _: part(cluster, "b", "Store", "store", annotations={ALLOW_OUTAGE: "true"}))(
            cluster
        )
        part(cluster, "a", "Store", "store", pod_spec={"nodeName": "n2"})

    scene = Scene(configured(kills("a"), drain(cooldown=HOUR)), fill)
    process = scene.leader()
    process.attempt(policy="a")
    scene.run(20)
    assert "a part of the same service" in why_not(process, "nodes")
