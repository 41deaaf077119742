"""A pod that stops or starts too slowly for the deadline: the result says so, with the figures."""

import re
from datetime import timedelta

import pytest

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.sandbox.pods import STOP, Timings
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.scene import Scene, configured, only, policy

DB = "shop/StatefulSet/db"
DEADLINE = timedelta(seconds=100)
EVICTS = policy(deadline=DEADLINE)


def scene_of(kills=EVICTS, *, stop=1, start=1, grace=900):
    def fill(cluster):
        cordon(cluster)
        scenarios.node(cluster, "n1", zone="a", opt_in=True)
        scenarios.stateful_set(cluster, "shop", "db", 1, opt_in=True)
        with cluster.edit("statefulsets.apps", "shop", "db") as item:
            item["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = grace
            item["spec"]["template"]["metadata"]["annotations"] = {STOP: str(stop)}
        for pod in cluster.all("pods", "shop"):
            cluster.remove("pods", "shop", pod["metadata"]["name"])
        scenarios.settle(cluster)
        for name in ("n2", "n3"):
            scenarios.node(cluster, name, zone="a")
        cordon(cluster, "n1")
        with cluster.edit("statefulsets.apps", "shop", "db") as item:
            item["spec"]["replicas"] = 3
        scenarios.settle(cluster)
        cordon(cluster, "n1", on=False)

    timings = Timings(schedule=(0, 0), start=(start, start), stop=(1, 1))
    scene = Scene(configured(kills), fill, timings)
    return scene, scene.leader(without=("plan",), dozes=True)


def test_after_a_slow_stop_the_step_is_a_longer_deadline():
    scene, process = scene_of(stop=200)
    assert process.attempt().result == "killed"
    scene.run(110)
    account = tell_intent(only(scene))
    assert assess_intent(only(scene)).outcome is Outcome.INCONCLUSIVE
    assert "still stopping at the deadline of 100 s. Its grace period is 900 s" in account.cost
    assert account.next_step.startswith("Next: give the policy a longer deadline")


def test_that_step_works():
    scene, process = scene_of(policy(deadline=3 * DEADLINE), stop=200)
    process.attempt()
    scene.run(210)
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_slow_stop_hides_no_failed_requests():
    scene, process = scene_of(stop=200)
    process.attempt()
    scene.run(110)
    check = ServiceCheck(Served.NO, "db", Method.PATH, 600, 90, 25.0)
    process.context.showed(only(scene).id, Shown(checks={DB: check}))
    assert assess_intent(only(scene)).outcome is Outcome.FAILED


def test_a_pod_that_is_stuck_beyond_its_grace_period_has_not_recovered():
    scene, process = scene_of(grace=30)
    for pod in scene.cluster.all("pods", "shop"):
        with scene.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
            item["metadata"]["finalizers"] = ["example.com/keep"]
    process.attempt()
    scene.run(110)
    assert only(scene).verdict is Verdict.NOT_RECOVERED


@pytest.mark.parametrize("is_away", [False, True], ids=["watched", "chaosd is away as it heals"])
def test_a_late_recovery_states_its_time_and_the_deadline(is_away):
    scene, process = scene_of(start=150)
    process.attempt()
    scene.run(110)
    if is_away:
        process.die()
        scene.run(300)
        scene.process("b", without=("plan",))
    scene.run(70)
    assert re.search(
        r"it took up to 15[0-3] s, and the deadline was 100 s", tell_intent(only(scene)).cost
    )
