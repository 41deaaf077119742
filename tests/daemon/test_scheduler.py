"""What runs when attempts are due faster than they finish."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import Limits, Policy, Select
from chaosd.kill.forecast import policy_slots
from chaosd.reasons import Code
from chaosd.schedule.times import Every, MeanTime
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, policy

SECOND = timedelta(seconds=1)
DEPLOYMENTS = Select(min_age=timedelta(0), kinds=("Deployment",))


def slow_lists(scene: Scene, seconds: float) -> Callable[[Any], Any]:
    """Each list of all Deployments takes so long. An attempt has one, and so has a survey."""

    class Slow:
        def __init__(self, transport: Any) -> None:
            self._transport = transport

        def send(self, method: str, path: str, *more: Any) -> Any:
            if path == "/apis/apps/v1/deployments":
                for _ in range(int(seconds)):
                    scene.clock.advance(SECOND)
                    scene.processes[0].step("lead")
            return self._transport.send(method, path, *more)

    return Slow


def often(name: str, seconds: int) -> Policy:
    every = Every(seconds * SECOND)
    return policy(name, schedule=every, select=DEPLOYMENTS, dry_run=True, cooldown=timedelta(0))


def overloaded(seconds: float, *policies: Policy) -> tuple[Scene, Process]:
    limits = Limits(per_hour=1000, per_day=1000, concurrent=100)
    scene = Scene(configured(*policies, limits=limits), on.shop)
    process = scene.process(through=slow_lists(scene, seconds), without=("reload",)).start()
    return scene, process


def run_for(scene: Scene, seconds: float) -> None:
    """In short steps: a busy process never catches up with the end of a long one."""
    end = scene.now() + seconds * SECOND
    while scene.now() < end:
        scene.run(1)


@pytest.mark.parametrize("seconds", [4, 20])
def test_some_attempts_run_and_the_others_say_that_they_had_to_wait(seconds: int) -> None:
    scene, process = overloaded(seconds, often("flood", 2))
    run_for(scene, 100)
    before = len(process.tape.attempts)
    run_for(scene, 100)
    attempts = process.tape.attempts[before:]
    assert sum(result == "dryRun" for _, result, _ in attempts) >= 50 / seconds
    late = [r.detail for _, _, reasons in attempts for r in reasons if r.code is Code.TOO_LATE]
    assert sum("other attempts were running" in detail for detail in late) > len(late) / 2

    ended = [action_id for action_id, _, _ in process.tape.attempts]
    until = scene.now() - 60 * SECOND
    due = policy_slots(scene.configuration, "scene", {}, scene.start, until)
    assert len(ended) == len(set(ended))
    assert {slot.action_id(0) for slot in due} <= set(ended)


@pytest.mark.realtime
def test_a_policy_that_is_due_all_the_time_does_not_crowd_out_a_rare_one() -> None:
    scene, process = overloaded(4, often("flood", 1), often("rare", 45))
    run_for(scene, 200)
    rare = [result for action_id, result, _ in process.tape.attempts if "rare" in action_id]
    assert len(rare) >= 3
    assert set(rare) == {"dryRun"}


def test_slow_surveys_do_not_delay_planned_attempts() -> None:
    """Together they take longer than the time that each plans for."""
    mean = MeanTime(60 * SECOND, SECOND)
    policies = [policy(f"p{number}", schedule=mean, select=DEPLOYMENTS) for number in range(10)]
    scene = Scene(configured(*policies, survey_every=60 * SECOND), on.shop)
    process = scene.process(through=slow_lists(scene, 10), without=("reload",)).start()
    for _ in policies:
        process.step("plan")
        assert any(at > scene.now() for at, _ in process.jobs.values())
    assert set(process.context.plan.rates) == {one.name for one in policies}
