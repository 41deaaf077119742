"""Complete reboots without a drain, with real connections."""

import pytest

from chaosd.evidence.wording.account import tell_intent
from tests.measure.dead_node.cluster import add, kill_node, outcomes
from tests.support.marks import linux_only

pytestmark = [pytest.mark.realtime, linux_only]
FOR_GOOD = {"fails": "for-good"}
WHILE_DOWN = {"fails": "while-down"}


@pytest.mark.parametrize("away", [8, 20], ids=["never NotReady", "NotReady"])
def test_only_what_outlasts_the_notice_is_blamed(tmp_path, away):
    def fill(cluster):
        add(cluster, "spread", (0, 1, 2))
        add(cluster, "bare", (0, 1), notes={}, labels=FOR_GOOD)
        add(cluster, "both", (0, 0))
        add(cluster, "stuck", (0, 1), labels=FOR_GOOD)

    intent = kill_node(tmp_path, fill, away=away)

    expected = {"spread": "survived", "bare": "recovered", "both": "failed", "stuck": "failed"}
    assert outcomes(intent) == expected
    spread = intent.shown.checks["shop/Deployment/spread"]
    assert (spread.failed, spread.dead.pods, spread.dead.others) == (0, 1, 2)
    assert 0 < spread.dead.failed < spread.dead.tries
    assert "a timeout" in tell_intent(intent, "shop/Deployment/stuck").next_step
    assert "topologySpreadConstraint" in tell_intent(intent, "shop/Deployment/both").next_step


def test_a_quick_reboot_fails_a_workload_whose_endpoints_hardly_show_it(tmp_path):
    def fill(cluster):
        add(cluster, "both", (0, 0), opt_in=False)
        add(cluster, "spread", (0, 1), opt_in=False)

    intent = kill_node(tmp_path, fill, away=8)

    assert outcomes(intent) == {"both": "failed", "spread": "recovered"}
    assert intent.shown.moments["shop/Deployment/both"].over_limit is not None


def test_endpoints_pass_no_workload_whose_other_pod_stopped_serving_meanwhile(tmp_path):
    def fill(cluster):
        add(cluster, "follower", (0, 1), opt_in=False, labels={"fails": "its-probe"})

    intent = kill_node(tmp_path, fill, away=8)

    assert outcomes(intent) == {"follower": "unmeasured"}
    account = tell_intent(intent, "shop/Deployment/follower")
    assert "none of its pods on other nodes served" in account.cost
    assert "opt in" in account.next_step


def test_a_caller_is_named_only_if_it_still_fails_when_the_others_are_back(tmp_path):
    def fill(cluster):
        add(cluster, "backend", (0, 0))
        add(cluster, "hung", (1,), labels=FOR_GOOD)
        add(cluster, "patient", (1,), labels=WHILE_DOWN)
        add(cluster, "pathless", (1,), labels=FOR_GOOD, notes={})
        add(cluster, "private", (1,), labels=FOR_GOOD, opt_in=False)

    intent = kill_node(tmp_path, fill)

    callers = intent.shown.hung_callers
    assert [caller.workload for caller in callers.hung] == ["shop/Deployment/hung"]
    assert (callers.judged, callers.unjudged) == (2, 0)
    assert outcomes(intent) == {"backend": "failed"}


def test_nobody_is_blamed_for_the_time_without_cluster_dns(tmp_path):
    def fill(cluster):
        dns = {"k8s-app": "kube-dns"}
        add(cluster, "coredns", (0, 0), namespace="kube-system", labels=dns, opt_in=False, notes={})
        add(cluster, "resolver", (0, 1), labels=WHILE_DOWN)
        add(cluster, "stuck", (0, 1), labels=FOR_GOOD)

    intent = kill_node(tmp_path, fill, away=30)

    assert outcomes(intent) == {"coredns": "failed", "resolver": "inconclusive", "stuck": "failed"}
    account = tell_intent(intent)
    assert account.cost.startswith("Cluster DNS (kube-system/Deployment/coredns) lost all its pods")
    assert account.next_step.endswith("chaosd report kube-system/Deployment/coredns")
