"""Events of kills and recoveries, and how they are counted."""

from collections import Counter

import pytest

from chaosd.evidence.wording.account import tell_intent
from chaosd.kill.log_events import IntentEvent
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Bystanders, Method, Served, ServiceCheck, Shown
from chaosd.sandbox.pods import Timings
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE
from tests.support.scenes.process import Hook, Process
from tests.support.scenes.scene import Scene, configured, policy

TIMINGS = Timings(schedule=(0, 0), start=(2, 2), stop=(0, 0))


def killed() -> tuple[Scene, Process]:
    """A kill whose result nobody has told yet."""
    scene = Scene(configured(policy()), on.web(3, opt_in=True), TIMINGS)
    process = scene.leader(without=("reload", "lead", "plan"))
    assert process.attempt().result == "killed"
    return scene, process


def intent(scene: Scene) -> Intent:
    (result,) = scene.ledger().all_intents()
    return result


def counted(scene: Scene) -> tuple[int, int]:
    """How often the result and the verdict were counted, over all processes."""
    tapes = [process.tape for process in scene.processes]
    return sum(len(t.results) for t in tapes), sum(len(t.verdicts) for t in tapes)


def events(scene: Scene) -> Counter[str]:
    about_pods = [item for item in scene.events() if item["involvedObject"]["kind"] != "ConfigMap"]
    return Counter(item["metadata"]["name"] for item in about_pods)


def test_a_kill_creates_three_events_and_is_counted_once() -> None:
    """On the victim and its workload the result, on the workload the verdict."""
    scene, process = killed()
    scene.run(30)
    process.step("lead")
    about = {
        (item["reason"], item["involvedObject"]["kind"], item["involvedObject"]["name"])
        for item in scene.events()
        if item["reason"] != "ConfigurationLoaded"
    }
    victim = intent(scene).victim.name
    assert about == {
        ("ChaosKilled", "Pod", victim),
        ("ChaosKilled", "Deployment", "web"),
        ("ChaosRecovered", "Deployment", "web"),
    }
    assert counted(scene) == (1, 1)


def test_a_plain_eviction_ends_with_the_event_of_its_account_and_is_not_counted_again() -> None:
    scene = Scene(configured(policy()), on.web(3, opt_in=True), TIMINGS)
    process = scene.leader()
    process.attempt()
    scene.run(30)
    assert scene.events("ChaosRecovered")
    before = events(scene)
    check = ServiceCheck(Served.YES, "web", Method.PATH, 140)
    kill = intent(scene)
    shown = Shown(checks={kill.workload: check}, bystanders=Bystanders())
    process.context.showed(kill.id, shown)
    scene.run(120)
    (event,) = scene.events("ChaosSurvived")
    assert [*(events(scene) - before)] == [event["metadata"]["name"]]
    assert (event["type"], event["involvedObject"]["name"]) == ("Normal", "web")
    account = tell_intent(intent(scene))
    assert event["message"].startswith(f"{account.summary} {account.next_step} (chaosd policy ")
    # This step is the source of both the log line and chaosd_conclusions_total.
    assert not [line for line in process.tape.lines if IntentEvent.CONCLUDED in line]
    assert counted(scene) == (1, 1)


def test_failing_events_do_not_delay_the_count() -> None:
    """Making them is forbidden: what is known is counted without them."""
    scene, process = killed()
    scene.fault(do="status", status=403, verbs=("create",), path="/events$")
    scene.run(30)
    assert counted(scene) == (1, 1)
    assert process.tape.failures
    assert events(scene) == Counter()


@pytest.mark.parametrize("status", [404, 500])
def test_failing_events_are_rarely_retried(status: int) -> None:
    """Their namespace is gone, or the server fails: following what is open must not wait for it."""
    scene, _ = killed()
    scene.fault(do="status", status=status, verbs=("create",), path="/events$")
    scene.asked()
    scene.run(50)
    tried = [
        request
        for request in scene.asked()
        if request.verb == "create" and request.path.endswith("/events")
    ]
    assert 0 < len(tried) < 4


def test_a_kill_is_counted_by_a_leader_that_lost_the_lease_for_a_moment() -> None:
    """Nobody else has led meanwhile, so nobody else counts it."""
    hook = Hook("/deployments/web ", lambda: hold("another"), on_request=None)
    scene = Scene(configured(policy()), on.web(3, opt_in=True), TIMINGS)
    process = scene.leader(through=hook)

    def hold(holder: str) -> None:
        with scene.cluster.edit("leases.coordination.k8s.io", NAMESPACE, "chaosd") as lease:
            lease["spec"]["holderIdentity"] = holder
        process.step("lead", "lead")

    process.attempt()
    hook.arm(on_request=1)
    process.step("observe")
    assert not process.context.leading
    hold("")
    scene.run(30)
    assert counted(scene) == (1, 1)


def test_a_kill_is_counted_by_the_leader_of_that_time() -> None:
    """It froze right after the kill. Who leads next makes the Events, and counts the recovery."""
    scene, process = killed()
    process.awake = False
    scene.process("b")
    scene.run(60)
    assert counted(scene) == (0, 1)
    process.awake = True
    scene.run(10)
    assert counted(scene) == (1, 1)


def test_losing_the_ledger_while_reporting_stops_nothing() -> None:
    """The observer says why it can't go on, and does when the ledger is back."""
    scene = Scene(configured(policy()), on.web(3, opt_in=True), TIMINGS)
    process = scene.leader(through=Hook("/events", lambda: remove(scene), on_request=2))
    process.attempt()
    kept = scene.cluster.get("configmaps", NAMESPACE, "chaosd-ledger")
    assert kept
    process.step("observe")
    process.step("observe")
    assert process.context.observer.ledger_error == "the ledger is gone"
    scene.cluster.add("configmaps", kept)
    scene.run(30)
    assert counted(scene) == (1, 1)


def remove(scene: Scene) -> None:
    scene.cluster.remove("configmaps", NAMESPACE, "chaosd-ledger")
