"""The upcoming slots in the status always match the schedules."""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta

import pytest

from chaosd.config.model import Configuration, Select
from chaosd.kill.expectation import kill_intervals
from chaosd.schedule.times import Cron, Every, MeanTime, Rate, slots
from tests.support.rates import survey_rates
from tests.support.scenes import troubles as on
from tests.support.scenes.scene import Scene, configured, policy

MINUTE = timedelta(minutes=1)
YEAR = timedelta(days=364)
FOUR_SECONDS = timedelta(seconds=4)
ANY_AGE = Select(min_age=timedelta(0))
POLICIES = (
    policy("often", schedule=Every(timedelta(seconds=25), timedelta(seconds=10))),
    policy("seldom", schedule=Cron("0 3 * * SUN")),
    policy("mean", schedule=MeanTime(timedelta(minutes=10), 2 * MINUTE), select=ANY_AGE),
    policy("slow", schedule=MeanTime(timedelta(days=30), timedelta(hours=1)), select=ANY_AGE),
)


def next_slots(
    configuration: Configuration, rates: Mapping[str, Sequence[Rate]], now: datetime
) -> dict[str, datetime]:
    """The next slot of each policy that has one."""
    return {
        policy.name: next(slots(policy, "scene", rates.get(policy.name, ()), now, now + YEAR)).at
        for policy in configuration.policies
    }


@pytest.mark.parametrize("survey_every", [MINUTE, 5 * MINUTE])
def test_the_next_slot_of_each_policy_is_shown(survey_every: timedelta) -> None:
    """Whether it is planned already or lies far ahead, right after another has passed, and when the
    workloads are surveyed again."""
    scene = Scene(configured(*POLICIES, survey_every=survey_every), on.shop)
    context = (process := scene.leader()).context
    rates = survey_rates(scene.configuration, context.targets, scene.now())
    assert rates["mean"]
    for _ in range(100):
        scene.clock.advance(FOUR_SECONDS)
        process.step("lead")
        process.step("plan")
        assert context.plan.next_slots == next_slots(scene.configuration, rates, scene.now())


def test_another_configuration_shows_its_own_slots() -> None:
    """What was planned for the old one is not shown for the new one, under the same name."""
    scene = Scene(configured(policy(schedule=Every(MINUTE))), on.shop)
    process = scene.leader()
    process.step("plan")
    other = configured(policy(schedule=Every(timedelta(hours=5))))
    scene.file.write(other, "second")
    process.step("reload")
    process.step("plan")
    assert process.context.plan.next_slots == next_slots(other, {}, scene.now())


def test_only_the_leader_shows_the_expected_kill_rate() -> None:
    """By the schedules and the workloads that were surveyed; nothing once it leads no more."""
    scene = Scene(configured(*POLICIES), on.shop)
    process = scene.leader()
    process.step("plan")
    process.step("observe")
    rates = survey_rates(scene.configuration, process.context.targets, scene.now())
    result = {policy.name: policy.kill_interval for policy in process.tape.last_status.policies}
    assert result == kill_intervals(scene.configuration, rates, scene.now())
    assert result["often"] < result["mean"] < result["slow"]
    process.stop()
    process.step("observe")
    assert {policy.kill_interval for policy in process.tape.last_status.policies} == {None}
