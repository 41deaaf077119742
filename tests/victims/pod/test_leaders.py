"""Which pod leads, by Leases or labels, and selecting by labels that only running pods have."""

from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import LeaderKeys, Select
from chaosd.k8s.selector import Selector
from chaosd.sandbox.scenarios import add
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.lab import Lab
from tests.victims.scopes import candidate, codes, found, scope

DB = "shop/StatefulSet/db"
LOCK = LeaderKeys(lease="lock")
PRIMARY = LeaderKeys(labels=Selector.parse("role=primary"))


def database(**options: Any) -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.stateful_set(cluster, "shop", "db", 2, opt_in=True, **options)
        scenarios.stateful_set(cluster, "shop", "other", 2, opt_in=True)
    return lab


def lease(lab: Lab, name: str, holder: str | None, age: float = 1, seconds: int = 15) -> None:
    renewed = f"{lab.clock.now() - timedelta(seconds=age):%Y-%m-%dT%H:%M:%S.%fZ}"
    spec = {"holderIdentity": holder, "leaseDurationSeconds": seconds, "renewTime": renewed}
    add(lab.cluster, "leases.coordination.k8s.io", "shop", name, {"spec": spec})


def label(lab: Lab, pod: str, **labels: str) -> None:
    with lab.cluster.edit("pods", "shop", pod) as item:
        item["metadata"]["labels"].update(labels)


def on_host(lab: Lab, **nodes: str) -> None:
    for pod, node in nodes.items():
        with lab.cluster.edit("pods", "shop", pod.replace("_", "-")) as item:
            item["spec"].update(hostNetwork=True, nodeName=node)


def choose(lab: Lab, member: str = "leader", **policy: Any) -> list[str] | str:
    """The eligible pods, or else why no pod has a known role."""
    pods = PodTarget(lab.reads).victims(scope(lab, member=member, **policy), candidate(DB))
    unknown = (reason for pod in pods for reason in pod.reasons if reason.code == "leaderUnknown")
    eligible = [pod.key.removeprefix("shop/") for pod in pods if not pod.reasons]
    return eligible or next(unknown).detail


@pytest.mark.parametrize("keys", [None, LOCK])
@pytest.mark.parametrize(
    "holder",
    [
        "db-1",
        "db-1_8c1f0a52-17c4-4a5e",
        "DB-1",
        "db-1-external-cert-manager-controller",
        "db-1-b30d35f1-2fe9-414e-8e8e-f2e3bdf47fed",
        "db-1.db.shop.svc.cluster.local_x",
    ],
)
def test_the_holder_leads_and_the_others_follow(holder: str, keys: LeaderKeys | None) -> None:
    lab = database()
    lease(lab, "lock", holder)
    lease(lab, "a-stranger", "other-0")
    assert choose(lab, leader=keys) == ["db-1"]
    assert choose(lab, "follower", leader=keys) == ["db-0"]


@pytest.mark.parametrize("member", ["leader", "follower"])
@pytest.mark.parametrize(
    ("holder", "age", "why"),
    [
        ("", 1, "has no holder"),
        (None, 1, "has no holder"),
        ("db-1", 17, "has expired"),
        ("other-0_x", 1, "held by other-0_x, not one of its running pods"),
        ("db-10", 1, "held by db-10"),
        ("db-1-x", 1, "held by db-1-x"),
        ("db-1-external-dns-0", 1, "held by"),
        ("db-1.db.other.svc.cluster.local", 1, "held by"),
        ("node-a_x", 1, "held by node-a_x"),
        ("db-1_" + "x" * 5000, 1, "too long"),
    ],
    ids=range(10),
)
def test_without_a_clear_holder_no_pod_is_chosen(
    member: str, holder: str | None, age: float, why: str
) -> None:
    lab = database()
    lease(lab, "lock", holder, age)
    assert why in choose(lab, member, leader=LOCK)
    assert isinstance(choose(lab, member), str)


def test_a_missing_lease_is_named() -> None:
    assert choose(database(), leader=LOCK) == "there is no Lease lock in its namespace"


