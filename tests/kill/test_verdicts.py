"""A verdict is timed by the pods' own conditions, and its cause stays with it."""

from collections.abc import Callable
from datetime import timedelta
from functools import partial

import pytest
from msgspec.structs import replace

from chaosd.config.model import BudgetMode
from chaosd.history.records import Kill
from chaosd.kill.verdict import decide, find_recovery_time
from chaosd.ledger.ledger import Intent, Result, Verdict
from chaosd.ledger.rules import forgive
from chaosd.outputs.status import KillView
from chaosd.victims.target import Recovery
from tests.ledger import ledgers
from tests.support import scenarios
from tests.support.scenes import troubles as on
from tests.support.scenes.drains import HOLD, begun, held, reboots
from tests.support.scenes.process import Hook
from tests.support.scenes.reboots import yard
from tests.support.scenes.recoveries import DEADLINE, resize, slow, struck
from tests.support.scenes.scene import Scene, configured, only, policy

CAUSE = "2 of 3 pods Ready"


def why(scene: Scene) -> str:
    kill = Kill.of(only(scene))
    assert kill is not None
    return kill.why


def test_the_cause_stays_when_the_workload_heals() -> None:
    scene = struck(on.web(3, opt_in=True), start=DEADLINE + 30)
    scene.run(DEADLINE + 60)
    intent = only(scene)
    assert intent.closed_at is not None
    assert (intent.verdict, why(scene)) == (Verdict.NOT_RECOVERED, CAUSE)
    assert KillView.of(intent).seen == CAUSE
    assert not [line for line in scene.processes[0].tape.lines if "'recovered'" in line]


def test_the_cause_stays_when_the_workload_is_scaled_to_zero() -> None:
    scene = struck(on.web(3, opt_in=True), start=3000)
    scene.run(DEADLINE + 5)
    resize(scene, 0)
    scene.run(10)
    assert (scene.ledger().intents, why(scene)) == ({}, CAUSE)


def test_the_cause_stays_when_the_workload_is_forgiven() -> None:
    scene = struck(on.web(3, opt_in=True), start=3000)
    scene.run(DEADLINE + 5)
    scene.store().change(lambda ledger: forgive(ledger, on.WEB, "ann", scene.now()))
    assert why(scene) == f"{CAUSE}; forgiven by ann"


# ---- while no daemon runs


def unwatched(scene: Scene, seconds: float, meanwhile: Callable[[], None] = lambda: None) -> Intent:
    """The daemon dies, and ``meanwhile`` happens 30 s before another one starts."""
    scene.processes[0].die()
    scene.run(seconds - 30)
    meanwhile()
    scene.run(30)
    scene.process("b", without=["plan"])
    for _ in range(90):
        if only(scene).verdict is None:
            scene.run(1)
    scene.run(4)  # for its Events
    return only(scene)


@pytest.mark.parametrize("away", [30, 600])
def test_a_quick_recovery_is_timed_by_the_pods(away: int) -> None:
    scene = struck(on.web(3, opt_in=True), start=3)
    intent = unwatched(scene, away)
    assert (intent.verdict, intent.recovery_seconds) == (Verdict.RECOVERED, 3)
    (event,) = scene.events("ChaosRecovered")
    assert "recovered 3 s after" in event["message"]


def test_min_ready_seconds_count_in_that_time() -> None:
    scene = struck(on.web(3, opt_in=True, min_ready_seconds=10), start=3)
    assert unwatched(scene, 120).recovery_seconds == 13


def test_a_missed_deadline_counts_although_no_daemon_saw_it() -> None:
    """The workload has healed since, so it blocks nothing."""
    scene = struck(on.web(3, opt_in=True), start=2 * DEADLINE)
    intent = unwatched(scene, 300)
    assert (intent.verdict, scene.ledger().intents) == (Verdict.NOT_RECOVERED, {})
    assert why(scene) == "it was Ready again only after 120 s, with a deadline of 60 s"
    assert len(scene.events("ChaosNotRecovered")) == 1


def pod_names(scene: Scene) -> list[str]:
    """The oldest first."""
    pods = [pod["metadata"] for pod in scene.cluster.all("pods", "shop")]
    return [pod["name"] for pod in sorted(pods, key=lambda pod: pod["creationTimestamp"])]


def bystander_fails(scene: Scene) -> None:
    scenarios.set_pod_ready(scene.cluster, "shop", pod_names(scene)[0], False)


def flaps(position: int, scene: Scene) -> None:
    for ready in (False, True):
        scenarios.set_pod_ready(scene.cluster, "shop", pod_names(scene)[position], ready)
        scene.run(1)


def successor_is_replaced(scene: Scene) -> None:
    scene.cluster.remove("pods", "shop", pod_names(scene)[-1])


