"""Policies that are due together take turns, in the daemon as in `plan` and `check`."""

from collections.abc import Iterator, Mapping
from datetime import timedelta
from itertools import product
from typing import Any

import pytest

from chaosd.config.model import Configuration, Limits, Policy, Select
from chaosd.config.take import Take
from chaosd.kill.admission import MAX_LATE
from chaosd.kill.forecast import forecast, share_left_by_turns, turn_warnings
from chaosd.ledger.turns import NO_TURN, Round, Turn, take_turn, with_wait
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from chaosd.schedule.times import Cron
from tests.support import scenarios
from tests.support.scenes.process import Process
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


def test_a_policy_without_candidates_costs_no_kill_in_the_plan() -> None:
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


type Search = tuple[bool, int]
"""Whether a policy has a victim, and for how many seconds it searches."""


def play(searches: Mapping[str, Search], limit: int, rounds: int) -> Iterator[tuple[str, str]]:
    """Yield each round's first policy, and those that kill. A round allows ``limit`` kills."""
    turns: dict[str, Turn] = {}
    for _ in range(rounds):
        this_round, elapsed, killers = Round(set(searches)), timedelta(0), ""
        line = sorted(searches, key=lambda name: turns.get(name, NO_TURN).number)
        first = line[0]
        while line and len(killers) < limit and elapsed <= MAX_LATE:
            staying = (
                it for it in line if not this_round.should_give_way(turns.get(it, NO_TURN), elapsed)
            )
            name = next(staying, line[0])
            line.remove(name)
            has_victim, seconds = searches[name]
            elapsed += timedelta(seconds=seconds)
            if has_victim and elapsed <= MAX_LATE:
                turns = take_turn(turns, name)
                this_round.note_kill(name)
                killers += name
            else:
                this_round.note_search(name, is_too_late=has_victim)
        turns = this_round.end(turns) if this_round.has_changes else turns
        yield first, killers


@pytest.mark.parametrize("limit", [1, 2, 4])
def test_each_policy_that_can_kill_does_so_whatever_the_others_find(limit: int) -> None:
    names = "abcd"
    for searches in product(product((True, False), (1, 16, 40)), repeat=len(names)):
        by_name = dict(zip(names, searches, strict=True))
        kills = [killers for _, killers in play(by_name, limit, 2 * len(names))]
        able = {name for name, (has_victim, took) in by_name.items() if has_victim and took < 40}
        for start in range(len(names) + 1):
            assert set("".join(kills[start : start + len(names)])) == able, (by_name, kills)


def test_policies_that_are_known_to_find_nothing_cost_no_round_and_still_come_first() -> None:
    searches = {"a": (True, 6)} | dict.fromkeys("bcdefghij", (False, 8))
    rounds = list(play(searches, limit=1, rounds=24))
    assert {killers for _, killers in rounds[4:]} == {"a"}
    assert {first for first, _ in rounds[4:]} >= set("bcdefghij")


def daily(name: str, namespace: str = "", cron: str = "0 10 * * *", **fields: Any) -> Policy:
    select = Select(namespaces=(namespace or name,), min_age=timedelta(0))
    return policy(name, schedule=Cron(cron), select=select, **fields)


class SlowWhenEmpty:
    """Makes each list of the Deployments in `empty` take 9 seconds. A search has two."""

    def __init__(self, scene: Scene) -> None:
        self._scene = scene

    def __call__(self, transport: Any) -> SlowWhenEmpty:
        self._transport = transport
        return self

    def send(self, method: str, path: str, *args: Any) -> Any:
        process = self._scene.processes[-1]
        if "attempts" in process.busy and "/empty" in path and path.endswith("/deployments"):
            for _ in range(9):
                self._scene.clock.advance(1)
                process.step_alone("lead")
        return self._transport.send(method, path, *args)


def live(scene: Scene, *hours: float) -> list[str]:
    """Start a new process before each of these hours after the start. Returns who killed then."""
    kills = []
    for hour in hours:
        scene.clock.set(START + timedelta(hours=hour, minutes=-1))
        process: Process = scene.process(f"p{hour}", through=SlowWhenEmpty(scene))
        process.start()
        scene.run(200)
        kills.append("".join(ended.intent.policy for ended in process.ended if ended.intent))
        process.stop()
        scene.processes.clear()
    return kills


