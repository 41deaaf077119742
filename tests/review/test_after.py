"""``after``: a workload meets a harsher failure only once it has survived a gentler one."""

import dataclasses
from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.daemon.explain import explain
from chaosd.daemon.surveyor import Surveyor
from chaosd.k8s.owner_keys import ACTIONS
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.rules import note_forgiven, withdraw_failures
from chaosd.reasons import Code
from tests.support import scenarios
from tests.support.intents import WEB
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Hook
from tests.support.scenes.results import change_setup, show
from tests.support.scenes.scene import Scene, codes, configured, policy
from tests.support.tables import named_rows

CRASH = policy("crash", action=Action.CRASH, after=("evict",), deadline=timedelta(minutes=2))
BY_SURVEY = dataclasses.replace(CRASH, draw="evidence")
FREEZE = policy(
    "freeze", action=Action.FREEZE, after=("evict", "crash"), hold=timedelta(seconds=10)
)


def shop(cluster):
    scenarios.namespace(cluster, HELPERS)
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
    scenarios.service(cluster, "shop", "web")
    scenarios.settle(cluster)


def started(crash=CRASH, **options):
    scene = Scene(configured(policy(spare_failed=False), crash, FREEZE, helper=HELPER), shop)
    return scene, scene.leader(without=("plan",), **options)


def kill(scene, process, name, outcome, **fields):
    assert process.attempt(policy=name).intent
    scene.run(90)
    show(scene, WEB, outcome, **fields)


def why_it_waits(scene, process, name="crash"):
    """What a draw, an attempt by name and ``explain`` agree on. None if the kill begins."""
    configuration = scene.configuration
    against = {each.name: () for each in configuration.policies}
    explained = explain(WEB, process.connection, configuration, scene.ledger(), against, {})
    (workload,) = next(each for each in explained.policies if each.policy == name).workloads
    drawn = process.attempt(policy=name)
    if drawn.intent:
        assert workload.eligible
        return None
    assert "notEarned 1" in drawn.reasons[0].detail
    (reason,) = workload.reasons
    assert reason in process.attempt(policy=name, workload=WEB).reasons
    return reason.detail


@named_rows(
    ("evictions", "why"),
    {
        "none": ((), "had no conclusive evictions in 90 days"),
        "survived": (("survived",), None),
        "failed": (("failed",), "did not survive its last eviction"),
        "failed later": (("survived", "failed"), "did not survive its last eviction"),
        "survived later": (("failed", "survived"), "it fails sometimes"),
        "not measured": (("survived", "unmeasured"), "was not measured"),
        "recovered": (("recovered",), "can list crash in the workload's chaosd.io/actions"),
    },
)
def test_only_a_survived_last_eviction_earns_a_crash(evictions, why):
    scene, process = started()
    for outcome in evictions:
        kill(scene, process, "web", outcome)
    waits = why_it_waits(scene, process)
    assert waits is None if why is None else why in waits


@pytest.mark.slow
def test_a_pass_from_before_chaosd_knew_proxies_earns_no_crash_behind_one():
    scene, process = started()
    with scene.cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["spec"]["template"]["spec"]["containers"].append({"name": "tls", "image": "tls"})
    scene.run(3600)
    kill(scene, process, "web", "connected")
    assert "only that it recovers; its owner can name a page" in why_it_waits(scene, process)


@pytest.mark.parametrize("before", ["survived", "failed"])
def test_an_inconclusive_eviction_counts_neither_way(before):
    scene, process = started()
    kill(scene, process, "web", before)
    kill(scene, process, "web", "survived", verdict=Verdict.INCONCLUSIVE)
    assert (why_it_waits(scene, process) is None) == (before == "survived")


def test_a_forgiven_eviction_lets_no_older_pass_count():
    scene, process = started()
    kill(scene, process, "web", "survived")
    kill(scene, process, "web", "survived", verdict=Verdict.FORGIVEN)
    assert "did not survive" in why_it_waits(scene, process)


def test_a_list_that_goes_after_the_survey_no_longer_asks_for_a_crash():
    def annotate(annotations):
        with scene.cluster.edit("deployments.apps", "shop", "web") as item:
            item["metadata"]["annotations"] = annotations
        scene.settle()

    hook = Hook("GET /api/v1/namespaces/shop ", lambda: annotate({}), on_request=None)
    scene, process = started(BY_SURVEY, through=hook)
    annotate({ACTIONS: "evict, crash"})
    kill(scene, process, "web", "recovered")
    hook.arm(on_request=1)
    assert Code.NOT_EARNED in codes(process.attempt(policy="crash"))


