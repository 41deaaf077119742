"""Members of declared clusters as victims: found and examined."""

from collections.abc import Callable
from typing import Any

import pytest

from chaosd.calls import NotSent
from chaosd.config.model import BudgetMode, MemberRole
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import StepAction
from chaosd.victims.target import Examined
from tests.support import scenarios
from tests.support.etcd import FakeMember
from tests.support.sandbox import Rule
from tests.victims.etcd.asked import KEY, MAIN, MOVE, examined, expanded, moving, reserved, veto
from tests.victims.etcd.lab import HELPER, EtcdLab, pods_lab, stacked_lab
from tests.victims.scopes import codes, found

# ---- survey and expand


def test_the_clusters_that_a_policy_names() -> None:
    """Each is a candidate, without a request; one that was asked for says why it is none."""
    lab = pods_lab()
    assert found(lab.target.candidates(lab.scope(), None)) == {MAIN: set()}
    assert (lab.asked(), lab.etcd.asked) == ([], [])
    other = WorkloadKey("", "Etcd", "other")
    assert found(lab.target.candidates(lab.scope(), other)) == {"Etcd/other": {"notOptedIn"}}
    assert found(lab.target.candidates(lab.scope(clusters=()), KEY)) == {MAIN: {"notOptedIn"}}
    node = WorkloadKey("", "Node", "a")
    assert found(lab.target.candidates(lab.scope(), node)) == {"Node/a": {"notOptedIn"}}


@pytest.mark.parametrize(
    ("policy", "leader", "follower"),
    [
        ({}, set(), set()),
        ({"member": "leader"}, set(), {"etcdRole"}),
        ({"member": "follower"}, {"etcdRole"}, set()),
        (MOVE, set(), {"etcdRole"}),
    ],
)
def test_members_by_role(policy: dict[str, Any], leader: set[str], follower: set[str]) -> None:
    """The leader is whom all name; a learner is nobody's victim."""
    lab = pods_lab()
    lab.etcd.members["new"] = FakeMember("f", "new", "http://192.0.2.1:2379", learner=True)
    assert expanded(lab, **policy) == {
        "main/etcd-0": leader,
        "main/etcd-1": follower,
        "main/etcd-2": follower,
        "main/new": {"etcdRole"} | (set() if leader or follower == set() else {"etcdRole"}),
    }


def test_a_cluster_that_is_not_healthy() -> None:
    """Speaks against all of its members; one that can't be seen has one candidate."""
    lab = pods_lab()
    lab.etcd.members["etcd-2"].up = False
    assert all("etcdUnhealthy" in why for why in expanded(lab).values())
    for member in lab.etcd.members.values():
        member.up = False
    assert expanded(lab) == {MAIN: {"etcdUnreadable"}}


def test_a_cluster_that_is_not_declared() -> None:
    """A reload may have taken it."""
    lab = pods_lab()
    lab.declared = ()
    for ask in (expanded, examined):
        with pytest.raises(NotSent, match="no etcd cluster main is declared"):
            ask(lab)


# ---- the way to kill


@pytest.mark.parametrize(
    ("pdb", "first"),
    [(BudgetMode.RESPECT, StepAction.EVICT), (BudgetMode.BYPASS, StepAction.DELETE)],
)
def test_a_member_in_a_pod_with_a_claim(pdb: BudgetMode, first: StepAction) -> None:
    """Its pod goes; cluster and StatefulSet are held."""
    lab = pods_lab()
    seen = examined(lab, pdb=pdb)
    assert (seen.reasons, seen.first, seen.desired) == ((), first, 3)
    assert seen.victim is not None
    pod = lab.reads.pod("data", "etcd-1")
    assert pod is not None
    assert (seen.victim.path, seen.victim.uid) == ("data/etcd-1", pod.uid)
    assert seen.victim.resource_version == pod.resource_version
    keys = (MAIN, "data/StatefulSet/etcd")
    assert (seen.impact.pods, seen.impact.locks) == (("data/etcd-1",), keys)
    assert seen.impact.workloads == keys


def test_the_uid_of_what_owns_the_member() -> None:
    """Of a kind that chaosd knows its own object says it, of somebody's own kind the pod does."""
    lab = pods_lab()
    item = lab.cluster.get("statefulsets.apps", "data", "etcd") or {}
    assert examined(lab).uids == {"data/StatefulSet/etcd": item["metadata"]["uid"]}
    with lab.cluster.edit("pods", "data", "etcd-1") as pod:
        (owner,) = pod["metadata"]["ownerReferences"]
        owner |= {"apiVersion": "example.com/v1", "kind": "EtcdNode", "uid": "u-1"}
    assert examined(lab).uids == {"data/EtcdNode/etcd": "u-1"}


def budget(lab: EtcdLab) -> None:
    scenarios.pdb(lab.cluster, "data", "etcd", min_available=3)
    scenarios.settle(lab.cluster)


def node_down(lab: EtcdLab) -> None:
    pod = lab.cluster.get("pods", "data", "etcd-1") or {}
    with lab.cluster.edit("nodes", "", pod["spec"]["nodeName"]) as item:
        for condition in item["status"]["conditions"]:
            condition["status"] = "False" if condition["type"] == "Ready" else condition["status"]


def veto_node(lab: EtcdLab) -> None:
    pod = lab.cluster.get("pods", "data", "etcd-1") or {}
    veto(lab, "nodes", "", pod["spec"]["nodeName"])