def days(count: int) -> range:
    return range(24, 24 * count + 1, 24)


def silent(scene: Scene) -> dict[str, str]:
    misses = {name: turn.misses for name, turn in scene.ledger().turns.items()}
    return {name: it.reason for name, it in misses.items() if it and it.are_lasting}


def scene_of(*policies: Policy, **limits: Any) -> Scene:
    def with_empty(cluster: Cluster) -> None:
        fill(cluster)
        scenarios.namespace(cluster, "empty")

    return Scene(configured(*policies, limits=Limits(**limits)), with_empty, Timings())


@pytest.mark.slow
@pytest.mark.parametrize("dry_run", [False, True])
def test_slow_searches_that_find_nothing_starve_nobody(dry_run: bool) -> None:
    empty = (daily(name, "empty", dry_run=dry_run) for name in "xy")
    scene = scene_of(daily("a"), *empty, concurrent=1)
    assert live(scene, *days(6))[2:] == ["a"] * 4  # by then each has searched once
    assert silent(scene) == ({} if dry_run else {"x": "noCandidate", "y": "noCandidate"})


@pytest.mark.slow
def test_the_plan_has_the_same_searches_as_the_daemon() -> None:
    scene = scene_of(daily("a"), daily("b"), daily("x", "none"), concurrent=1)
    planned = forecast(scene.configuration, "scene", {}, START, START + timedelta(6), idle={"x"})
    admitted = ""
    for hour in days(6):
        before = scene.ledger().turns.get("x") if admitted else None
        (killer,) = live(scene, hour)
        has_searched = scene.ledger().turns["x"].number != (before or NO_TURN).number
        admitted += "x" * has_searched + killer
    assert admitted == "".join(kill.policy for kill in planned) == "abxabaxb"


@pytest.mark.slow
def test_two_policies_with_the_same_victim_alternate() -> None:
    scene = scene_of(daily("a"), daily("b", "a"), concurrent=2)
    assert live(scene, *days(4)) == ["a", "b", "a", "b"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cron", "limits", "hours"),
    [
        ("0 10 * * *", {"concurrent": 1}, days(4)),
        ("0 10,14 * * *", {"per_day": 1}, (24, 28, 48, 52, 72, 76)),
    ],
)
def test_waiting_for_a_turn_is_no_miss(cron: str, limits: Any, hours: Any) -> None:
    scene = scene_of(*(daily(team, cron=cron) for team in TEAMS), **limits)
    killers = ""
    for hour in hours:
        killers += "".join(live(scene, hour))
        assert not silent(scene)
    assert killers.startswith("abc")


@pytest.mark.slow
def test_a_policy_whose_limit_another_always_uses_up_earlier_is_silent() -> None:
    scene = scene_of(daily("a"), daily("b", cron="1 10 * * *"), per_hour=1)
    assert live(scene, *days(3)) == ["a"] * 3
    assert silent(scene) == {"b": "limitPerHour"}


@pytest.mark.slow
def test_a_policy_that_never_fits_beside_the_others_is_silent() -> None:
    later = "1 10 * * *"
    two = daily("b", cron=later, take=Take(2))
    scene = scene_of(daily("a", cron=later), two, daily("c"), per_hour=2)
    assert live(scene, *days(6)) == ["ca"] * 6
    assert silent(scene) == {"b": "limitPerHour"}


def test_a_wait_counts_once_and_not_for_ever() -> None:
    turns: dict[str, Turn] = {}
    for day in range(1, 5):
        at = START + timedelta(days=day)
        turns = with_wait(with_wait(turns, "a", at), "a", at)
        assert turns["a"].is_waiting(at, policies=3) is (day <= 3)
        assert not turns["a"].is_waiting(at + timedelta(days=1), policies=9)
    assert take_turn(turns, "a")["a"] == Turn(number=1)
