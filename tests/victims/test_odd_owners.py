"""The API server accepts any text as an owner's kind and name. No such owner becomes a workload."""

from typing import Any

import pytest

from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add
from tests.measure.aftermath import SELDOM, measuring
from tests.support import scenarios
from tests.support.scenes import drains
from tests.support.scenes.scene import Scene, configured, only, policy

ODD_OWNERS = {
    "slash": {"name": "team/odd"},
    "huge": {"name": "a" * 930_000},
    "blank": {"name": " "},
    "escape": {"name": "a\x1b[2J"},
    "kind": {"kind": "Team/Odd"},
    "huge kind": {"kind": "K" * 100_000},
    "group": {"kind": "Deployment", "apiVersion": "g" * 100_000 + "/v1"},
    "uid": {"uid": "u" * 100_000},
}
odd_owners = pytest.mark.parametrize("owner", ODD_OWNERS.values(), ids=ODD_OWNERS)


def add_pod(cluster: Cluster, owner: dict[str, Any], node: str = "n1", **labels: str) -> None:
    usual = {"apiVersion": "example.com/v1", "kind": "Thing", "name": "thing", "uid": "u"}
    spec = {"nodeName": node, "containers": [{"name": "main", "image": "odd"}]}
    add(cluster, "pods", "shop", "odd", {"spec": spec})
    with cluster.edit("pods", "shop", "odd") as pod:
        pod["metadata"]["ownerReferences"] = [usual | owner | {"controller": True}]
        pod["metadata"]["labels"] = labels


def kill_while_it_flaps(owner: dict[str, Any], **labels: str) -> Kill:
    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
        add_pod(cluster, owner, cluster.all("nodes")[0]["metadata"]["name"], **labels)

    scene = Scene(configured(policy(schedule=SELDOM)), fill)
    scene.run(70)
    assert measuring(scene).attempt().result == "killed"
    scenarios.set_pod_ready(scene.cluster, "shop", "odd", False)
    scene.run(50)
    kill = Kill.of(only(scene))
    assert kill is not None
    return kill


def hurt_in(kill: Kill) -> list[str]:
    assert kill.shown.bystanders is not None
    return [hurt.workload for hurt in kill.shown.bystanders.hurt]


def test_a_bystander_with_an_ordinary_owner_is_named() -> None:
    assert hurt_in(kill_while_it_flaps({})) == ["shop/Thing/thing"]


@odd_owners
def test_a_bystander_with_an_odd_owner_is_not_watched(owner: dict[str, Any]) -> None:
    kill = kill_while_it_flaps(owner)
    assert (kill.verdict, hurt_in(kill)) == ("recovered", [])


@pytest.mark.parametrize("name", [".-abc", "..-abc"])
def test_no_deployment_is_named_like_a_part_of_a_path(name: str) -> None:
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name}
    assert hurt_in(kill_while_it_flaps(owner, **{"pod-template-hash": "abc"})) == []


def test_a_replica_set_that_is_named_only_by_its_hash_is_no_deployment() -> None:
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "-abc"}
    (name,) = hurt_in(kill_while_it_flaps(owner, **{"pod-template-hash": "abc"}))
    assert WorkloadKey.parse(name) == WorkloadKey("shop", "ReplicaSet", "-abc")


@odd_owners
def test_nothing_would_bring_back_a_pod_with_an_odd_owner(owner: dict[str, Any]) -> None:
    def fill(cluster: Cluster) -> None:
        drains.shop(cluster)
        add_pod(cluster, owner)

    scene, process = drains.begun(fill)
    ended = process.attempt(policy="nodes")
    assert "noController" in [reason.code for reason in ended.reasons]
    assert drains.taints(scene) == []
