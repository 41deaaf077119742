"""Where the members of declared clusters are, and what is asked how often."""

import threading

import pytest

from chaosd.config.model import EtcdCluster
from chaosd.daemon.wiring import parallel_map
from chaosd.ledger.ledger import Intent
from chaosd.victims.etcd.clusters import ETCD_CHECK_INTERVAL, EtcdClusters
from chaosd.victims.etcd.health import ClusterHealth, MemberReply
from chaosd.victims.etcd.placement import declared_pods
from tests.support import scenarios
from tests.support.sandbox import Rule
from tests.victims.etcd.asked import held
from tests.victims.etcd.lab import EtcdLab, pods_lab, stacked_lab


def look(lab: EtcdLab) -> ClusterHealth:
    return lab.clusters.read_health(lab.declared[0], lab.clock.now())


def test_members_in_pods() -> None:
    """Found by label, asked at their addresses, each matched to its pod and node."""
    seen = look(pods_lab())
    assert seen.against == ()
    assert [member.pod for member in seen.members] == [f"data/etcd-{n}" for n in range(3)]
    assert all(member.node in ("node-a", "node-b") for member in seen.members)


@pytest.mark.parametrize("static", [True, False])
def test_members_on_nodes(static: bool) -> None:
    """In static pods, or at endpoints whose addresses nodes have."""
    seen = look(stacked_lab(static=static))
    assert seen.against == ()
    assert [member.node for member in seen.members] == ["cp-0", "cp-1", "cp-2"]


def test_an_endpoint_that_is_no_nodes_address() -> None:
    """The declaration names its node, which must exist."""
    lab = stacked_lab(static=False)
    far = lab.etcd.members["cp-2"]
    far.client = "https://etcd-c.corp:2379"
    endpoints = (*lab.declared[0].endpoints[:2], far.client)
    for nodes, expected in (
        ((), ["cp-0", "cp-1", None]),
        (("cp-0", "cp-1", "cp-2"), ["cp-0", "cp-1", "cp-2"]),
        (("cp-0", "cp-1", "cp2"), ["cp-0", "cp-1", None]),
        (("none",), [None, None, None]),
    ):
        lab.declared = (EtcdCluster("main", endpoints, nodes),)
        assert [member.node for member in look(lab).members] == expected


def test_no_pod_has_the_labels() -> None:
    """Which is said."""
    [reason] = look(pods_lab(count=0)).against
    assert "no running pod has the labels app=etcd" in reason.detail


def test_a_member_whose_pod_is_terminating() -> None:
    """It still answers, and will be missed in a moment."""
    lab = pods_lab()
    with lab.cluster.edit("pods", "data", "etcd-2") as item:
        item["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert look(lab).members[2].error == "its pod is being deleted"


def test_pods_that_cannot_be_read() -> None:
    """Nothing is raised: it is a reason."""
    lab = pods_lab()
    lab.fault(Rule(do="status", status=500, path="/pods$"))
    [reason] = look(lab).against
    assert "its members can't be found" in reason.detail


def test_which_pods_are_members() -> None:
    """Those that the declaration selects by their labels."""
    lab = pods_lab()
    scenarios.deployment(lab.cluster, "shop", "other", 1, image="quay.io/coreos/etcd:3.6")
    scenarios.settle(lab.cluster)
    pods = [pod for ns in ("data", "shop") for page in lab.reads.pods(ns, "") for pod in page]
    assert declared_pods(lab.configuration(), pods) == {f"data/etcd-{n}" for n in range(3)}


def test_a_cluster_is_checked_four_times_a_minute() -> None:
    """Each second while an action on it is open."""
    lab = pods_lab()

    def looks(*intents: Intent) -> int:
        """How often within a minute, by one who comes each second."""
        lab.etcd.asked.clear()
        for _ in range(60):
            lab.clusters.watch(lab.configuration(), intents, lab.clock.now())
            lab.clock.advance(1)
        return len(lab.etcd.asked) // 3

    assert looks() == 60 / ETCD_CHECK_INTERVAL.total_seconds()
    assert looks(held(lab, "Etcd/main")) == 60
    assert looks(held(lab, "Node/a")) == 4


def test_one_query_checks_the_cluster_once() -> None:
    """Whatever changes meanwhile, so that all of its answer fits together."""
    lab = pods_lab()
    asked = lab.clusters.for_one_question(lab.node_reads)
    before = asked.read_health(lab.declared[0], lab.clock.now())
    lab.etcd.members["etcd-1"].up = False
    lab.clock.advance(5)
    assert asked.read_health(lab.declared[0], lab.clock.now()) == before
    assert look(lab).healthy == 2


def test_all_members_are_asked_at_once() -> None:
    """Silent ones cost their time once: here each answers only when all have been asked."""
    lab, barrier = pods_lab(), threading.Barrier(3)
    ask = lab.etcd.read_member

    def together(cluster: EtcdCluster, endpoint: str, timeout: float) -> MemberReply:
        barrier.wait(60)
        return ask(cluster, endpoint, timeout)

    lab.etcd.read_member = together  # type: ignore[method-assign]
    clusters = EtcdClusters(lab.node_reads, lab.etcd, parallel_map)
    assert clusters.read_health(lab.declared[0], lab.clock.now()).healthy == 3