def test_the_lease_of_an_earlier_pod_of_that_name_does_not_count() -> None:
    lab = database()
    lease(lab, "lock", "db-1_old", age=86_400 + 60, seconds=90_000)
    assert "has not renewed Lease lock since it started" in choose(lab)


def test_several_leases_must_agree_unless_one_is_named() -> None:
    lab = database()
    lease(lab, "lock", "db-1")
    lease(lab, "second", "db-1_x")
    lease(lab, "stale", "db-0", age=100)
    assert choose(lab) == ["db-1"]
    lease(lab, "shard", "db-0")
    assert "different pods hold the Leases lock, second, shard" in choose(lab)
    assert choose(lab, leader=LOCK) == ["db-1"]


def test_with_host_network_the_holder_is_the_node() -> None:
    lab = database()
    lease(lab, "lock", "node-b_x")
    on_host(lab, db_0="node-a", db_1="node-b")
    assert choose(lab) == ["db-1"]
    on_host(lab, other_0="node-b")
    assert "where other pods use hostNetwork too" in choose(lab)
    assert choose(lab, leader=LOCK) == ["db-1"]
    on_host(lab, db_0="node-b")
    assert "held by node-b_x" in choose(lab, leader=LOCK)


@pytest.mark.parametrize(
    ("node", "host", "is_same"),
    [
        ("node-b", "NODE-B", True),
        ("node-b", "Node-B.corp.example", True),
        ("node-b.corp.example", "Node-B", True),
        ("node-b.corp.example", "NODE-B.CORP.EXAMPLE", True),
        ("node-b.east.example", "node-b.west.example", False),
    ],
)
def test_a_host_name_may_differ_from_its_nodes(node: str, host: str, *, is_same: bool) -> None:
    lab = database()
    lease(lab, "lock", f"{host}_x")
    on_host(lab, db_0="node-a", db_1=node)
    assert (choose(lab) == ["db-1"]) is is_same


def test_exactly_one_pod_must_have_the_label() -> None:
    lab = database()
    label(lab, "other-0", role="primary")
    assert "none of its pods has the labels" in choose(lab, "follower", leader=PRIMARY)
    label(lab, "db-0", role="primary")
    lab.asked()
    assert choose(lab, leader=PRIMARY) == ["db-0"]
    assert choose(lab, "follower", leader=PRIMARY) == ["db-1"]
    assert not [request for request in lab.asked() if "leases" in request]
    label(lab, "db-1", role="primary")
    assert "several of its pods" in choose(lab, leader=PRIMARY)


@pytest.mark.parametrize("template", [{}, {"role": "replica"}])
def test_select_labels_sees_a_label_that_only_the_running_pod_has(template: dict[str, str]) -> None:
    """Together with one that only the workload has, in a survey and by name."""
    lab = database(labels={"tier": "data"}, pod_labels=template)
    label(lab, "db-1", role="primary")
    label(lab, "other-0", role="primary")
    asked = scope(lab, select=Select(labels=Selector.parse("role=primary,tier=data")))
    target = PodTarget(lab.reads)
    assert found(target.candidates(asked, None)) == {
        DB: set(),
        "shop/StatefulSet/other": {"labelsNotSelected"},
    }
    assert found(target.victims(asked, candidate(DB))) == {
        "shop/db-0": {"labelsNotSelected"},
        "shop/db-1": set(),
    }


def test_a_pod_cannot_cancel_the_exclusion_of_its_workload() -> None:
    lab = database(labels={"env": "prod"})
    label(lab, "db-1", env="test")
    asked = scope(lab, select=Select(labels=Selector.parse("env!=prod")))
    target = PodTarget(lab.reads)
    assert found(target.candidates(asked, None))[DB] == {"labelsNotSelected"}
    for pod in target.victims(asked, candidate(DB)):
        assert codes(pod.reasons) == {"labelsNotSelected"}


def test_pods_are_listed_once_for_all_workloads_that_lack_a_label() -> None:
    lab = database()
    asked = scope(lab, select=Select(labels=Selector.parse("role=primary")))
    lab.asked()
    assert len(found(PodTarget(lab.reads).candidates(asked, None))) == 2
    assert lab.asked().count("list /api/v1/pods") == 2  # the other is by the opt-in label
