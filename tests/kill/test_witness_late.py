"""A loss counts whenever it is found: against a kill within its deadline, and else against none."""

from datetime import timedelta
from functools import partial

import pytest

from chaosd.daemon.explain import explain
from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.witness_rules import awaited_workloads, forgive_loss, loss_reasons
from chaosd.ledger.witnessed import Counters, WitnessFault
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from chaosd.notify.witnesses import WitnessRoll
from chaosd.reasons import Code
from chaosd.sandbox.witness import Witness
from chaosd.victims.witness.losses import follow_late_losses, store_counts, store_losses
from chaosd.victims.witness.lost_counts import newly_lost, note_counts
from chaosd.victims.witness.samples import Answer
from tests.support.scenes.helper_side import lost
from tests.support.scenes.process import Process
from tests.support.scenes.scene import START, Scene, codes, only
from tests.support.scenes.witnesses import (
    DB,
    SETS,
    edit_witness,
    kills,
    scene_of,
    takes_node,
    witnessed,
)

DEADLINE = 150


def survived() -> tuple[Scene, Process, Witness]:
    """A minute after a kill in which the witness has found nothing."""
    scene, process, script = scene_of(
        kills(deadline=timedelta(seconds=DEADLINE), shutdown_probe=False, spare_failed=False)
    )
    process.attempt()
    scene.run(60)
    assert outcomes(scene) == [Outcome.SURVIVED]
    assert not awaited_workloads(only(scene))
    return scene, process, script


def outcomes(scene: Scene) -> list[Outcome]:
    return [assess_intent(intent).outcome for intent in scene.ledger().all_intents()]


def titles(scene: Scene) -> list[str]:
    situation = Situation(scene.now(), scene.ledger())
    return [message.title for message in pending_notifications(situation, SentLog())]


def forgive(scene: Scene, workload: str = DB) -> None:
    scene.rewrite(partial(forgive_loss, workload=workload))
    scene.run(4)


@pytest.mark.parametrize("restarts", [None, "chaosd", "witness"])
def test_a_loss_within_the_deadline_revises_the_result(restarts: str | None) -> None:
    scene, process, script = survived()
    assert scene.events("ChaosSurvived")
    if restarts == "chaosd":
        process.die()
        process = scene.process("b", without=("plan",))
    elif restarts == "witness":
        script.restart()
    script.lose(2, after=5)
    script.lose(1, after=DEADLINE - 61)
    scene.run(650)
    (kill,) = process.context.history.kills(lambda _: None)
    assert (assess(kill).outcome, kill.shown.witnesses[DB].lost) == (Outcome.FAILED, 3)
    assert (scene.ledger().losses[DB].writes, scene.ledger().unblamed_losses) == (3, {})
    assert len(scene.events("ChaosDataLost")) == len(scene.events("ChaosNotSurvived")) == 1
    assert titles(scene) == [f"LOST DATA  {DB}, eviction of {kill.victim.removeprefix('shop/')}"]
    assert "dataLost" in process.attempt().reasons[0].detail
    forgive(scene)
    assert process.attempt().result == "killed"


def roll_out(scene: Scene) -> None:
    with scene.cluster.edit(SETS, "shop", "db") as item:
        item["spec"]["template"]["spec"]["containers"][0]["image"] = "db:next"


def scale(scene: Scene, replicas: int) -> None:
    with scene.cluster.edit(SETS, "shop", "db") as item:
        item["spec"]["replicas"] = replicas


def delete_replacement(scene: Scene) -> None:
    scene.cluster.remove("pods", "shop", only(scene).victim.name)


@pytest.mark.parametrize(
    "change",
    [roll_out, partial(scale, replicas=4), delete_replacement],
    ids=["rollout", "scale-down", "deletion"],
)
def test_a_loss_after_somebody_elses_change_is_not_the_kills(change) -> None:
    scene, process, script = survived()
    change(scene)
    script.lose(2, after=3)
    scene.run(20)
    assert (outcomes(scene), witnessed(scene).fault) == ([Outcome.UNMEASURED], WitnessFault.CHANGED)
    assert (scene.ledger().losses, scene.ledger().unblamed_losses[DB].writes) == ({}, 2)
    assert not scene.events("ChaosDataLost")
    assert tell_intent(only(scene)).next_step.endswith(f"chaosd forgive {DB}")
    scene.run(70)
    assert "dataLost" in process.attempt().reasons[0].detail


