"""The counts of candidates include what the last attempts found."""

from dataclasses import replace
from datetime import timedelta

from chaosd.config.model import Action, NodeRules, TargetKind
from chaosd.daemon.missing_consent import read_outlook
from chaosd.outputs.status import current_status
from chaosd.schedule.times import MeanTime
from tests.support.consent import TO_OUTAGE, consent
from tests.support.scenes.partial_drains import deploys, on_n1
from tests.support.scenes.scene import Scene, configured, policy

DRAIN = policy(target=TargetKind.NODE, action=Action.DRAIN, hold=timedelta(0), dry_run=True)


def counts(process):
    return current_status(process.context).policies[0].candidates


def refused_drain(chosen=DRAIN, **slot):
    scene = Scene(configured(chosen), on_n1(deploys("tool", 1)))
    process = scene.leader()
    process.step("plan")
    assert process.attempt(**slot).intent is None
    assert (counts(process).get("eligible"), counts(process)["outageNotAllowed"]) == (None, 1)
    return scene, process


def test_a_node_that_cannot_be_drained_is_no_candidate_until_it_can():
    scene, process = refused_drain()
    consent(scene.cluster, "Deployment/tool", TO_OUTAGE)
    scene.clock.advance(1)
    assert process.attempt().intent
    assert counts(process)["eligible"] == 1


def test_a_later_survey_does_not_hide_the_refusal():
    weekly = replace(DRAIN, schedule=MeanTime(timedelta(days=7), timedelta(0)))
    scene, process = refused_drain(weekly, workload="Node/n1")
    began = scene.now()
    scene.run(scene.configuration.survey_every.total_seconds() + 30)
    assert process.context.work.surveys["web"].at > began
    assert "eligible" not in counts(process)


def test_a_change_of_the_policy_may_be_the_fix():
    scene, process = refused_drain()
    scene.file.write(configured(replace(DRAIN, node=NodeRules(allow_outage=True))), "second")
    process.step("reload")
    assert counts(process)["eligible"] == 1


def test_no_kill_is_expected_of_a_policy_without_a_candidate():
    scene, process = refused_drain(replace(DRAIN, dry_run=False))
    outlook, _ = read_outlook(scene.configuration, process.connection, scene.now())
    assert outlook.says[0] == "Expect no kills."