def rollout(lab: EtcdLab) -> None:
    with lab.cluster.edit("statefulsets.apps", "data", "etcd") as item:
        item["metadata"]["generation"] += 1


def bare(lab: EtcdLab) -> None:
    with lab.cluster.edit("pods", "data", "etcd-1") as item:
        del item["metadata"]["ownerReferences"]


@pytest.mark.parametrize(
    ("ill", "expected"),
    [
        (lambda lab: veto(lab, "pods", "data", "etcd-1"), "vetoed"),
        (lambda lab: veto(lab, "statefulsets.apps", "data", "etcd"), "vetoed"),
        (lambda lab: veto(lab, "namespaces", "", "data"), "vetoed"),
        (veto_node, "vetoed"),
        (budget, "disruptionBudget"),
        (node_down, "nodeNotReady"),
        (rollout, "statusStale"),
        (bare, "noController"),
    ],
)
def test_reasons_against_a_members_pod(ill: Callable[[EtcdLab], None], expected: str) -> None:
    """A veto at any place, its budget, its node, its workload."""
    lab = pods_lab()
    ill(lab)
    assert expected in codes(examined(lab).reasons)


@pytest.mark.parametrize("is_move", [False, True])
@pytest.mark.parametrize("plural", ["nodes", "statefulsets.apps", "namespaces"])
def test_the_last_check_sees_each_veto(plural: str, is_move: bool) -> None:
    lab = pods_lab()
    intent, step = moving(lab) if is_move else reserved(lab, examined(lab))
    scope = lab.scope(**MOVE) if is_move else lab.scope()
    assert lab.target.recheck(scope, intent, step).reasons == ()
    places = {"nodes": ("", step.victim.node), "namespaces": ("", "data")}
    with lab.cluster.edit(plural, *places.get(plural, ("data", "etcd"))) as item:
        item["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "false"
    assert codes(lab.target.recheck(scope, intent, step).reasons) == {"vetoed"}


def test_a_static_pod_is_crashed() -> None:
    """Deleting its image in the API does nothing; kube-system is no obstacle."""
    lab = stacked_lab()
    assert codes(examined(lab, "cp-1").reasons) == {"noHelper"}
    seen = examined(lab, "cp-1", helper=HELPER)
    assert (seen.reasons, seen.first) == ((), StepAction.CRASH)
    assert seen.victim is not None
    assert (seen.victim.path, seen.victim.container) == ("kube-system/etcd-cp-1", "etcd")
    assert seen.victim.identity.startswith("sandbox://")
    assert seen.impact.crashed == ("kube-system/etcd-cp-1",)
    assert seen.impact.locks == (MAIN,)


def test_a_member_that_is_gone() -> None:
    """Between the draw and this moment it was removed."""
    lab = pods_lab()
    assert codes(examined(lab, "etcd-9").reasons) == {"gone"}


def test_the_leader_to_move() -> None:
    """The victim keeps running; a veto forbids that, too."""
    lab = pods_lab()
    seen = examined(lab, "etcd-0", **MOVE)
    assert (seen.reasons, seen.first) == ((), StepAction.MOVE_LEADER)
    assert seen.victim is not None
    assert (seen.victim.kind, seen.victim.name, seen.victim.uid) == ("Member", "etcd-0", "a0")
    assert (seen.impact.pods, seen.impact.locks) == ((), (MAIN,))
    assert codes(examined(lab, "etcd-1", **MOVE).reasons) == {"etcdRole"}
    veto(lab, "pods", "data", "etcd-0")
    assert codes(examined(lab, "etcd-0", **MOVE).reasons) == {"vetoed"}


def test_errors_are_not_taken_for_answers() -> None:
    """What can't be read is raised, as the port says."""
    lab = pods_lab()
    lab.fault(Rule(do="status", status=500, path="/poddisruptionbudgets$"))
    with pytest.raises(Exception, match="500"):
        examined(lab)


# ---- right before the kill


def rechecked(lab: EtcdLab, first: Examined, **policy: Any) -> set[str]:
    intent, step = reserved(lab, first)
    return codes(lab.target.recheck(lab.scope(**policy), intent, step).reasons)


@pytest.mark.parametrize(
    ("role", "leader", "expected"),
    [
        ("follower", "a0", set()),
        ("follower", "a1", {"etcdRole"}),
        ("leader", "a1", set()),
        ("any", "a1", set()),
    ],
)
def test_the_role_must_still_fit(role: MemberRole, leader: str, expected: set[str]) -> None:
    """By what the policy asks for now."""
    lab = pods_lab()
    seen = examined(lab, "etcd-1")
    lab.etcd.led_by = leader
    assert rechecked(lab, seen, member=role) == expected


def test_a_member_that_fails_in_the_last_moment() -> None:
    """The cluster is checked once more."""
    lab = pods_lab()
    seen = examined(lab, "etcd-1")
    lab.etcd.members["etcd-2"].up = False
    assert "etcdUnhealthy" in rechecked(lab, seen)


def test_a_rollout_that_begins_in_the_last_moment() -> None:
    """It is about to take down another member, although all are still healthy."""
    lab = pods_lab()
    seen = examined(lab, "etcd-1")
    assert rechecked(lab, seen) == set()
    rollout(lab)
    assert rechecked(lab, seen) == {"statusStale"}