def test_a_scale_up_excuses_no_loss() -> None:
    scene, _, script = survived()
    scale(scene, 7)
    script.lose(2, after=3)
    scene.run(20)
    assert outcomes(scene) == [Outcome.FAILED]


@pytest.mark.parametrize(
    ("change", "fault"),
    [(partial(scale, replicas=7), None), (roll_out, WitnessFault.CHANGED)],
    ids=["scale-up", "rollout"],
)
def test_a_scale_up_excuses_no_loss_after_a_drain_either(change, fault) -> None:
    """A node's kill doesn't record the sizes of its workloads."""
    scene, process, script = scene_of(takes_node(deadline=timedelta(minutes=10)))
    process.attempt(policy="nodes")
    scene.run(150)
    assert (only(scene).verdict, awaited_workloads(only(scene))) == ("recovered", frozenset())
    change(scene)
    script.lose(2, after=3)
    scene.run(20)
    assert (witnessed(scene).fault, witnessed(scene).lost) == (fault, 0 if fault else 2)


@pytest.mark.parametrize("is_forgiven", [False, True])
def test_the_rollout_of_a_fix_adds_nothing_to_the_loss_of_a_kill(is_forgiven: bool) -> None:
    scene, _, script = survived()
    script.lose(1)
    scene.run(10)
    if is_forgiven:
        forgive(scene)
    roll_out(scene)
    script.lose(500, after=3)
    scene.run(30)
    assert (outcomes(scene), witnessed(scene).lost) == ([Outcome.FAILED], 1)
    (reason,) = loss_reasons(scene.ledger(), DB)
    assert ("500 witness writes by" if is_forgiven else "1 witness write in") in reason.detail


def test_a_later_loss_spares_the_workload_and_blames_no_kill() -> None:
    scene, process, script = survived()
    scene.run(DEADLINE)
    script.lose(4)
    connection = process.connection.for_one_question()
    explained = explain(DB, connection, scene.configuration, scene.ledger(), {"web": ()}, {})
    (reason,) = explained.policies[0].workloads[0].reasons
    assert reason.code is Code.DATA_LOST
    assert reason in process.attempt().reasons
    script.restart()
    scene.run(5)
    assert "dataLost" in process.attempt().reasons[0].detail
    assert (scene.ledger().losses, scene.events("ChaosDataLost")) == ({}, [])
    assert outcomes(scene) == [Outcome.SURVIVED]
    assert titles(scene) == ["shop/db lost test writes, cause unknown"]


def test_a_forgiven_count_spares_nothing_until_the_witness_restarts() -> None:
    scene, process, script = scene_of(kills(dry_run=True))
    assert process.attempt().result == "dryRun"
    for _ in range(2):
        scene.run(5)
        script.lose(4)
        assert Code.DATA_LOST in codes(process.attempt())
        forgive(scene)
        assert process.attempt().result == "dryRun"
        script.restart()


def test_a_kill_that_was_not_watched_to_its_deadline_neither_passes_nor_is_blamed() -> None:
    scene, process, script = survived()
    process.die()
    script.lose(2, after=10)
    scene.run(600)
    process = scene.process("b", without=("plan",))
    scene.run(660)
    (kill,) = process.context.history.kills(lambda _: None)
    assert (assess(kill).outcome, witnessed(scene).fault) == (Outcome.UNMEASURED, WitnessFault.LATE)
    assert (scene.ledger().losses, [*scene.ledger().unblamed_losses]) == ({}, [DB])
    assert scene.events("ChaosUndecided")


@pytest.mark.parametrize("fault", ["silent", "garbled", "restarted"])
def test_a_kill_passes_only_if_its_witness_counts_to_the_deadline(fault: str) -> None:
    scene, process, script = survived()
    script.is_silent = fault == "silent"
    script.checks_data = fault != "garbled"
    if fault == "restarted":
        script.restart()
    scene.run(600)
    (kill,) = process.context.history.kills(lambda _: None)
    assert (assess(kill).outcome, witnessed(scene).fault) == (Outcome.UNMEASURED, fault)


