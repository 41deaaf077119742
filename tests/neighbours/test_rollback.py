"""A rollback to 0.3.0, whose own drains never taint with PreferNoSchedule.

The new release is killed, so that it can't clean up, and the old one finds the taint.
"""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.neighbours.cluster import CHAOSD, DRAIN_TAINT, PATIENCE
from tests.neighbours.installation import Installation, drain_policy
from tests.neighbours.workloads import App
from tests.real.kubeconfig import write_kubeconfig
from tests.real.proxy import EVICTION, Proxy
from tests.support.releases import check_out
from tests.support.waiting import until

pytestmark = pytest.mark.timeout(900)

OLD_RELEASE = "d919e2ac"
MAIL = App("mail", 1)


@pytest.fixture
def old(tmp_path):
    folder = check_out(OLD_RELEASE, tmp_path / "old", "chaosd")
    locate = [sys.executable, "-c", "import chaosd; print(chaosd.__file__)"]
    assert subprocess.check_output(locate, cwd=folder, text=True).startswith(str(folder))
    return folder


@pytest.fixture
def node(cluster):
    """A node with four pods that a partial drain moves, and one that stays."""
    cluster.add_nodes(3)
    cluster.deploy(App("web", 3), App("api", 3), App("cart", 3), App("wiki", 3), MAIL)
    return cluster.node_of(MAIL)


def install(cluster, hold):
    """The pause after a change of leader would only put off further evictions."""
    return Installation(cluster, drain_policy(partial=True, hold=hold), pauseAfterOutage="0s")


def assert_old_release_only_removes_the_taint(cluster, chaosd, old, node):
    watcher = cluster.watcher
    taint, evicted = watcher.taint(node, DRAIN_TAINT), cluster.evicted_by(CHAOSD)
    assert (taint.effect, taint.is_removed) == ("PreferNoSchedule", False)
    with chaosd.daemon(release=old) as daemon:
        until(lambda: taint.is_removed and chaosd.intent().result, daemon, PATIENCE)
    print(f"The ledger says: {chaosd.intent().result} {chaosd.intent().detail}")
    assert cluster.evicted_by(CHAOSD) == evicted
    assert {pod.name for pod in watcher.pods() if pod.has_left} == evicted
    assert watcher.taint(node, DRAIN_TAINT) is taint


def test_a_rollback_during_the_hold(cluster, old, node):
    chaosd = install(cluster, hold="40s")
    with chaosd.daemon():
        assert chaosd.run("attempt", "drain", "--target", f"Node/{node}").code == 0
        until(lambda: chaosd.intent().result, "the evictions")
    assert len(cluster.evicted_by(CHAOSD)) == 4
    assert_old_release_only_removes_the_taint(cluster, chaosd, old, node)


@pytest.mark.parametrize("is_halted", [True, False], ids=["halted", "running"])
def test_a_rollback_between_two_evictions(cluster, old, node, is_halted):
    chaosd, plane = install(cluster, hold="0s"), cluster.plane
    with Proxy(plane.url, plane.ca) as proxy:
        held = proxy.hold("POST", EVICTION, nth=2, answer=True)
        proxied = cluster.folder / "proxied.kubeconfig"
        write_kubeconfig(proxied, proxy.url, token=plane.chaosd_token, ca=plane.ca)
        with chaosd.daemon(proxied):
            assert chaosd.run("attempt", "drain", "--target", f"Node/{node}").code == 0
            until(held.met, "the second eviction")
    assert len(cluster.evicted_by(CHAOSD)) == 2
    if is_halted:  # it takes effect at once, but no daemon is there to end the drain
        chaosd.run("halt", "--reason", "rollback", "--timeout", "1s")
    assert_old_release_only_removes_the_taint(cluster, chaosd, old, node)
