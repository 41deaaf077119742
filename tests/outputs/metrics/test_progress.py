"""Metrics of verdicts, missed slots, drains and reloads."""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.config.model import Action, TargetKind
from chaosd.ledger.ledger import Undo
from chaosd.ledger.rules import put_intent
from chaosd.victims.target import Recovery
from tests.outputs.scene import START, Scene, configuration, policy

LOADED_AT = "chaosd_configuration_last_load_success_timestamp_seconds"


def test_an_inconclusive_verdict_has_one_event_and_is_counted_once() -> None:
    scene = Scene()
    scene.observe()
    scene.attempt()
    scene.pods.recovery = Recovery(whole=False, closed=True, detail="it was deleted")
    for _ in range(2):
        scene.time.passes(1)
        scene.observe()
    assert [event.reason for event in scene.conditions.made[-2:]] == [
        "ChaosKilled",
        "ChaosInconclusive",
    ]
    assert scene.value("chaosd_verdicts_total", policy="web", verdict="inconclusive") == 1
    assert scene.value("chaosd_verdicts_total", policy="web", verdict="closed") is None


def test_a_late_slot_is_missed_once_however_many_victims_it_had() -> None:
    scene = Scene(configuration(policy(count=2)))
    scene.observe()
    assert scene.value("chaosd_slots_missed_total", policy="web") == 0
    scene.attempt(late=31)
    scene.attempt()
    assert scene.value("chaosd_slots_missed_total", policy="web") == 1


def test_the_pods_that_a_drain_still_has_to_evict() -> None:
    drain = policy("drain", target=TargetKind.NODE, action=Action.DRAIN)
    scene = Scene(configuration(policy(), drain))
    scene.observe()
    assert scene.value("chaosd_drain_pods_left", policy="drain") == 0
    scene.attempt()
    (intent,) = scene.context.open_intents().values()
    draining = replace(intent, policy="drain", undo=Undo("n1", "uid", intent.id), left=4)
    scene.context.change(lambda ledger: put_intent(ledger, draining))
    scene.reporter.observed(scene.context)
    assert scene.value("chaosd_drain_pods_left", policy="drain") == 4
    assert scene.value("chaosd_drain_pods_left", policy="web") is None


def test_only_a_valid_configuration_moves_the_time_of_the_last_load() -> None:
    scene = Scene()
    valid = scene.context.loaded
    minutes = []
    for loaded in (valid, valid, replace(valid, problems=("no",), fingerprint="b"), valid):
        scene.context.config.loaded = loaded
        scene.reporter.observed(scene.context)
        minutes.append(((scene.value(LOADED_AT) or 0) - START.timestamp()) / 60)
        scene.time.passes(timedelta(minutes=1).total_seconds())
    assert minutes == [0, 0, 0, 3]