@pytest.mark.parametrize(
    ("trouble", "away", "seen"),
    [
        (bystander_fails, 300, "failed only after the deadline"),
        (partial(flaps, 0), 300, "which was not killed"),
        (partial(flaps, -1), 3600, "did not see it at its deadline"),
        (successor_is_replaced, 300, "created after the deadline"),
    ],
)
def test_later_trouble_is_not_blamed_on_the_kill(
    trouble: Callable[[Scene], None], away: int, seen: str
) -> None:
    scene = struck(on.web(3, opt_in=True), start=3)
    intent = unwatched(scene, away, partial(trouble, scene))
    assert intent.verdict is Verdict.INCONCLUSIVE
    assert seen in intent.seen


@pytest.mark.parametrize("ready_at", [None, "2020-01-01T00:00:00Z"], ids=["none", "wrong clock"])
def test_without_a_ready_time_the_verdict_is_inconclusive(ready_at: str | None) -> None:
    def spoil_times() -> None:
        with scene.cluster.edit("pods", "shop", pod_names(scene)[-1]) as pod:
            for condition in pod["status"]["conditions"]:
                condition["lastTransitionTime"] = ready_at

    scene = struck(on.web(3, opt_in=True), start=3)
    intent = unwatched(scene, 40, spoil_times)
    assert (intent.verdict, intent.recovery_seconds) == (Verdict.INCONCLUSIVE, None)


@pytest.mark.parametrize("away", [100, 600])
def test_a_drain_is_not_slower_because_chaosd_returned_the_node_late(away: int) -> None:
    intent = unwatched(held()[0], away)
    assert intent.verdict is Verdict.RECOVERED
    assert HOLD <= (intent.recovery_seconds or 0) <= HOLD + 20


def test_a_reboot_is_timed_by_the_node() -> None:
    scene, process = begun(yard, reboots())
    process.attempt(policy="nodes")
    while not only(scene).machine_struck or only(scene).result is None:
        scene.run(0.5)
    struck_after = scene.seconds()
    intent = unwatched(scene, 600)
    assert intent.verdict is Verdict.RECOVERED
    assert (intent.recovery_seconds or 999) <= struck_after + 15


@pytest.mark.parametrize(("gap", "verdict"), [(2, "recovered"), (30, "inconclusive")])
def test_a_recovery_without_timestamps_must_be_observed(gap: int, verdict: str) -> None:
    """As etcd, and the victims of plug-ins."""
    (intent,) = ledgers.killed(ledgers.led(), ledgers.intent()).intents.values()
    down_at = ledgers.NOW + timedelta(seconds=100)
    now = down_at + timedelta(seconds=gap)
    decision = decide(intent, Recovery(whole=True), now, down_at, may_blame=True)
    assert decision.verdict is not None
    assert decision.verdict.word == verdict


def test_a_new_leader_dates_no_healing_before_the_missed_deadline() -> None:
    """The new pod was Ready early, but a finalizer kept the old one."""
    (intent,) = ledgers.killed(ledgers.led(), ledgers.intent()).intents.values()
    missed = replace(intent, verdict=Verdict.NOT_RECOVERED, verdict_at=intent.recover_by)
    recovery = Recovery(whole=True, since=intent.reserved_at + timedelta(seconds=10))
    now = intent.recover_by + timedelta(minutes=20)
    assert find_recovery_time(missed, recovery, now, None) == now


# ---- a kill whose answer was lost


def delete(scene: Scene, name: str) -> None:
    with scene.cluster.edit("pods", "shop", name) as pod:
        pod["metadata"]["deletionTimestamp"] = "2026-03-04T10:00:30Z"


def remove(scene: Scene, name: str) -> None:
    scene.cluster.remove("pods", "shop", name)


@pytest.mark.parametrize("somebody", [delete, remove])
def test_a_pod_that_somebody_else_deleted_is_no_kill(
    somebody: Callable[[Scene, str], None],
) -> None:
    """The eviction never arrived. It counts in limits, and not as evidence."""
    scene = Scene(fill=on.web(3, opt_in=True), timings=slow(3, stop=30))
    scene.settle()
    meanwhile = Hook("/status ", lambda: somebody(scene, only(scene).victim.name))
    process = scene.leader(through=meanwhile, without=["plan"])
    scene.fault(do="status", status=503, path="/eviction$")
    assert process.attempt().result == "unclear"
    scene.run(10)
    assert (only(scene).result, only(scene).verdict) == (Result.UNCLEAR, None)
    assert ledgers.used(scene.ledger(), scene.now(), dry_run=False).day == 1
    assert scene.events("ChaosKilled") == []


@pytest.mark.parametrize(
    ("pdb", "result"), [(BudgetMode.RESPECT, "killed"), (BudgetMode.BYPASS, "unclear")]
)
def test_only_an_eviction_shows_on_the_pod(pdb: BudgetMode, result: str) -> None:
    scene = Scene(configured(policy(pdb=pdb)), on.web(3, opt_in=True), slow(3, stop=30))
    scene.settle()
    process = scene.leader()
    scene.fault(do="status", status=503, when="after", verbs=("create", "delete"), path="/pods/")
    assert process.attempt().result == result
