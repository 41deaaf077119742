"""A crash in the control plane, from its attempt to what it showed."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, NodeRules, Select, TargetKind
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import CODES
from chaosd.evidence.wording.conclusion import conclude
from chaosd.kill.executor import settle_without_leader
from chaosd.kill.halt import Halting
from chaosd.ledger.ledger import Result, StepAction, StepState, Verdict
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from chaosd.outputs.pages.story import story_of_intent
from chaosd.reasons import Code
from chaosd.sandbox import elections
from chaosd.victims.pod.eviction import send_step
from tests.measure.aftermath import SELDOM, measuring
from tests.outputs.rendering import page
from tests.support import scenarios
from tests.support.daemon import Died
from tests.support.scenes import troubles as on
from tests.support.scenes.control_plane import API_SERVER, SYSTEM, crashes, label, plane, restarts
from tests.support.scenes.helper_side import MAKES_HELPER, helpers, lost
from tests.support.scenes.process import Hook, Process, die
from tests.support.scenes.scene import Scene, changed, codes, only, policy

SCHEDULER = "kube-scheduler-cp-0"
MANAGER = "kube-controller-manager"
EVICTS = policy("pods", schedule=SELDOM)
DRAINS = policy(
    "nodes",
    target=TargetKind.NODE,
    action=Action.DRAIN,
    schedule=SELDOM,
    node=NodeRules(last_of_zone=True, allow_outage=True),
)


def helpers_created(scene: Scene) -> int:
    requests = scene.sandbox.api.journal.requests
    return sum(item.verb == "create" and item.path in MAKES_HELPER for item in requests)


def led_by_first(scene: Scene) -> Scene:
    elections.make_leader(scene.cluster, scene.cluster.get("pods", SYSTEM, SCHEDULER) or {})
    return scene


def messages(scene: Scene) -> set[str]:
    """What people are told once nothing more can be measured."""
    later = scene.now() + timedelta(minutes=10)
    situation = Situation(later, scene.store().read().ledger, kills=True)
    return {f"{item.title}. {item.text}" for item in pending_notifications(situation, SentLog())}


def page_words(scene: Scene) -> str:
    return page(story_of_intent(only(scene), scene.now())).words


def test_an_api_server_is_crashed_and_the_client_that_needs_it_is_named() -> None:
    scene = plane()
    measuring(scene).attempt()
    scene.run(10)
    assert only(scene).result is Result.KILLED
    assert only(scene).verdict is None
    scene.run(60)

    intent = only(scene)
    assert intent.workload == "ControlPlane/kube-apiserver"
    assert intent.verdict is Verdict.RECOVERED
    assert 20 < (intent.recovery_seconds or 0) < 30
    assert restarts(scene) == {API_SERVER: 1}
    assert (helpers(scene), lost(scene)) == ([], [])
    assert intent.shown.bystanders is not None
    assert [hurt.workload for hurt in intent.shown.bystanders.hurt] == ["shop/Deployment/fragile"]
    assert {(event["involvedObject"]["name"], event["reason"]) for event in scene.events()} == {
        (API_SERVER, reason)
        for reason in ("ChaosCrashed", "ChaosRecovered", "ChaosOthersHurt", "ChaosNoFailureSeen")
    }
    (message,) = messages(scene)
    assert message.startswith(f"RECOVERED  {intent.workload}, crash of {API_SERVER}.")
    assert f"It was Ready again in {intent.recovery_seconds:.0f} s." in message
    assert f"crashed pod {SYSTEM}/{API_SERVER} at" in message
    assert f"/kills/{intent.id}" in message
    words = page_words(scene)
    assert words.startswith(f"RECOVERED {intent.workload}, crash of ")
    assert "fragile was affected" in words
    assert "survived" not in words.lower()  # nobody measured its callers


def test_the_leading_controller_manager_is_crashed_and_its_successor_is_named() -> None:
    scene = plane(crashes(MANAGER))
    cluster = scene.cluster
    victim = f"{MANAGER}-cp-0"
    standby = f"{MANAGER}-cp-1"
    elections.make_leader(cluster, cluster.get("pods", SYSTEM, victim) or {})
    measuring(scene).attempt()
    scene.run(12)
    assert "still holds the Lease" in only(scene).seen
    elections.make_leader(cluster, cluster.get("pods", SYSTEM, standby) or {})
    scene.run(50)

    intent = only(scene)
    assert (intent.workload, intent.verdict) == (f"ControlPlane/{MANAGER}", Verdict.RECOVERED)
    assert restarts(scene) == {victim: 1}
    assert intent.shown.failover is not None
    assert intent.shown.failover.successor == standby
    (message,) = messages(scene)
    assert f"crashed pod {SYSTEM}/{victim} (the leader)" in message
    assert "It had no leader for 9.6 s (the limit is 35 s)" in message
    words = page_words(scene)
    assert words.startswith(f"SURVIVED {intent.workload}, crash of the leader")
    assert standby in words


def test_a_halt_in_the_file_during_the_last_check_creates_no_helper() -> None:
    scene = plane()

    def halt_once_reserved() -> None:
        if scene.store().read().ledger.intents:
            scene.file.write(changed(scene.configuration, halted=True), "second")
        else:
            hook.arm(on_request=1)

    hook = Hook("/namespaces/kube-node-lease/", halt_once_reserved)
    process = scene.leader(through=hook)

    assert process.attempt().result == "refused"
    assert f"[{Code.HALTED}]" in only(scene).detail
    scene.run(15)
    assert (helpers_created(scene), restarts(scene)) == (0, {})


@pytest.mark.parametrize("has_leader", [True, False])
def test_a_halt_is_acknowledged_only_when_the_helper_can_do_no_more(has_leader: bool) -> None:
    scene = plane()
    process = scene.leader()
    process.attempt()
    if not has_leader:
        process.die()
    halting = Halting(scene.store(), scene.clock, Process(scene, "ann").context.targets, on.STOP)
    assert halting.step() == (f"{only(scene).id} ({SYSTEM}/{API_SERVER})",)
    while halting.step():
        assert scene.seconds() < 120
        scene.run(1)

    assert (only(scene).result, helpers(scene)) == (Result.REFUSED, [])
    successor = process if has_leader else measuring(scene, "b")
    scene.run(40)
    assert Code.HALTED in codes(successor.attempt())
    assert (restarts(scene), helpers_created(scene)) == ({}, 1)


@pytest.mark.parametrize(
    ("seconds", "leads_again", "outcome"),
    [(16, False, Outcome.SURVIVED), (16, True, Outcome.RECOVERED), (50, False, Outcome.FAILED)],
)
def test_the_leading_scheduler_is_crashed_and_judged_by_its_failover(
    seconds: int, leads_again: bool, outcome: Outcome
) -> None:
    scene = led_by_first(plane(crashes("kube-scheduler", spare_failed=True)))
    with scene.cluster.edit("pods", SYSTEM, SCHEDULER) as pod:
        pod["metadata"]["annotations"][elections.FAILOVER] = "600"  # The test picks the successor.
    process = measuring(scene)
    process.attempt()
    scene.run(15)
    assert "still holds the Lease" in only(scene).seen
    scene.run(seconds - 15)
    pods = {pod["metadata"]["name"]: pod for pod in scene.cluster.all("pods", SYSTEM)}
    other = max(name for name in pods if name.startswith("kube-scheduler"))
    elections.make_leader(scene.cluster, pods[SCHEDULER if leads_again else other])
    scene.run(45)

    intent = only(scene)
    assert restarts(scene) == {SCHEDULER: 1}
    assert "(the leader)" in scene.events("ChaosCrashed")[0]["message"]
    assert intent.shown.failover is not None
    assert intent.shown.failover.seconds == pytest.approx(seconds, abs=2)
    assert CODES[conclude(intent, scene.now()).result].concluded == outcome
    led_by_first(scene)
    is_spared = "notSurvived" in str(process.attempt().reasons)
    assert is_spared is (outcome is Outcome.FAILED)


@pytest.mark.parametrize("answer_is_lost", [False, True])
def test_a_kill_that_cuts_chaosd_off_is_settled_afterwards_and_not_repeated(
    answer_is_lost: bool,
) -> None:
    scene = plane()
    process = measuring(scene)
    if answer_is_lost:
        scene.fault(do="lost", when="after", verbs=("create",), path="/pods$", count=1)
    assert process.attempt().result == "unknown"
    scene.fault(do="reset")
    scene.run(40)
    assert not process.context.leading
    assert only(scene).unsettled

    scene.sandbox.api.faults.clear()
    scene.run(60)

    intent = only(scene)
    assert (intent.result, intent.verdict) == (Result.KILLED, Verdict.RECOVERED)
    assert (restarts(scene), helpers_created(scene)) == ({API_SERVER: 1}, 1)
    assert intent.shown.bystanders is not None
    assert len(intent.shown.bystanders.hurt) == 1


def test_the_next_leader_settles_the_kill_of_a_daemon_that_died() -> None:
    scene = plane()
    first = measuring(scene)
    slot = scene.now()
    first.attempt(slot)
    first.die()
    second = measuring(scene, "b")
    scene.run(25)

    assert Code.ALREADY_ATTEMPTED in codes(second.attempt(slot))
    scene.run(50)
    intent = only(scene)
    assert (intent.result, intent.verdict) == (Result.KILLED, Verdict.RECOVERED)
    assert (restarts(scene), helpers_created(scene)) == ({API_SERVER: 1}, 1)
    assert intent.shown.bystanders is not None
    assert "chaosd restarted" in (intent.shown.bystanders.why or "")


def test_a_daemon_that_dies_before_the_request_has_killed_nothing() -> None:
    scene = plane()
    first = scene.leader(through=Hook(MAKES_HELPER, die))
    with pytest.raises(Died):
        first.attempt()
    first.die()
    scene.run(35)

    target = first.context.targets[TargetKind.CONTROL_PLANE]
    assert settle_without_leader(scene.store(), scene.clock, target, only(scene)) is None
    assert (only(scene).result, restarts(scene)) == (Result.FAILED, {})


def test_a_helper_that_starts_late_does_not_act_on_an_old_check() -> None:
    scene = plane()
    scene.leader().attempt()
    with scene.cluster.edit("pods", "chaosd-helper", helpers(scene)[0]) as pod:
        pod["metadata"]["annotations"] = {"sandbox.chaosd.io/start-seconds": "12"}
    scene.run(20)
    assert (only(scene).result, restarts(scene)) == (Result.REFUSED, {})


@pytest.mark.parametrize(
    ("change", "code"),
    [
        ("other fails", Code.NOT_ALL_READY),
        ("opts out", Code.NOT_OPTED_IN),
        ("leader changes", Code.MEMBER_NOT_SELECTED),
        ("restarts", Code.CHANGED),
    ],
)
def test_everything_is_checked_again_right_before_the_kill(change: str, code: Code) -> None:
    scene = plane(crashes("kube-scheduler" if change == "leader changes" else "kube-apiserver"))
    cluster = led_by_first(scene).cluster

    def interfere() -> None:
        if change == "other fails":
            scenarios.set_pod_ready(cluster, SYSTEM, "kube-apiserver-cp-1", False)
        elif change == "opts out":
            label(cluster, "nodes", "", "cp-0", None)
        elif change == "leader changes":
            elections.make_leader(cluster, cluster.get("pods", SYSTEM, "kube-scheduler-cp-1") or {})
        else:
            with cluster.edit("pods", SYSTEM, API_SERVER) as pod:
                pod["status"]["containerStatuses"][0]["containerID"] = "containerd://" + "1" * 64

    hook = Hook(
        "PATCH /api/v1/namespaces/chaosd/configmaps/chaosd-ledger", interfere, on_request=None
    )
    process = scene.leader(through=hook)
    hook.arm(on_request=1)

    assert process.attempt().result == "refused"
    assert f"[{code}]" in only(scene).detail
    assert helpers_created(scene) == 0


@pytest.mark.parametrize("other", ["pods", "nodes"])
@pytest.mark.parametrize("is_first", [True, False])
def test_a_control_plane_kill_runs_alone(other: str, is_first: bool) -> None:
    scene = plane(crashes(), EVICTS, DRAINS, more=lambda c: label(c, "nodes", "", "node-0", "true"))
    first, second = ("web", other) if is_first else (other, "web")
    process = scene.leader()
    assert process.attempt(policy=first).result != "skipped"
    scene.run(8 if is_first else 0)

    ended = process.attempt(policy=second)

    assert codes(ended) == {Code.LOCKED}
    assert "runs alone" in ended.reasons[0].detail


def test_a_component_that_does_not_recover_blocks_everything_until_it_is_back() -> None:
    scene = plane(crashes(), EVICTS)
    process = scene.leader()
    process.attempt()
    scene.run(5)
    scenarios.set_pod_ready(scene.cluster, SYSTEM, API_SERVER, False)
    scene.run(65)

    assert only(scene).verdict is Verdict.NOT_RECOVERED
    assert "the one on node cp-0 is not back" in only(scene).cause
    assert codes(process.attempt(policy="pods")) == {Code.UNRECOVERED}
    (message,) = messages(scene)
    assert "kills nothing more in this cluster" in message
    for text in (message, page_words(scene)):
        assert "the one on node cp-0 is not back" in text
        assert "chaosd forgive ControlPlane/kube-apiserver" in text
    scenarios.set_pod_ready(scene.cluster, SYSTEM, API_SERVER, True)
    scene.run(10)
    assert process.attempt(policy="pods").result == "killed"


def test_the_old_status_of_a_kubelet_that_is_cut_off_is_no_recovery() -> None:
    scene = plane()
    process = scene.leader()
    process.attempt()
    target = process.context.targets[TargetKind.CONTROL_PLANE]
    assert not target.recovered(only(scene), scene.now()).whole
    scene.cluster.remove("nodes", "", "cp-0")
    assert target.recovered(only(scene), scene.now()).closed


def test_a_dry_run_touches_nothing_and_has_its_own_cooldown() -> None:
    scene = plane(crashes(dry_run=True, cooldown=timedelta(hours=1)))
    process = scene.leader()
    assert process.attempt().result == "dryRun"
    scene.run(5)
    assert "cooldown 1" in process.attempt().reasons[0].detail
    assert (only(scene).victim.name, helpers_created(scene)) == (API_SERVER, 0)


def test_nothing_is_crashed_soon_after_another_start() -> None:
    scene = plane(crashes(select=Select()))
    process = scene.leader()
    process.attempt()
    scene.run(40)
    assert only(scene).verdict is Verdict.RECOVERED
    assert "tooYoung 1" in process.attempt().reasons[0].detail


def test_a_step_of_an_unknown_kind_evicts_nothing() -> None:
    scene = plane(EVICTS)
    process = scene.leader()
    process.attempt(policy="pods")
    intent = only(scene)
    scene.asked()
    step = replace(intent.steps[0], action=StepAction("hibernate"))

    result = send_step(ClusterClient(process.connection.api), intent, step, 5)

    assert result.state is StepState.REFUSED
    assert scene.asked() == []