def test_a_new_loss_of_a_forgiven_kill_spares_the_workload_again() -> None:
    scene, process, script = survived()
    script.lose(1)
    scene.run(10)
    forgive(scene)
    script.lose(500)
    scene.run(20)
    assert "dataLost" in process.attempt().reasons[0].detail


@pytest.mark.parametrize(
    ("container", "result"), [(0, "skipped"), (1, "dryRun")], ids=["the witness", "a sidecar"]
)
def test_without_a_start_time_a_restart_resets_the_count(container: int, result: str) -> None:
    scene, process, script = scene_of(kills(dry_run=True))
    render = script.render
    script.render = lambda pod: render(pod).partition("process_start")[0]
    script.lose(4)
    assert process.attempt().result == "dryRun"
    scene.run(5)
    with edit_witness(scene) as pod:
        statuses = pod["status"]["containerStatuses"]
        pod["spec"]["containers"].append({"name": "proxy", "image": "proxy"})
        statuses.append({**statuses[0], "name": "proxy"})
        statuses[container]["restartCount"] = 1
    assert process.attempt().result == result


def test_a_restart_inside_the_container_shows_by_a_counter_that_fell() -> None:
    ledger = note_counts(Ledger(), {DB: Answer(START, "uid", 0, Counters(500, 0, lost=4))})
    later = START + timedelta(seconds=3)
    assert newly_lost(ledger, DB, Answer(later, "uid", 0, Counters(10, 0, lost=4))) == 4


@pytest.mark.parametrize("reader", [DB, "shop/StatefulSet/sibling"])
@pytest.mark.parametrize(
    ("second", "third", "writes"),
    [
        pytest.param((600, 4), (700, 4), 0, id="overtaken"),
        pytest.param((600, 3), (700, 4), 0, id="overtaken-during-a-loss"),
        pytest.param((3, 4), (30, 4), 4, id="restarted"),
        pytest.param((3, 5), (30, 5), 5, id="restarted-and-lost-more"),
    ],
)
def test_the_next_reading_tells_an_overtaken_one_from_a_restart(reader, second, third, writes):
    ledger = note_counts(Ledger(), {DB: Answer(START, "uid", 0, Counters(601, 0, lost=4))})
    for seconds, (ok, count) in ((1, second), (9, third)):
        answer = Answer(START + timedelta(seconds=seconds), "uid", 0, Counters(ok, 0, lost=count))
        ledger = note_counts(ledger, {reader: answer})
        assert reader in ledger.lost_counts
    assert sum(loss.writes for loss in ledger.unblamed_losses.values()) == writes


@pytest.mark.parametrize("reader", [DB, "shop/StatefulSet/sibling"])
@pytest.mark.parametrize("minutes", [4, 24 * 60])
def test_a_count_from_the_future_hides_no_loss_and_repeats_none(reader, minutes) -> None:
    future = Answer(START + timedelta(minutes=minutes), "uid", 0, Counters(1, 0, lost=0))
    ledger = note_counts(Ledger(), {reader: future})
    for seconds in (0, 3, 6):
        answer = Answer(START + timedelta(seconds=seconds), "uid", 0, Counters(2, 0, lost=3))
        ledger = note_counts(ledger, {DB: answer})
        assert ledger.unblamed_losses[DB].writes == 3


def test_a_start_time_that_jitters_invents_no_loss() -> None:
    ledger = Ledger()
    for seconds, ok, count, started in ((0, 601, 4, 100), (1, 600, 3, 100.01), (9, 700, 4, 100)):
        counters = Counters(ok, 0, lost=count, started=started)
        answer = Answer(START + timedelta(seconds=seconds), "uid", 0, counters)
        ledger = note_counts(ledger, {DB: answer})
    assert ledger.unblamed_losses == {}


def test_a_restart_that_was_seen_is_remembered_when_the_counters_catch_up() -> None:
    scene, process, _ = scene_of(kills())

    def reading(seconds, ok, count):
        counters = Counters(ok, 0, lost=count)
        return {DB: Answer(START + timedelta(seconds=seconds), "uid", 0, counters)}

    store_counts(process.context, reading(0, 100, 4))
    for answers in (reading(3, 1, 0), reading(30, 200, 0), reading(33, 220, 4)):
        store_losses(process.context, scene.ledger(), answers)
    assert scene.ledger().unblamed_losses[DB].writes == 4


