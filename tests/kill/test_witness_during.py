"""What a witness shows of a kill is stored, ends what does harm, and spares the workload."""

from functools import partial

import pytest

from chaosd.config.model import Action, BudgetMode
from chaosd.config.take import Take
from chaosd.evidence.completeness import may_outcome_change
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from chaosd.ledger.ledger import Result, Verdict
from chaosd.ledger.rules import note_forgiven
from chaosd.ledger.witness_rules import forgive_loss
from chaosd.ledger.witnessed import WitnessFault
from chaosd.reasons import Code
from tests.support.scenes.freezes import is_frozen
from tests.support.scenes.helper_side import lost
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import START, codes, only
from tests.support.scenes.witnesses import (
    DB,
    annotate,
    database,
    kills,
    scene_of,
    takes_node,
    witnessed,
)


def test_a_sound_failover_is_measured_and_read_back() -> None:
    scene, process, script = scene_of(kills(shutdown_probe=False))
    script.lose(7)  # before the kill
    script.tolerance = 20
    process.attempt()
    script.tolerance = 1000
    script.fail(6)
    scene.run(30)
    shown = witnessed(scene)
    assert (shown.outage, shown.tolerance, shown.failed, shown.lost) == (6, 20, 30, 0)
    assert (shown.is_final, shown.is_read_back, shown.is_down) == (True, True, False)
    assert (shown.checks_replicas, shown.synchronous, shown.fault) == (True, True, None)
    assert shown.ok > 30
    assert shown.outages == ((0, 6),)
    assert not scene.ledger().losses
    scene.run(280)  # past the deadline
    asked = process.network.asked[DB]
    scene.run(60)
    assert process.network.asked[DB] == asked


def test_a_read_back_that_began_before_the_recovery_does_not_count() -> None:
    scene, process, script = scene_of()
    process.attempt()
    while only(scene).verdict is None:
        scene.run(1)
    scene.run(1)
    checks = lambda: process.context.witnesses.read([DB], 1)[DB].counters.checks  # noqa: E731
    before = checks()
    while checks() == before:
        scene.run(0.5)
    script.reads_back_until = scene.now()
    scene.run(30)
    assert Code.READ_BACK_PENDING in codes(process.attempt())
    assert may_outcome_change(only(scene), scene.now())
    scene.run(35)
    shown = witnessed(scene)
    assert (shown.is_final, shown.is_read_back, shown.fault) == (True, False, None)
    assert process.attempt().result == "killed"


def test_a_witness_without_read_backs_says_that_data_was_not_checked() -> None:
    scene, process, script = scene_of()
    script.checks_data, script.safe, script.synchronous = False, None, None
    process.attempt()
    scene.run(15)
    shown = witnessed(scene)
    assert (shown.is_final, shown.lost, shown.is_read_back) == (True, None, False)
    assert (shown.checks_replicas, shown.synchronous) == (False, None)


def test_an_outage_that_outlasts_the_recovery_is_followed() -> None:
    scene, process, script = scene_of()
    process.attempt()
    script.fail(1000)
    scene.run(100)
    shown = witnessed(scene)
    assert only(scene).verdict is Verdict.RECOVERED
    assert (shown.is_final, shown.is_down, shown.is_beyond_tolerance) == (True, True, True)


@pytest.mark.parametrize("keys", [{}, {"spare_failed": False}], ids=["default", "all repeats"])
def test_a_loss_spares_the_workload_and_its_node_until_it_is_forgiven(keys) -> None:
    scene, process, script = scene_of(kills(**keys), takes_node(**keys))
    process.attempt()
    script.lose(3, after=12.5)  # after the recovery
    scene.run(100)
    ledger = scene.ledger()
    assert (witnessed(scene).lost, ledger.losses[DB].writes) == (3, 3)
    assert witnessed(scene).lost_at == pytest.approx(13, abs=1)
    assert (ledger.halt, ledger.intents) == (None, {})
    assert Code.DATA_LOST in codes(process.attempt(policy="nodes"))
    annotate(scene, "chaosd.io/witness", None)
    with scene.cluster.edit("deployments.apps", "shop", "db-witness") as item:
        item["spec"]["replicas"] = 0
    scene.run(10)
    assert "dataLost 1" in process.attempt().reasons[0].detail
    assert Code.DATA_LOST in codes(process.attempt(policy="nodes"))
    scene.rewrite(lambda ledger: note_forgiven(forgive_loss(ledger, DB), DB, scene.now()))
    scene.run(1)
    assert process.attempt().result == "killed"


