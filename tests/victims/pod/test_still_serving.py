"""No action on pods takes the last one that serves."""

from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.config.model import Action, BudgetMode, Select
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import Result
from chaosd.reasons import Code
from chaosd.sandbox.pods import Timings
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, TO_LOST_JOBS, consent
from tests.support.failing import fail_pod
from tests.support.scenes.cuts import CUT, allow_cuts, is_cut
from tests.support.scenes.freezes import FREEZE, is_frozen
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, codes, configured, only, policy
from tests.support.scenes.witnesses import instances

POLICIES = {
    "evict": policy(),
    "delete": policy(pdb=BudgetMode.BYPASS),
    "crash": policy(action=Action.CRASH),
    "freeze": FREEZE,
    "cut": CUT,
}
ONE_IS_ENOUGH = Select(min_age=timedelta(0), min_replicas=1)
SLOW_HELPER = replace(Timings.instant(), start=(8, 8))


def scene_of(chosen, replicas=2, kind=scenarios.deployment, **options):
    def fill(cluster):
        scenarios.namespace(cluster, HELPERS)
        kind(
            cluster,
            "shop",
            "web",
            replicas,
            opt_in=True,
            annotations=TO_LOST_JOBS | TO_LOST_DATA,
            **options,
        )
        if chosen.action is Action.CUT:
            allow_cuts(cluster, "dns")

    return Scene(configured(chosen, helper=HELPER), fill, SLOW_HELPER)


def begin(scene, seconds):
    scene.leader(without=("plan",)).attempt()
    scene.run(seconds)


def fail_another(scene):
    names = (pod["metadata"]["name"] for pod in scene.cluster.all("pods", "shop"))
    fail_pod(scene.cluster, "shop", next(name for name in names if name != only(scene).victim.name))


def attempt_with(scene, change):
    """Change something between the reservation and the last check."""
    at_check = Hook("GET /apis/apps/", lambda: change(scene), on_request=None)
    at_reservation = Hook(f"PATCH {LEDGER}", lambda: at_check.arm(on_request=1), on_request=None)
    process = scene.leader(through=lambda transport: at_check(at_reservation(transport)))
    at_reservation.arm(on_request=1)
    return process.attempt()


def code_of(action):
    return "[notAllReady]" if action == "cut" else "[lastServingPod]"


@pytest.mark.parametrize("action", POLICIES)
def test_nothing_is_sent_if_the_other_pod_has_just_failed(action):
    scene = scene_of(POLICIES[action])
    assert attempt_with(scene, fail_another).result == "refused"
    assert code_of(action) in only(scene).detail
    assert (lost(scene), helpers(scene)) == ([], [])


@pytest.mark.parametrize("action", ["crash", "freeze", "cut"])
def test_a_pending_helper_is_called_off(action):
    scene = scene_of(POLICIES[action])
    begin(scene, 1)
    assert helpers(scene)
    fail_another(scene)
    scene.run(60)
    victim = scene.cluster.get("pods", "shop", only(scene).victim.name)
    assert victim["status"]["containerStatuses"][0]["restartCount"] == 0
    assert (scene.cluster.freezer.log, scene.cluster.cuts) == ([], {})
    assert code_of(action) in str(only(scene))


@pytest.mark.parametrize("action", ["freeze", "cut"])
@pytest.mark.parametrize("select", [FREEZE.select, ONE_IS_ENOUGH], ids=["default", "minReplicas 1"])
def test_a_lasting_fault_ends_within_two_checks(action, select):
    scene = scene_of(replace(POLICIES[action], select=select))
    begin(scene, 15)
    assert is_frozen(scene) or is_cut(scene)
    fail_another(scene)
    scene.run(4)
    assert (is_frozen(scene), is_cut(scene)) == (False, False)
    scene.run(20)
    assert code_of(action) in only(scene).fault.detail


def test_a_freeze_goes_on_while_another_pod_serves():
    scene = scene_of(FREEZE, replicas=3)
    begin(scene, 15)
    fail_another(scene)
    scene.run(60)
    assert only(scene).freeze.thaw is Thaw.HELD


def test_a_freeze_ends_when_a_stateful_set_would_lose_its_majority():
    scene = scene_of(FREEZE, 3, scenarios.stateful_set)
    begin(scene, 15)
    fail_another(scene)
    scene.run(4)
    assert not is_frozen(scene)
    assert "lose its majority" in only(scene).freeze.detail


@pytest.mark.parametrize("action", POLICIES)
def test_a_policy_may_still_take_a_workloads_only_pod(action):
    scene = scene_of(replace(POLICIES[action], select=ONE_IS_ENOUGH), replicas=1)
    begin(scene, 70)
    intent = only(scene)
    assert intent.result is Result.KILLED
    assert intent.fault is None or intent.fault.thaw is Thaw.HELD


def test_siblings_count_together_also_without_a_role():
    freezes = replace(FREEZE, select=replace(ONE_IS_ENOUGH, names="^db$"), spare_failed=False)
    evicts = policy("second", select=replace(ONE_IS_ENOUGH, names="^second$"))
    scene = Scene(configured(freezes, evicts, helper=HELPER), instances)
    consent(scene.cluster, "StatefulSet/db", TO_LOST_DATA)
    begin(scene, 10)
    (process,) = scene.processes
    assert is_frozen(scene)
    assert "locked" in str(process.attempt(policy="second").reasons)
    fail_pod(scene.cluster, "shop", "second-0")
    scene.run(4)
    assert not is_frozen(scene)
    scene.run(60)
    assert "second, another part of PostgresCluster hippo" in str(process.attempt().reasons)


def test_a_workload_that_is_gone_stops_the_kill():
    scene = scene_of(policy(), pod_opt_in=True)
    attempt_with(scene, lambda _: scene.cluster.remove("deployments.apps", "shop", "web"))
    assert only(scene).detail == "not sent: there is no such workload [gone]"


def never(operator=None, *values):
    rule = {"action": "Restart", "exitCodes": {"operator": operator, "values": [*values]}}
    return {"restartPolicy": "Never", "restartPolicyRules": [rule] if operator else []}


@pytest.mark.parametrize(
    ("action", "container", "is_spared"),
    [
        pytest.param("crash", never(), True, id="never"),
        pytest.param("crash", never("In", 42), True, id="a rule for another code"),
        pytest.param("crash", never("NotIn", 137), True, id="a rule for all other codes"),
        pytest.param("crash", never("In", 137), False, id="a rule for SIGKILL"),
        pytest.param("crash", never("NotIn", 0), False, id="a rule for failures"),
        pytest.param("crash", {"restartPolicy": "OnFailure"}, False, id="on failure"),
        pytest.param("freeze", never("In", 137), True, id="freeze"),
        pytest.param("cut", never(), True, id="cut"),
        pytest.param("evict", never(), False, id="evict"),
    ],
)
def test_a_container_that_would_not_restart_is_spared(action, container, is_spared):
    scene = scene_of(POLICIES[action], container=container)
    assert (Code.NO_CONTROLLER in codes(scene.leader().attempt())) is is_spared
    assert bool(scene.ledger().intents) is not is_spared
