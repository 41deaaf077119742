"""What Events, log lines and messages say of a freeze, and of the loss of several pods."""

from collections import Counter
from datetime import timedelta

import pytest

from chaosd.config.take import Take
from chaosd.evidence.wording.conclusion import conclude
from chaosd.ledger.shown import Bystanders, FrozenPod, Hurt, Method, Served, ServiceCheck, Shown
from chaosd.notify.cascades import RecentCascades
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from chaosd.outputs.metrics.metrics import Metrics
from tests.support.scenes import troubles as on
from tests.support.scenes.freezes import frozen_scene
from tests.support.scenes.scene import Scene, configured, only, policy

API = "shop/Deployment/api"


def on_workload(scene: Scene) -> dict[str, str]:
    """The messages of the workload's Events by reason. Each must be there only once."""
    events = [event for event in scene.events() if event["involvedObject"]["kind"] == "Deployment"]
    assert set(Counter(event["reason"] for event in events).values()) == {1}
    return {event["reason"]: event["message"] for event in events}


@pytest.mark.parametrize(
    ("served", "reason", "cost"),
    [
        (Served.YES, "ChaosSurvived", "90 of 400 test requests failed, over 38 s"),
        (Served.NO, "ChaosNotSurvived", "failed, over 38 s. The limit is 30 s"),
        (Served.NOT_MEASURED, "ChaosUndecided", "can't tell whether it kept serving: "),
    ],
)
def test_a_freeze_is_concluded_once_when_it_has_been_measured(
    served: Served, reason: str, cost: str
) -> None:
    scene, process = frozen_scene()
    scene.run(55)
    assert set(on_workload(scene)) == {"ChaosFrozen", "ChaosThawed", "ChaosRecovered"}
    check = ServiceCheck(served, "web", Method.PATH, 400, 90, 38)
    shown = Shown(checks={on.WEB: check}, freeze=FrozenPod(40, 30, 38, stayed=True))
    process.context.showed(only(scene).id, shown)
    scene.run(60)
    messages = on_workload(scene)
    assert "chaosd policy web froze pod shop/web-" in messages["ChaosFrozen"]
    assert "after 40 s" in messages["ChaosThawed"]
    assert cost in messages[reason]
    details = conclude(only(scene), scene.now()).details
    assert "stayed in its Service for all 40 s" in " ".join(details)
    assert sum(" concluded " in line for line in process.tape.lines) == 1


@pytest.mark.parametrize("is_measured", [True, False])
@pytest.mark.parametrize("seconds", [0, 10, 120], ids=["before", "soon after", "long after"])
@pytest.mark.parametrize("end", ["stop", "die"])
def test_one_of_two_leaders_logs_the_conclusion(end: str, seconds: int, is_measured: bool) -> None:
    """The leader changes after the verdict, around the last measurement or the end of the wait."""
    scene, process = frozen_scene()
    scene.run(55)
    check = ServiceCheck(Served.YES, "web", Method.PATH, 400, 0, 0)
    shown = Shown(checks={on.WEB: check}, freeze=FrozenPod(40, 30, 38, stayed=True))
    if is_measured:
        process.context.showed(only(scene).id, shown)
    scene.run(seconds)
    getattr(process, end)()
    successor = scene.process("next").start()
    scene.run(200)
    assert sum(" concluded " in line for line in (*process.tape.lines, *successor.tape.lines)) == 1


def test_a_series_names_the_pod_until_its_thaw_is_proven() -> None:
    scene, process = frozen_scene()
    metrics = Metrics("test")

    def frozen_until() -> float | None:
        metrics.observed(process.context)
        metrics.record_status(process.tape.last_status)
        labels = {"victim_namespace": "shop", "victim_pod": only(scene).victim.name}
        samples = (sample for family in metrics.collect() for sample in family.samples)
        return next((sample.value for sample in samples if sample.labels == labels), None)

    assert (frozen_until() or 0) >= (only(scene).reserved_at + timedelta(seconds=40)).timestamp()
    scene.run(45)
    assert frozen_until() is None


def test_the_events_of_a_take_count_its_pods() -> None:
    scene = Scene(configured(policy(take=Take(3))), on.web(6, opt_in=True))
    scene.leader().attempt()
    scene.run(120)
    messages = on_workload(scene)
    assert "and 2 more pods" in messages["ChaosKilled"]
    assert "and 2 more pods were killed" in messages["ChaosRecovered"]
    assert messages["ChaosUndecided"].startswith(f"NOT MEASURED  {on.WEB}, eviction of several")
    assert sum("as one of 3 pods" in event["message"] for event in scene.events()) == 2


def test_the_owner_of_a_workload_that_keeps_falling_is_notified() -> None:
    scene = Scene(configured(policy()), on.web(3, opt_in=True))
    process = scene.leader()
    cascades = RecentCascades(process.context.history)
    hurt = Shown(bystanders=Bystanders(4, (Hurt(API, restarts=1, calm=3600),), seconds=40))
    recipients = []
    for _ in range(2):
        intent = process.attempt().intent
        assert intent
        scene.run(60)
        process.context.showed(intent.id, hurt)
        scene.run(5)
        ledger = scene.ledger()
        weaknesses = cascades.weaknesses(ledger, scene.now())
        pending = pending_notifications(
            Situation(scene.now(), ledger, cascades=weaknesses), SentLog()
        )
        recipients.append([notification.workload for notification in pending])
    assert recipients == [[], [API]]
    events = scene.events("ChaosOthersHurt")
    assert ["1 other workload was affected" in event["message"] for event in events] == [True, True]
    assert API not in str(events)