@pytest.mark.parametrize(
    ("trouble", "why", "seconds"),
    [
        (lambda script: script.lose(1), "dataLost", 4),
        (lambda script: script.fail(60), "witnessOutage", 50),
        (lambda script: setattr(script, "is_silent", True), "witnessUnreachable", 15),
    ],
)
def test_harm_ends_a_freeze(trouble, why: str, seconds: float) -> None:
    scene, process, script = scene_of(kills(Action.FREEZE))
    process.attempt()
    scene.run(15)
    script.safe = False  # which is what a freeze does
    scene.run(10)
    assert is_frozen(scene)
    trouble(script)
    scene.run(seconds)
    assert not is_frozen(scene)
    scene.run(5)
    assert why in only(scene).freeze.detail


def test_a_witness_that_notices_a_freeze_first_does_not_call_it_off() -> None:
    scene, process, script = scene_of(kills(Action.FREEZE))
    process.attempt()
    while not is_frozen(scene):
        scene.run(0.1)
    assert only(scene).result is None
    script.safe = False
    script.fail(20)
    scene.run(30)
    assert is_frozen(scene)


@pytest.mark.parametrize(
    ("take", "is_loss", "taken"), [(2, True, 1), (2, False, 1), (5, True, 1), (5, False, 5)]
)
def test_harm_ends_a_take_but_all_pods_may_cost_an_outage(take, is_loss, taken) -> None:
    hook = Hook("DELETE /api/v1/namespaces/shop/pods/", lambda: None)
    scene, process, script = scene_of(kills(take=Take(take), pdb=BudgetMode.BYPASS), through=hook)
    annotate(scene, ALLOW_OUTAGE, "true")
    script.tolerance = 1

    def harm() -> None:
        script.safe = False
        script.lose(1) if is_loss else script.fail(100)
        process.network.pause(3)

    hook.do = harm
    process.attempt()
    assert len(only(scene).pods_taken) == taken


@pytest.mark.parametrize(
    ("trouble", "fault"),
    [
        (lambda script: script.restart(), WitnessFault.RESTARTED),
        (lambda script: setattr(script, "is_silent", True), WitnessFault.SILENT),
        (lambda script: setattr(script, "garbage", "x"), WitnessFault.GARBLED),
        (lambda script: setattr(script, "reads_back_until", START), WitnessFault.GARBLED),
    ],
    ids=["restarted", "silent", "garbage", "a counter falls"],
)
@pytest.mark.parametrize("writes", [0, 2])
def test_what_was_seen_stands_and_the_fault_is_stored(trouble, fault, writes: int) -> None:
    scene, process, script = scene_of()
    process.attempt()
    script.lose(writes, after=1)
    scene.run(5)
    trouble(script)
    scene.run(90)
    shown = witnessed(scene)
    assert (shown.is_final, shown.fault, shown.is_read_back) == (True, fault, False)
    assert (shown.lost, bool(scene.ledger().losses)) == (writes, bool(writes))


def test_counters_fill_the_gap_of_a_witness_that_was_silent() -> None:
    scene, process, script = scene_of()
    process.attempt()
    script.is_silent = True
    script.fail(4)
    scene.run(20)
    script.is_silent = False
    scene.run(20)
    shown = witnessed(scene)
    assert (shown.outage, shown.fault, shown.is_read_back) == (4, None, True)


@pytest.mark.parametrize(("away", "fault", "writes"), [(5, None, 2), (900, "unwatched", 0)])
def test_the_next_leader_finishes_unless_it_is_too_late(away, fault, writes) -> None:
    scene, process, script = scene_of()
    process.attempt()
    process.die()
    script.fail(8)
    script.lose(2, after=away)
    scene.run(away)
    scene.process("b", without=("plan",))
    scene.run(90)
    shown = witnessed(scene)
    assert (shown.is_final, shown.fault, shown.lost) == (True, fault, writes)