@pytest.mark.parametrize(
    ("after", "first"), [(3, Outcome.FAILED), (50, Outcome.FAILED), (120, Outcome.SURVIVED)]
)
def test_a_loss_counts_against_each_kill_within_its_deadline(after: int, first: Outcome) -> None:
    scene, process, script = survived()
    assert process.attempt().result == "killed"
    script.lose(2, after=after)
    scene.run(DEADLINE)
    assert outcomes(scene) == [first, Outcome.FAILED]
    assert (scene.ledger().losses[DB].writes, scene.ledger().unblamed_losses) == (2, {})


def test_a_loss_that_the_next_attempt_finds_first_is_not_its_baseline() -> None:
    scene, process, script = survived()
    script.lose(2)
    assert Code.DATA_LOST in codes(process.attempt())
    assert outcomes(scene) == [Outcome.FAILED]


def test_a_late_loss_is_stored_although_the_first_writes_fail() -> None:
    scene, _, script = survived()
    scene.fault(do="status", status=500, verbs=("patch",), path="chaosd-ledger", count=6)
    script.lose(2)
    scene.run(40)
    assert witnessed(scene).lost == 2


def test_a_loss_ends_a_drain_that_has_taken_nothing_yet() -> None:
    scene, process, script = scene_of(takes_node())
    process.attempt(policy="nodes")
    script.safe = False
    script.lose(4, after=10)
    scene.run(20)
    script.safe = True
    scene.run(20)
    assert not lost(scene)
    assert "dataLost" in only(scene).detail
    assert (scene.ledger().losses, [*scene.ledger().unblamed_losses]) == ({}, [DB])


def test_the_hourly_roll_call_finds_a_loss() -> None:
    scene, process, script = scene_of()
    WitnessRoll(process.context).refresh(scene.configuration)
    script.lose(2)
    scene.run(5)
    WitnessRoll(process.context).refresh(scene.configuration)
    assert scene.ledger().unblamed_losses[DB].writes == 2


def reading_at(seconds, ok, count, *, uid="uid", restarts=0, started=None) -> Answer:
    counters = Counters(ok, 0, lost=count, started=started)
    return Answer(START + timedelta(seconds=seconds), uid, restarts, counters)


@pytest.mark.parametrize("reader", [DB, "shop/StatefulSet/sibling"])
def test_a_reading_from_before_a_restart_brings_back_no_forgiven_loss(reader) -> None:
    ledger = note_counts(Ledger(), {DB: reading_at(0, 100, 4)})
    ledger = note_counts(ledger, {DB: reading_at(9, 1, 0, restarts=1)})
    assert note_counts(ledger, {reader: reading_at(3, 110, 4)}).unblamed_losses == {}


def test_a_count_of_another_pod_that_is_dated_ahead_repeats_no_loss() -> None:
    ledger = note_counts(Ledger(), {DB: reading_at(240, 100, 0, uid="old")})
    ledger = note_counts(ledger, {"shop/StatefulSet/sibling": reading_at(0, 1, 0)})
    for seconds in (3, 6, 300):
        ledger = note_counts(ledger, {DB: reading_at(seconds, 10, 2)})
        assert ledger.unblamed_losses[DB].writes == 2
        assert loss_reasons(ledger, "shop/StatefulSet/sibling")


@pytest.mark.parametrize("counts", [(0,), (4,), (None,), (0, 4), (None, 4, 0)])
def test_a_witness_that_claims_restarts_costs_few_writes_and_touches_no_other(counts) -> None:
    scene, process, _ = scene_of(kills())
    other = "bank/StatefulSet/db"
    store_counts(process.context, {other: reading_at(240, 1, 1, uid="other")})
    store_counts(process.context, {DB: reading_at(0, 100, 4, started=0)})
    versions = [scene.ledger()]
    for second in range(1, 41):
        answer = reading_at(second, 100 - second, counts[second % len(counts)], started=9 * second)
        context = process.context
        follow_late_losses(context, context.witnesses, versions[-1], {DB: answer}, answer.at)
        if scene.ledger() != versions[-1]:
            versions.append(scene.ledger())
    assert len(versions) <= 6
    assert versions[-1].lost_counts[other] == versions[0].lost_counts[other]
    assert other not in versions[-1].unblamed_losses
