"""Kills beside Karpenter, which removes a node as soon as its pods fit elsewhere."""

import pytest

from tests.neighbours.accounts import assert_every_pod_is_accounted_for
from tests.neighbours.cluster import CHAOSD, KARPENTER, VETO, deployment_path
from tests.neighbours.installation import Installation, drain_policy, evict_policy
from tests.neighbours.karpenter import DISRUPTED_TAINT
from tests.neighbours.workloads import App
from tests.support.waiting import until

pytestmark = pytest.mark.timeout(900)

WEB = App("web", 3)
CART = App("cart", 2)
# Karpenter removes the node long before the hold is over.
FULL_DRAIN = drain_policy(partial=False, hold="5m")
PARTIAL_DRAIN = drain_policy(partial=True, hold="5m")


def drain_until_removed(cluster, karpenter, chaosd, node):
    result = chaosd.drain(node)
    assert karpenter.has_removed(node)
    assert_every_pod_is_accounted_for(cluster, chaosd.intent(), result)
    return result


def test_a_healthy_fleet_is_not_blamed_for_a_removed_node(cluster, karpenter):
    karpenter.start(3, WEB, CART)
    chaosd = Installation(cluster, FULL_DRAIN, evict_policy())
    with chaosd.daemon():
        result = drain_until_removed(cluster, karpenter, chaosd, cluster.node_of(CART))
        assert cluster.watcher.outages() == {}
        assert result.code == 0
        assert "RECOVERED Node/" in result.text
        assert "NOT RECOVERED" not in result.text
        assert "removed the node" in result.text
        assert chaosd.run("attempt", "evict", "--target", WEB.key).code == 0


def test_an_outage_is_not_survived_although_the_node_is_removed(cluster, karpenter):
    mail = App("mail", 1, start="10s")
    karpenter.start(3, WEB, mail)
    chaosd = Installation(cluster, FULL_DRAIN)
    with chaosd.daemon():
        result = drain_until_removed(cluster, karpenter, chaosd, cluster.node_of(mail))
    assert list(cluster.watcher.outages()) == [mail.name]
    assert result.code == 3
    assert "NOT SURVIVED Node/" in result.text
    assert mail.key in result.text


def test_a_stuck_workload_blocks_only_its_namespace(cluster, karpenter):
    stuck, wiki = App("stuck", 3, start="1h"), App("wiki", 3, "office")
    karpenter.start(3, WEB, wiki)
    cluster.create(stuck)
    until(lambda: sum(bool(pod.node) for pod in cluster.watcher.pods(stuck.name)) == 3, "its pods")
    for pod in cluster.watcher.pods(stuck.name):
        cluster.start_now(pod)
    cluster.wait_until_ready(stuck)
    drain = drain_policy(partial=False, hold="40s", deadline="2m")
    chaosd = Installation(cluster, drain, evict_policy())
    with chaosd.daemon():
        result = drain_until_removed(cluster, karpenter, chaosd, cluster.node_of(stuck))
        drained = cluster.evicted_by(CHAOSD)
        same_namespace = chaosd.evict(WEB.key)
        other_namespace = chaosd.run("attempt", "evict", "--target", wiki.key)
    assert len(cluster.watcher.ready(stuck.name)) == 2
    later = cluster.evicted_by(CHAOSD) - drained
    assert [pod.app for pod in cluster.watcher.pods() if pod.name in later] == [wiki.name]
    assert (result.code, same_namespace.code, other_namespace.code) == (3, 1, 0)
    assert "NOT RECOVERED Node/" in result.text
    assert stuck.key in result.text
    assert "unrecovered" in same_namespace.text


def test_the_result_names_what_karpenter_evicts_after_a_partial_drain(cluster, karpenter):
    grafana = App("grafana", 1, "tools", start="10s")
    karpenter.start(3, WEB, grafana)
    (pod,) = cluster.watcher.ready(grafana.name)
    chaosd = Installation(cluster, PARTIAL_DRAIN)
    with chaosd.daemon():
        result = drain_until_removed(cluster, karpenter, chaosd, pod.node)
        history = chaosd.run("history", grafana.key)
    assert pod.name in cluster.evicted_by(KARPENTER) - cluster.evicted_by(CHAOSD)
    assert result.code == 4
    assert pod.node in history.text


def test_without_consent_no_last_pod_is_left_to_karpenter(cluster, karpenter):
    mail = App("mail", 1)
    karpenter.start(3, WEB, mail)
    chaosd = Installation(cluster, drain_policy(partial=True, hold="5m", allows_outage=False))
    with chaosd.daemon():
        result = chaosd.drain(cluster.node_of(mail))
    assert not cluster.evicted_by(CHAOSD)
    assert result.code == 1
    assert "outageNotAllowed" in result.text


def test_a_veto_spares_its_node_from_a_partial_drain(cluster, karpenter):
    """Otherwise Karpenter would evict the vetoed pod next, as in the test above."""
    mail = App("mail", 1)
    karpenter.start(3, WEB, mail)
    cluster.patch(deployment_path(mail), {"metadata": {"labels": VETO}})
    node = cluster.node_of(mail)
    other = next(name for name in cluster.watcher.nodes() if name != node)
    chaosd = Installation(cluster, PARTIAL_DRAIN)
    with chaosd.daemon():
        result = chaosd.drain(node)
        assert not cluster.evicted_by(CHAOSD)
        assert result.code == 1
        assert "vetoed" in result.text
        assert chaosd.run("attempt", "drain", "--target", f"Node/{other}").code == 0


def test_a_pod_on_a_drifted_node_does_not_count_as_serving(cluster, karpenter):
    pair = App("pair", 2, apart="required")
    karpenter.start(2, pair)
    # A new pod is Pending until the old one is gone. A third node would replace one of these two.
    karpenter.stop_launching()
    drifted, steady = cluster.watcher.nodes()
    cluster.patch(f"/api/v1/nodes/{steady}", {"metadata": {"labels": {"steady": "true"}}})
    chaosd = Installation(cluster, evict_policy(), evict_policy("steady", nodes="steady=true"))
    with chaosd.daemon():
        assert chaosd.evict(pair.key, "steady").code == 0  # the control: nothing else spares it
        before = cluster.evicted_by(CHAOSD)
        taint = karpenter.drift(drifted)
        skipped = chaosd.evict(pair.key, "steady")
        chaosd.evict(pair.key)  # here chaosd may draw either pod
    assert not taint.is_removed
    on_steady = {pod.name for pod in cluster.watcher.pods(node=steady)}
    assert cluster.evicted_by(CHAOSD) & on_steady == before
    assert skipped.code == 1
    for word in ("lastServingPod", drifted, DISRUPTED_TAINT):
        assert word in skipped.text
