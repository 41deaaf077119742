"""A running daemon publishes and stores what a witness showed."""

from chaosd.evidence.assessment import assess
from chaosd.evidence.outcome import Outcome
from tests.support.scenes.scene import only
from tests.support.scenes.witnesses import DB, scene_of


def test_a_loss_that_is_found_after_the_recovery_reaches_events_and_history() -> None:
    scene, process, script = scene_of()
    script.reads_back_until = scene.cluster.now()
    process.attempt()
    scene.run(50)
    assert only(scene).closed_at
    script.lose(2)
    script.reads_back_until = None
    scene.run(700)
    reasons = {event["reason"] for event in scene.cluster.all("events", "shop")}
    assert {"ChaosDataLost", "ChaosNotSurvived"} <= reasons
    (kill,) = process.context.history.kills(lambda _: None)
    assert assess(kill).outcome is Outcome.FAILED
    assert kill.shown.witnesses[DB].lost == 2