def test_a_loss_outlives_the_witness_and_the_leader() -> None:
    scene, process, script = scene_of()
    process.attempt()
    script.lose(2, after=1)
    scene.run(5)
    process.die()
    script.restart()
    scene.process("b", without=("plan",))
    scene.run(90)
    assert (witnessed(scene).lost, witnessed(scene).fault) == (2, WitnessFault.RESTARTED)


def test_a_loss_is_stored_although_the_first_writes_fail() -> None:
    scene, process, script = scene_of()
    process.attempt()
    scene.fault(do="status", status=500, verbs=("patch",), path="chaosd-ledger", count=6)
    script.lose(2, after=1)
    scene.run(40)
    assert scene.ledger().losses[DB].writes == 2


def test_a_drain_waits_for_safe_and_is_not_blamed_for_the_wait() -> None:
    scene, process, script = scene_of(takes_node())
    process.attempt(policy="nodes")
    script.safe = False
    script.fail(50)
    scene.run(60)
    assert not lost(scene)
    assert "witnessUnsafe" in only(scene).seen
    script.safe = True
    scene.run(100)
    shown = witnessed(scene)
    assert lost(scene) == ["shop/db-0"]
    assert (shown.outage, shown.lost, shown.is_read_back) == (0, 0, True)


def test_a_drain_takes_one_pod_at_a_time_and_the_witness_last() -> None:
    fill = partial(database, on_n1=2, witness_on_n1=True)
    scene, process, script = scene_of(takes_node(), fill=fill)
    process.attempt(policy="nodes")
    scene.run(8)
    assert lost(scene) == ["shop/db-0"]
    script.safe = False
    scene.run(30)
    assert lost(scene) == ["shop/db-0"]
    script.safe = True
    scene.run(180)
    assert [name[:9] for name in lost(scene)] == ["shop/db-0", "shop/db-1", "shop/db-w"]
    assert witnessed(scene).fault is WitnessFault.RESTARTED


def test_a_loss_ends_a_drain() -> None:
    scene, process, script = scene_of(takes_node(), fill=partial(database, on_n1=2))
    process.attempt(policy="nodes")
    scene.run(5)
    script.lose(1)
    scene.run(60)
    assert lost(scene) == ["shop/db-0"]
    assert "dataLost" in only(scene).detail


@pytest.mark.parametrize("drained", [True, False])
def test_a_reboot_is_witnessed_although_it_makes_the_workload_unsafe(drained: bool) -> None:
    scene, process, script = scene_of(takes_node(Action.REBOOT, drained=drained))
    process.attempt(policy="nodes")
    scene.run(5 if drained else 12)
    script.safe = False
    script.fail(5)
    scene.run(200)
    assert (only(scene).result, only(scene).machine_struck) == (Result.KILLED, True)
    assert (witnessed(scene).outage, witnessed(scene).is_read_back) == (5, True)


def test_a_leader_that_comes_back_does_not_erase_a_loss_that_another_saw() -> None:
    scene, first, script = scene_of()
    first.attempt()
    scene.run(2)
    first.awake = False
    script.lose(2)
    script.reads_back_until = scene.now()
    second = scene.process("b", without=("plan",))
    scene.run(25)
    assert witnessed(scene).lost == 2
    second.stop()
    script.restart()
    first.awake = True
    scene.run(60)
    assert (witnessed(scene).lost, witnessed(scene).fault) == (2, WitnessFault.RESTARTED)


def test_a_drain_gives_the_witness_time_to_find_a_loss() -> None:
    scene, process, script = scene_of(takes_node(), fill=partial(database, witness_on_n1=True))
    process.attempt(policy="nodes")
    script.lose(2, after=25)
    scene.run(120)
    assert lost(scene) == ["shop/db-0"]
    assert scene.ledger().losses[DB].writes == 2


@pytest.mark.parametrize("catches_up", [True, False])
def test_it_is_stored_whether_replicas_lagged_and_caught_up(catches_up: bool) -> None:
    scene, process, script = scene_of(kills(shutdown_probe=False))
    process.attempt()
    script.safe = False
    script.fail(10)
    scene.run(5)
    script.safe = catches_up
    scene.run(40)
    shown = witnessed(scene)
    assert (shown.was_unsafe, shown.is_safe) == (True, catches_up)
