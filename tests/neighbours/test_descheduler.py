"""Drains beside the descheduler, which evicts pods that don't tolerate a NoSchedule taint."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.neighbours.accounts import assert_every_pod_is_accounted_for
from tests.neighbours.cluster import CHAOSD, DESCHEDULER, DRAIN_TAINT, PATIENCE
from tests.neighbours.installation import Installation, drain_policy
from tests.neighbours.workloads import App
from tests.support.waiting import until

pytestmark = pytest.mark.timeout(900)

# Each node uses 39 to 45% of its CPU, which the default policy considers balanced.
WEB = App("web", 4, millicores=700)
API = App("api", 4, millicores=750)
MAIL = App("mail", 1, "billing")
CHAOSD_TAINTS = [DRAIN_TAINT, "status-taint.cluster-autoscaler.kubernetes.io/chaosd-drain"]


@pytest.fixture
def vetoed(cluster):
    """The only pod of a vetoed workload, in a fleet that the descheduler leaves alone."""
    cluster.add_nodes(4)
    cluster.deploy(WEB, API, MAIL)
    (pod,) = cluster.watcher.ready(MAIL.name)
    return pod


def wait_for_eviction(cluster, pod):
    until(lambda: pod.name in cluster.evicted_by(DESCHEDULER), f"the eviction of {pod}", PATIENCE)


def test_a_vetoed_pod_stays_while_a_partial_drain_lasts(cluster, descheduler, vetoed):
    watcher, node = cluster.watcher, vetoed.node
    descheduler.start()
    chaosd = Installation(cluster, drain_policy(partial=True, hold="5m"))
    with ThreadPoolExecutor() as pool, chaosd.daemon():
        assert not cluster.evicted_by(DESCHEDULER)
        drain = pool.submit(chaosd.drain, node)
        taint = until(lambda: watcher.taint(node, DRAIN_TAINT), "the taint")
        until(lambda: watcher.left_during(taint), "an eviction")
        descheduler.wait_for_cycles(3)
        assert not taint.is_removed
        assert chaosd.run("undo", node).code == 0
        result = drain.result()

    assert vetoed not in watcher.left_during(taint)
    assert taint.effect == "PreferNoSchedule"
    assert_every_pod_is_accounted_for(cluster, chaosd.intent(), result)

    descheduler.wait_for_cycles(1)  # the output shows what it does afterwards
    assert vetoed.is_ready
    # The control: the same descheduler evicts the same pod if the effect is NoSchedule.
    cluster.taint(node, DRAIN_TAINT)
    wait_for_eviction(cluster, vetoed)


def test_without_a_hold_the_taint_lasts_until_the_new_pods_have_nodes(cluster, descheduler, vetoed):
    watcher, node = cluster.watcher, vetoed.node
    descheduler.start()
    chaosd = Installation(cluster, drain_policy(partial=True, hold="0s"))
    before = watcher.pods()
    with chaosd.daemon():
        result = chaosd.drain(node)
    descheduler.wait_for_cycles(1)  # the output shows what it does afterwards

    taint = watcher.taint(node, DRAIN_TAINT)
    for app in (WEB, API):
        replacement = next(pod for pod in watcher.pods(app.name) if pod not in before)
        assert replacement.placed_at < taint.removed_at
        assert replacement.node != node
    assert len(cluster.evicted_by(CHAOSD)) == 2
    assert vetoed.is_ready
    assert (result.code, watcher.outages()) == (0, {})
    assert_every_pod_is_accounted_for(cluster, chaosd.intent(), result)


def test_excluded_taints_keep_it_out_of_a_full_drain(cluster, descheduler, vetoed):
    """The test sets a full drain's taints itself, because chaosd would leave no pod to evict."""
    descheduler.start(excluded_taints=CHAOSD_TAINTS)
    cluster.taint(vetoed.node, *CHAOSD_TAINTS)
    descheduler.wait_for_cycles(3)
    assert not cluster.evicted_by(DESCHEDULER)

    cluster.taint(vetoed.node, "example.com/other")
    wait_for_eviction(cluster, vetoed)
