"""The etcd guard: which impacts concern a declared cluster, and why it refuses them."""

from collections.abc import Callable

import msgspec
import pytest

from chaosd.config.model import NO_NODE, EtcdCluster
from chaosd.victims.etcd.guard import Guarded
from chaosd.victims.target import Impact
from tests.support import scenarios
from tests.victims.etcd.asked import (
    LOCK,
    MEMBER,
    alarm,
    all_silent,
    asked,
    disagreeing,
    held,
    lagging,
    one_down,
    two_down,
    unreadable_servers,
    web_pod,
)
from tests.victims.etcd.lab import EtcdLab, pods_lab, stacked_lab
from tests.victims.scopes import codes


def test_no_declared_cluster_means_no_request() -> None:
    """Nobody is asked anything."""
    lab = pods_lab()
    lab.declared = ()
    assert asked(lab, Impact(pods=("data/etcd-0",), machines=("node-a",))) == Guarded()
    assert (lab.asked(), lab.etcd.asked) == ([], [])


def test_unrelated_impacts_are_allowed() -> None:
    """Pods of other namespaces and taints cost nothing, also while a drain holds the cluster."""
    lab = pods_lab()
    one_down(lab)
    for impact in (Impact(pods=(web_pod(lab),), locks=LOCK), Impact(nodes=("node-a",))):
        assert asked(lab, impact) == Guarded()
    assert (lab.asked(), lab.etcd.asked) == ([], [])


def test_a_pod_beside_the_members() -> None:
    """In their namespace: the members are asked, and it is none."""
    lab = pods_lab()
    one_down(lab)
    assert asked(lab, Impact(pods=("data/other",))) == Guarded()


@pytest.mark.parametrize(
    "impact",
    [
        MEMBER,
        Impact(crashed=("data/etcd-0",)),
        Impact(pods=("data/etcd-0",), locks=LOCK),
    ],
)
def test_a_healthy_cluster_may_lose_one_member(impact: Impact) -> None:
    """Then its lock is to be held."""
    assert asked(pods_lab(), impact) == Guarded((), LOCK)


@pytest.mark.parametrize("static", [True, False])
def test_a_machine_with_a_member(static: bool) -> None:
    """Whether it runs in a static pod or on the host."""
    lab = stacked_lab(static=static)
    assert asked(lab, Impact(machines=("cp-1",))) == Guarded((), LOCK)
    assert asked(lab, Impact(machines=("node-a",))) == Guarded()


def test_a_static_pod_that_the_api_server_does_not_show() -> None:
    """As where admission refuses it: the kubelet runs it anyway, on one of the machines."""
    lab = stacked_lab()
    lab.cluster.remove("pods", "kube-system", "etcd-cp-1")
    result = asked(lab, Impact(machines=("cp-1",)))
    assert codes(result.reasons) >= {"etcdQuorum", "etcdUnreadable"}
    assert "runs: no declared pod or endpoint matches it" in str(result.reasons[-1])
    assert result.locks == LOCK


def test_a_process_of_a_members_neighbour() -> None:
    """In its node's network all pods have its address: only the one that is etcd is the member."""
    lab = stacked_lab()
    assert asked(lab, Impact(crashed=("kube-system/kube-apiserver-cp-0",))) == Guarded()
    assert asked(lab, Impact(crashed=("kube-system/etcd-cp-0",))).locks == LOCK


@pytest.mark.parametrize(
    ("ill", "expected"),
    [
        (one_down, {"etcdUnhealthy", "etcdQuorum"}),
        (two_down, {"etcdUnhealthy", "etcdQuorum", "etcdNoLeader"}),
        (alarm, {"etcdAlarm"}),
        (lagging, {"etcdLag"}),
        (disagreeing, {"etcdDisagrees"}),
        (all_silent, {"etcdUnreadable"}),
    ],
)
@pytest.mark.parametrize(
    "impact", [MEMBER, Impact(crashed=("data/etcd-0",)), Impact(pods=MEMBER.pods, locks=LOCK)]
)
def test_a_cluster_that_is_not_healthy(
    ill: Callable[[EtcdLab], None], expected: set[str], impact: Impact
) -> None:
    """Every reason with its figures, whichever way its member would be killed."""
    lab = pods_lab()
    ill(lab)
    result = codes(asked(lab, impact).reasons)
    assert expected <= result
    assert result <= expected | {"etcdNoLeader", "etcdUnreadable", "etcdDisagrees"}


def test_two_members_of_three() -> None:
    """A drain of a node with both, and a machine."""
    lab = pods_lab()
    both = asked(lab, Impact(pods=("data/etcd-0", "data/etcd-1"), nodes=("node-a",)))
    assert codes(both.reasons) == {"etcdQuorum"}


def test_five_members_may_lose_two() -> None:
    """By their quorum."""
    lab = pods_lab(count=5)
    two = Impact(pods=("data/etcd-0", "data/etcd-1"))
    assert asked(lab, two) == Guarded((), LOCK)
    three = msgspec.structs.replace(two, crashed=("data/etcd-4",))
    assert codes(asked(lab, three).reasons) == {"etcdQuorum"}


def test_a_member_without_a_claim() -> None:
    """Evicted it would lose its data; crashed it would not."""
    lab = pods_lab(pod_spec={})
    assert codes(asked(lab, MEMBER).reasons) == {"etcdData"}
    assert asked(lab, Impact(crashed=MEMBER.pods)).reasons == ()


def test_a_member_whose_pod_has_no_address() -> None:
    """As after a restart of its node: evicted it would lose its data anyway."""
    lab = pods_lab(pod_spec={})
    with lab.cluster.edit("pods", "data", "etcd-0") as item:
        item["status"] |= {"podIP": "", "podIPs": []}
    assert "etcdData" in codes(asked(lab, MEMBER).reasons)


