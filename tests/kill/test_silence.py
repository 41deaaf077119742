"""Which scheduled times count as missed kills, and when a policy is silent."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.config.model import Limits
from chaosd.ledger import store
from chaosd.ledger.ledger import Request
from chaosd.ledger.rules import post_request
from chaosd.ledger.turns import NO_TURN, Misses, Turn, with_miss
from chaosd.outputs.status import current_status
from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import Cron, Every, MeanTime
from tests.support import scenarios
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Process
from tests.support.scenes.scene import START, Scene, configured, nothing, policy

HOUR = timedelta(hours=1)
DAY = timedelta(days=1)


def misses(scene: Scene) -> Misses | None:
    return scene.ledger().turns.get("web", NO_TURN).misses


def leading(fill: Callable[[Cluster], None], **fields: Any) -> tuple[Scene, Process]:
    scene = Scene(configured(policy(**fields)), fill)
    return scene, scene.leader()


def attempt_after(scene: Scene, process: Process, wait: timedelta) -> None:
    scene.clock.advance(wait)
    process.step("lead", "plan")
    process.attempt()
    scene.settle()
    process.step("observe")


@pytest.mark.parametrize(
    ("apart", "needed"), [(HOUR / 6, 31), (HOUR, 6), (8 * HOUR, 4), (DAY, 2), (7 * DAY, 2)]
)
def test_how_many_misses_make_a_policy_silent(apart: timedelta, needed: int) -> None:
    turns: dict[str, Turn] = {}
    for count in range(1, needed + 1):
        turns = with_miss(turns, "web", START + count * apart, "alertFiring")
        assert turns == with_miss(turns, "web", START + count * apart, "alertFiring")
        recorded = turns["web"].misses
        assert recorded
        assert recorded.are_lasting is (count == needed)


def test_the_status_says_why_until_the_policy_kills() -> None:
    scene, process = leading(nothing)
    for _ in range(2):
        attempt_after(scene, process, 7 * DAY)
    silent = current_status(process.context).policies[0].silent
    assert silent
    assert (silent.reason, silent.fix) == ("noCandidate", "run `chaosd explain` to see why")
    on.shop(scene.cluster)
    scenarios.settle(scene.cluster)
    attempt_after(scene, process, HOUR)
    assert misses(scene) is None


@pytest.mark.parametrize("stop", [on.halted, on.annotated, on.halted_by_file, on.paused])
def test_nothing_is_missed_while_somebody_has_stopped_it(stop: Callable[..., None]) -> None:
    scene, process = leading(on.shop)
    stop(scene, process)
    attempt_after(scene, process, HOUR)
    assert misses(scene) is None


@pytest.mark.parametrize(
    ("rest", "wait"), [({"limits": Limits(per_day=1)}, 23 * HOUR), ({"cooldown": 7 * DAY}, 6 * DAY)]
)
def test_the_rest_after_its_own_kill_is_no_miss(rest: dict[str, Any], wait: timedelta) -> None:
    scene, process = leading(on.web(3, opt_in=True), **rest)
    process.attempt()
    scene.run(10)
    attempt_after(scene, process, wait)
    assert process.ended[-1].result == "skipped"
    assert misses(scene) is None


def test_a_kill_that_the_api_server_refuses_is_a_miss() -> None:
    scene, process = leading(on.shop)
    scene.fault(do="status", status=429, verbs=("create",), path="/eviction$")
    attempt_after(scene, process, HOUR)
    missed = misses(scene)
    assert missed
    assert missed.reason == "refused"


def test_a_persons_attempt_is_no_miss() -> None:
    scene, process = leading(nothing)
    request = Request("r1", "web", "ann", START, START + HOUR)
    scene.rewrite(lambda ledger: post_request(ledger, request))
    process.process.timetable.attempts.run_request(request)
    scene.run(70)
    assert process.ended[0].result == "skipped"
    assert misses(scene) is None


def test_a_mean_time_without_workloads_misses_although_it_never_attempts() -> None:
    scene, process = leading(nothing, schedule=MeanTime(DAY, HOUR))
    scene.run(400)
    missed = misses(scene)
    assert missed
    assert (missed.reason, process.ended) == ("noCandidate", [])


def test_an_attempt_that_hangs_is_a_miss() -> None:
    scene, process = leading(on.shop, schedule=Every(timedelta(minutes=1)))
    process.busy.add("attempts")
    scene.run(500)
    missed = misses(scene)
    assert missed
    assert missed.reason == "notAttempted"


def test_a_planner_that_hangs_is_a_miss() -> None:
    scene, process = leading(on.shop, schedule=Cron("1 * * * *"))
    process.step("plan")
    process.busy.add("plan")
    process.jobs.clear()
    scene.at(60, lambda: process.context.attempted("web", "pod", "", "unknown", ()))
    scene.run(700)
    missed = misses(scene)
    assert missed
    assert missed.reason == "notAttempted"


def test_the_next_leader_records_a_miss_that_the_last_one_did_not() -> None:
    scene, process = leading(nothing)
    process.attempt()
    process.step("lead")
    process.die()
    scene.process("b")
    scene.run(30)
    assert misses(scene)


@pytest.mark.parametrize("changed", [policy(dry_run=True), policy("other")])
def test_a_policy_that_is_removed_or_a_dry_run_loses_its_misses(changed: Any) -> None:
    scene, process = leading(nothing)
    attempt_after(scene, process, HOUR)
    assert misses(scene)
    scene.file.write(configured(changed), "second")
    scene.run(70)
    assert misses(scene) is None


def test_the_last_kill_outlasts_its_record_and_an_upgrade() -> None:
    scene, process = leading(on.shop)
    process.attempt()
    killed_at = scene.now()
    scene.run(10)
    scene.write(store.encode(replace(scene.ledger(), turns={})).replace('"turns": {},', ""))
    scene.clock.advance(3 * DAY)
    process.step("lead", "observe")
    assert not scene.ledger().outcomes
    assert current_status(process.context).policies[0].last_kill == killed_at


def test_a_new_policy_misses_nothing_before_it_is_planned() -> None:
    scene, process = leading(on.shop, schedule=Cron("0 0 1 1 *"))
    scene.run(400)
    process.busy.add("plan")
    scene.file.write(configured(policy("new", schedule=MeanTime(DAY, HOUR))), "second")
    scene.run(70)
    assert not scene.ledger().turns


def test_a_schedule_with_no_time_in_the_next_year_misses_nothing() -> None:
    scene, _ = leading(on.web(3, opt_in=True), schedule=MeanTime(36_500 * DAY, HOUR))
    scene.run(400)
    assert misses(scene) is None


def test_a_survey_that_keeps_failing_is_a_miss() -> None:
    scene, _ = leading(on.shop, schedule=MeanTime(DAY, HOUR))
    scene.fault(do="status", status=500, path="/deployments$")
    scene.run(400)
    missed = misses(scene)
    assert missed
    assert missed.reason == "notAttempted"


def test_an_old_dry_run_is_no_miss_once_the_policy_is_live() -> None:
    yearly = Cron("0 0 1 1 *")
    scene, process = leading(nothing, schedule=yearly, dry_run=True)
    attempt_after(scene, process, HOUR)
    scene.clock.advance(2 * DAY)
    scene.file.write(configured(policy(schedule=yearly)), "second")
    scene.run(70)
    assert misses(scene) is None


@pytest.mark.parametrize(
    "turn",
    [
        Turn(killed_at=START + 400 * DAY),
        Turn(misses=Misses(1, START + 400 * DAY, START + 400 * DAY, "tooLate")),
    ],
)
def test_a_time_from_a_wrong_clock_hides_no_miss(turn: Turn) -> None:
    scene, process = leading(nothing)
    scene.rewrite(lambda ledger: replace(ledger, turns={"web": turn}))
    for _ in range(2):
        attempt_after(scene, process, DAY)
    assert current_status(process.context).policies[0].silent