def test_a_pass_with_a_caveat_earns_nothing():
    scene, process = started()
    kill(scene, process, "web", "survived", probes={"errors": "3% fail"})
    assert "caveat" in why_it_waits(scene, process)


@pytest.mark.parametrize("resource", ["deployments.apps", "namespaces"])
def test_a_recovery_is_enough_only_if_the_workload_itself_asks(resource):
    scene, process = started()
    kill(scene, process, "web", "recovered")
    place = ("shop", "web") if resource == "deployments.apps" else ("", "shop")
    with scene.cluster.edit(resource, *place) as item:
        item["metadata"].setdefault("annotations", {})[ACTIONS] = "evict, crash"
    scene.run(5)
    assert (why_it_waits(scene, process) is None) == (resource == "deployments.apps")


def test_a_new_setup_has_to_survive_again():
    scene, process = started()
    kill(scene, process, "web", "survived")
    change_setup(scene, "web")
    assert "setup has changed" in why_it_waits(scene, process)


def test_a_setup_that_changes_after_the_survey_has_to_survive_again():
    def change():
        with scene.cluster.edit("deployments.apps", "shop", "web") as item:
            item["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 41
        scene.settle()

    hook = Hook("GET /api/v1/namespaces/shop ", change, on_request=None)
    scene, process = started(BY_SURVEY, through=hook)
    kill(scene, process, "web", "survived")
    hook.arm(on_request=1)
    assert Code.NOT_EARNED in codes(process.attempt(policy="crash"))


def test_a_failed_eviction_also_stops_the_step_after_the_next():
    scene, process = started()
    kill(scene, process, "web", "survived")
    assert "no conclusive crashes" in why_it_waits(scene, process, "freeze")
    kill(scene, process, "crash", "survived")
    kill(scene, process, "web", "failed")
    assert "last eviction" in why_it_waits(scene, process, "freeze")


@pytest.mark.parametrize(("days", "is_earned"), [(89, True), (91, False)])
def test_the_history_earns_it_for_90_days(days, is_earned):
    scene, process = started()
    kill(scene, process, "web", "survived")
    process.context.history.record(scene.ledger().outcomes.values(), scene.now(), print)
    process.stop()
    scene.rewrite(lambda ledger: replace(ledger, outcomes={}))
    scene.clock.advance(timedelta(days=days))
    process = scene.process("b", without=("plan",)).start()
    assert (why_it_waits(scene, process) is None) == is_earned


def test_nothing_is_earned_while_the_history_cannot_be_read():
    scene, process = started()
    kill(scene, process, "web", "survived")
    process.stop()
    process = scene.process("b", without=("plan",)).start()
    scene.fault(do="status", status=500, path="chaosd-history", count=99)
    assert codes(process.attempt(policy="crash")) == {Code.UNREADABLE}


def test_the_log_of_the_start_counts_only_workloads_that_have_earned_it():
    scene, process = started()
    kill(scene, process, "web", "survived")
    Surveyor(process.connection, process.context).step()
    *_, crash, freeze = (line for line in process.tape.lines if "Candidates now" in line)
    assert "1 of 1 workload." in crash
    assert "0 of 1 workload; 1 hasn't survived a prerequisite failure [notEarned]." in freeze


def test_the_log_of_the_start_needs_no_permission_for_the_history():
    scene, process = started()
    scene.fault(do="status", status=403, path="chaosd-history", count=99)
    Surveyor(process.connection, process.context).step()
    *_, freeze = (line for line in process.tape.lines if "Candidates now" in line)
    assert "0 of 1 workload; 1 can't be read [unreadable]." in freeze


@pytest.mark.parametrize("forgive", [withdraw_failures, note_forgiven], ids=["today", "older"])
def test_only_a_withdrawal_lets_a_new_pass_count(forgive):
    scene, process = started()
    kill(scene, process, "web", "failed")
    kill(scene, process, "web", "survived")
    scene.store().change(lambda ledger: forgive(ledger, WEB, scene.now()))
    assert why_it_waits(scene, process)
    scene.run(10)
    kill(scene, process, "web", "survived")
    assert (why_it_waits(scene, process) is None) == (forgive is withdraw_failures)