def test_a_machine_that_is_terminated() -> None:
    """Its member's data ends with it, and the member still counts."""
    lab = stacked_lab()
    ended = asked(lab, Impact(machines=("cp-0",), disks_lost=True))
    assert codes(ended.reasons) == {"etcdData"}
    assert asked(lab, Impact(machines=("node-a",), disks_lost=True)).reasons == ()


def unready(lab: EtcdLab) -> None:
    scenarios.set_node_ready(lab.cluster, "cp-2", False)


def single_server(lab: EtcdLab) -> None:
    with lab.cluster.edit("endpointslices.discovery.k8s.io", "default", "kubernetes") as item:
        for endpoint in item["endpoints"][1:]:
            endpoint["conditions"]["ready"] = False


@pytest.mark.parametrize(
    ("ill", "detail"),
    [
        (unready, "of the control plane's nodes with its members, cp-2 is not Ready"),
        (single_server, "no API server is ready except on cp-0"),
    ],
)
def test_the_control_plane_around_a_member(ill: Callable[[EtcdLab], None], detail: str) -> None:
    """It must be able to miss the member's node as well."""
    lab = stacked_lab()
    ill(lab)
    reasons = asked(lab, Impact(crashed=("kube-system/etcd-cp-0",))).reasons
    assert codes(reasons) == {"etcdControlPlane"}
    assert detail in reasons[0].detail


def test_api_servers_that_cannot_be_read() -> None:
    """Nothing is raised: it is a reason."""
    lab = stacked_lab()
    unreadable_servers(lab)
    reasons = asked(lab, Impact(crashed=("kube-system/etcd-cp-0",))).reasons
    assert codes(reasons) == {"etcdUnreadable"}


def test_members_elsewhere_need_no_control_plane() -> None:
    """An API server's readiness is nothing to a cluster in ordinary pods."""
    lab = pods_lab()
    unreadable_servers(lab)
    assert asked(lab, MEMBER).reasons == ()


def test_two_clusters() -> None:
    """Each is judged by itself: the one that is not healthy forbids nothing in the other."""
    lab = pods_lab()
    silent = EtcdCluster(name="far", endpoints=("https://192.0.2.1:2379",))
    lab.declared = (*lab.declared, silent)
    assert asked(lab, MEMBER) == Guarded((), LOCK)
    assert codes(asked(lab, Impact(machines=("node-a",))).reasons) >= {"etcdUnreadable"}


@pytest.mark.parametrize("make", [pods_lab, lambda: stacked_lab(static=False)])
def test_a_silent_cluster_may_be_on_any_machine(make: Callable[[], EtcdLab]) -> None:
    """Nobody says who its members are."""
    lab = make()
    all_silent(lab)
    assert codes(asked(lab, Impact(machines=("node-a",))).reasons) == {"etcdUnreadable"}


def test_a_pod_too_many() -> None:
    """One that the labels select and that is no member: nobody can tell which one is which."""
    lab = pods_lab()
    scenarios.pod(lab.cluster, "data", "shell", pod_labels={"app": "etcd"})
    scenarios.settle(lab.cluster)
    one_down(lab)
    result = asked(lab, Impact(pods=("data/shell",)))
    assert "etcdUnreadable" in codes(result.reasons)


def test_a_member_whose_node_is_not_known() -> None:
    """It may be on any machine, until the declaration says where it is, or that it is elsewhere."""
    lab = stacked_lab(static=False)
    named = lab.etcd.members["cp-2"]
    named.client = "https://etcd-c.corp:2379"
    endpoints = (*lab.declared[0].endpoints[:2], named.client)
    lab.declared = (EtcdCluster("main", endpoints),)
    [reason] = asked(lab, Impact(machines=("node-a",))).reasons
    assert "can't tell on which node cp-2 (b2) runs" in reason.detail
    lab.declared = (EtcdCluster("main", endpoints, ("cp-0", "cp-1", "cp-2")),)
    assert asked(lab, Impact(machines=("node-a",))) == Guarded()
    assert asked(lab, Impact(machines=("cp-2",))) == Guarded((), LOCK)
    lab.declared = (EtcdCluster("main", endpoints, NO_NODE),)
    assert asked(lab, Impact(machines=("cp-2",))) == Guarded()


def test_a_cluster_that_is_not_declared_any_more() -> None:
    """Nobody can look at what the action holds."""
    lab = pods_lab()
    lab.declared = ()
    assert codes(asked(lab, Impact(locks=LOCK)).reasons) == {"etcdUnreadable"}


# ---- healed


@pytest.mark.parametrize(
    ("ill", "whole", "detail"),
    [
        (None, True, "etcd main: 3 of 3 voters healthy, etcd-0 leads"),
        (one_down, False, "2 of 3 voters healthy, not etcd-2 (a2)"),
        (alarm, False, "alarm NOSPACE on etcd-1 (a1)"),
        (lagging, False, "entries behind the leader"),
    ],
)
def test_the_cluster_recovers(
    ill: Callable[[EtcdLab], None] | None, whole: bool, detail: str
) -> None:
    """Only when nothing speaks against its state."""
    lab = pods_lab()
    if ill:
        ill(lab)
    intent = held(lab, "Etcd/main", "data/StatefulSet/etcd")
    seen = lab.guard.healed(lab.configuration(), intent, lab.clock.now())
    assert seen is not None
    assert (seen.whole, seen.desired) == (whole, 3)
    assert detail in seen.detail


def test_recovery_without_etcd() -> None:
    """An intent that holds no cluster is nothing to it."""
    lab = pods_lab()
    assert lab.guard.healed(lab.configuration(), held(lab, "Node/a"), lab.clock.now()) is None
