"""No node is drained for a reboot that has just proved impossible."""

from dataclasses import replace
from datetime import timedelta

from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.ledger import KEEP
from chaosd.ledger.rules import note_forgiven, prune
from chaosd.outputs.status import current_status
from chaosd.reasons import Code
from chaosd.victims.target import Scope
from tests.support.scenes.drains import reboots, taints
from tests.support.scenes.helper_side import HELPER, helpers, lose_the_image
from tests.support.scenes.reboots import begun
from tests.support.scenes.scene import codes, only

REBOOTS = reboots(cooldown=timedelta(0))


def fail_reboot(*, has_event=True):
    scene, process = begun(REBOOTS)
    lose_the_image(scene)
    process.attempt(policy="nodes")
    scene.run(15)
    [helper] = helpers(scene)
    event = {
        "metadata": {"namespace": HELPER.namespace, "name": "pull"},
        "involvedObject": {"kind": "Pod", "name": helper},
        "reason": "Failed",
        "message": "Failed to pull image: 401",
    }
    if has_event:
        scene.cluster.add("events", event)
    scene.run(200)
    assert only(scene).closed_at
    return scene, process


def test_no_node_is_drained_until_the_helper_changes():
    scene, process = fail_reboot()
    assert "Next: correct helper.image" in str(tell_intent(only(scene)))
    ended = process.attempt(policy="nodes")
    assert Code.NO_HELPER in codes(ended)
    assert "Failed to pull image: 401" in str(ended.reasons)
    assert not taints(scene)
    scene.file.write(replace(REBOOTS, helper=replace(HELPER, image="example/new:1")), "second")
    process.step("reload")
    process.attempt(policy="nodes")
    assert taints(scene)


def test_the_status_counts_no_node_after_the_failure():
    _, process = fail_reboot()
    (policy,) = current_status(process.context).policies
    assert Code.NO_HELPER in {reason.code for reason in policy.against}
    assert (policy.candidates.get("eligible"), policy.candidates["noHelper"]) == (None, 1)


def test_a_helper_that_could_not_start_is_remembered_until_it_is_forgiven():
    scene, _ = fail_reboot()
    now = only(scene).closed_at
    scope = Scope(REBOOTS, REBOOTS.policies[0], now)
    later = prune(scene.ledger(), now + 7 * KEEP, KEEP)
    assert scope.with_ledger(later).failed_reboot
    assert not scope.with_ledger(note_forgiven(later, "Node/n1", now)).failed_reboot


def test_an_unknown_cause_stops_reboots_only_if_it_repeats_and_only_for_a_day():
    scene, process = fail_reboot(has_event=False)
    process.attempt(policy="nodes")
    assert taints(scene)
    scene.run(300)
    assert Code.NO_HELPER in codes(process.attempt(policy="nodes"))
    later = prune(scene.ledger(), scene.now() + 2 * KEEP, KEEP)
    assert not Scope(REBOOTS, REBOOTS.policies[0], scene.now()).with_ledger(later).failed_reboot
