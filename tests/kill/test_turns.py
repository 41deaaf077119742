"""Policies that are due together take turns, in the daemon as in `plan` and `check`."""

from datetime import timedelta

import pytest

from chaosd.config.model import Configuration, Limits, Select
from chaosd.kill.forecast import forecast, share_left_by_turns, turn_warnings
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from chaosd.schedule.times import Cron
from tests.support import scenarios
from tests.support.scenes.scene import START, Scene, configured, policy

TEAMS = ("a", "b", "c")


def fill(cluster: Cluster) -> None:
    for team in TEAMS:
        scenarios.deployment(cluster, team, "web", 3, opt_in=True)


def teams(limits: Limits, *crons: str, dry_run: bool = False) -> Configuration:
    policies = (
        policy(
            team,
            schedule=Cron(cron),
            select=Select(namespaces=(team,), min_age=timedelta(0)),
            dry_run=dry_run,
        )
        for team, cron in zip(TEAMS, crons or ["*/2 * * * *"] * 3, strict=True)
    )
    return configured(*policies, limits=limits)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limits", "dry_run", "expected"),
    [
        (Limits(concurrent=1), False, "abca"),
        (Limits(concurrent=2), False, "abcabcab"),
        (Limits(min_gap=timedelta(minutes=2)), False, "abca"),
        (Limits(min_gap=timedelta(minutes=2)), True, "abca"),
    ],
)
def test_they_take_turns_as_planned_across_restarts(
    limits: Limits, dry_run: bool, expected: str
) -> None:
    scene = Scene(teams(limits, dry_run=dry_run), fill, Timings())
    until = START + timedelta(minutes=9)
    planned = forecast(scene.configuration, "scene", {}, START, until)
    assert "".join(kill.policy for kill in planned) == expected
    killed = ""
    scene.clock.advance(60)
    for number in range(4):
        rest = forecast(
            scene.configuration, "scene", {}, scene.now(), until, scene.ledger() if number else None
        )
        assert killed + "".join(kill.policy for kill in rest) == expected
        process = scene.process(f"p{number}").start()
        scene.run(120)
        killed += "".join(ended.intent.policy for ended in process.ended if ended.intent)
        process.stop()
    assert killed == expected


def test_check_warns_once_of_policies_that_take_turns() -> None:
    (warning,) = turn_warnings(teams(Limits(concurrent=1)), START)
    assert warning.startswith("a, b, c are due at the same time, and the limits allow 1 of them")
    overlapping = teams(Limits(per_hour=1), "0 10 * * TUE", "0 */2 * * *", "30 * * * *")
    (warning,) = turn_warnings(overlapping, START)
    assert warning.startswith("a, b are due")


@pytest.mark.parametrize(
    "configuration",
    [
        teams(Limits(concurrent=3)),
        teams(Limits(concurrent=1), dry_run=True),
        teams(Limits(concurrent=1), "0 * * * *", "20 * * * *", "40 * * * *"),
    ],
)
def test_check_does_not_warn_if_all_can_run(configuration: Configuration) -> None:
    assert not list(turn_warnings(configuration, START))


def test_a_policy_without_candidates_takes_no_turn_in_the_plan() -> None:
    until = START + timedelta(minutes=9)
    planned = forecast(teams(Limits(concurrent=1)), "scene", {}, START, until, idle={"a"})
    assert "".join(kill.policy for kill in planned if kill.policy != "a") == "bcbc"


@pytest.mark.parametrize(
    ("crons", "share"),
    [(["0 10 * * *"] * 3, 1 / 3), (["0 10 * * *", "0 10 * * *", "0 11 * * *"], 2 / 3)],
)
def test_turns_leave_a_share_of_the_attempts(crons: list[str], share: float) -> None:
    configuration = teams(Limits(concurrent=1), *crons)
    left = share_left_by_turns(configuration, configuration.policies, START)
    assert left == pytest.approx(share)
