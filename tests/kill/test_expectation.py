"""How many kills a week to expect."""

import dataclasses
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from chaosd.config.model import Action, Configuration, Limits, Policy, Select, TargetKind
from chaosd.kill.expectation import cap_by_global_limits, expectation, kill_intervals
from chaosd.kill.forecast import forecast
from chaosd.ledger.ledger import Ledger
from chaosd.schedule.times import Cron, Every, MeanTime, Rate, Schedule
from chaosd.schedule.windows import Dates, Weekly, Windows
from tests.support.tables import named_rows

NOW = datetime(2026, 3, 2, tzinfo=UTC)
HOUR, DAY = timedelta(hours=1), timedelta(days=1)
ALWAYS = Windows("UTC")
OFFICE = Windows("UTC", ((Weekly(frozenset(range(5)), 9 * 3600, 17 * 3600),),))
SHUT = Windows("UTC", ((Weekly(frozenset({0}), 9 * 3600, 9 * 3600 + 300),),))
NO_LIMITS = Limits()


def policy(schedule: Schedule, windows: Windows = ALWAYS, **changes: Any) -> Policy:
    made = Policy(
        name="web",
        target=TargetKind.POD,
        action=Action.EVICT,
        schedule=schedule,
        select=Select(),
        windows=windows,
        limits=NO_LIMITS,
        cooldown=timedelta(0),
        dry_run=False,
    )
    return dataclasses.replace(made, **changes)


def test_a_leap_day_is_expected_in_any_year() -> None:
    now = datetime(2028, 3, 1, tzinfo=UTC)
    assert expectation(policy(Cron("0 10 29 2 *")), 5, (), now) == pytest.approx(1 / 209)


def rates(n: int, mean: timedelta, gap: timedelta) -> list[Rate]:
    return [Rate(f"shop/Deployment/w{number}", mean, gap) for number in range(n)]


@named_rows(
    ("made", "eligible", "kills"),
    {
        "hourly": (policy(Every(HOUR)), 5, 168),
        "hourly in office hours": (policy(Every(HOUR), OFFICE), 5, 5 * 8 - 5 / 6),
        "every 20s in office hours": (
            policy(Every(timedelta(seconds=20)), OFFICE),
            5,
            5 * 1440 - 150,
        ),
        "daily in office hours": (policy(Every(DAY), OFFICE), 5, 5),
        "weekly in office hours": (policy(Every(7 * DAY), OFFICE), 5, 1),
        "closed window": (policy(Every(HOUR), SHUT), 5, 0),
        "two at a time": (policy(Every(HOUR), count=2), 5, 336),
        "nothing eligible": (policy(Every(HOUR)), 0, 0),
        "cooldown in a window": (policy(Every(HOUR / 6), OFFICE, cooldown=HOUR), 2, 70),
        "cooldown of one interval": (policy(Every(HOUR), cooldown=HOUR), 1, 84),
        "the same with cron": (policy(Cron("0 * * * *"), cooldown=HOUR), 1, 84),
        "two take turns": (policy(Every(HOUR), cooldown=HOUR), 2, 168),
        "cooldown between slots": (policy(Every(2 * HOUR), cooldown=3 * HOUR), 1, 42),
        "cooldown in a burst": (policy(Cron("*/10 9 * * *"), cooldown=HOUR), 2, 14),
        "cooldown": (policy(Every(HOUR), cooldown=7 * HOUR), 2, 42),
        "daily limit": (policy(Every(HOUR), limits=Limits(per_day=3)), 5, 21),
        "minimum gap": (policy(Every(HOUR), limits=Limits(min_gap=timedelta(hours=8))), 5, 21),
        "daily limit in office hours": (
            policy(Every(HOUR), OFFICE, limits=Limits(per_day=3)),
            5,
            21,
        ),
        "hourly limit": (policy(Every(timedelta(minutes=10)), limits=Limits(per_hour=2)), 5, 336),
        "weekly cron": (policy(Cron("0 10 * * TUE"), OFFICE), 5, 1),
        "cron outside the window": (policy(Cron("0 3 * * *"), OFFICE), 5, 0),
        "hourly cron": (policy(Cron("0 * * * *"), OFFICE), 5, 40),
        "cron every minute": (policy(Cron("* * * * *")), 5, 7 * 1440),
    },
)
def test_expected_kills_of_a_scheduled_policy(made: Policy, eligible: int, kills: float) -> None:
    """Slots count where they are open for kills, and limits, cooldown and candidates bound them."""
    result = expectation(made, eligible, [], NOW)
    assert result == pytest.approx(kills, rel=0.03, abs=0.02)


def test_mean_times_add_up_over_workloads() -> None:
    """Ten workloads at five days each are fourteen kills a week, whatever the windows."""
    schedule = MeanTime(5 * DAY, 12 * HOUR)
    some = rates(10, 5 * DAY, 12 * HOUR)
    assert expectation(policy(schedule, OFFICE), 10, some, NOW) == pytest.approx(14)
    assert expectation(policy(schedule, SHUT), 10, some, NOW) == 0


@pytest.mark.parametrize(
    "made",
    [
        policy(MeanTime(2 * DAY, 12 * HOUR), OFFICE),
        policy(Every(2 * HOUR, HOUR), OFFICE),
        policy(Every(31 * HOUR), OFFICE),
        policy(Every(90 * HOUR, 40 * HOUR), OFFICE),
        policy(Cron("30 8-18 * * *"), OFFICE),
    ],
)
def test_the_expectation_matches_the_forecast(made: Policy) -> None:
    """Over forty weeks a forecast makes about as many kills as were expected."""
    weeks = 40
    configuration = Configuration(
        windows=made.windows, policies=(made,), dry_run=False, limits=NO_LIMITS
    )
    some = rates(6, 2 * DAY, 12 * HOUR)
    until = NOW + timedelta(weeks=weeks)
    kills = forecast(configuration, "seed", {"web": some}, NOW, until, Ledger())
    assert sum(1 for _ in kills) / weeks == pytest.approx(expectation(made, 6, some, NOW), rel=0.12)


def test_a_change_freeze_does_not_alter_the_typical_week() -> None:
    """Dates that are shut now leave the expectation as it is."""
    frozen = dataclasses.replace(
        policy(Cron("0 10 * * TUE")),
        windows=Windows("UTC", (), (Dates(NOW.date(), (NOW + 90 * DAY).date()),)),
    )
    assert expectation(frozen, 5, [], NOW) == pytest.approx(1, rel=0.03)


def test_global_limits_bound_the_sum_of_all_policies() -> None:
    """The sum of all policies is cut at what an hour or a day lets through."""
    asked = 150
    made = policy(Every(HOUR))
    configuration = Configuration(windows=ALWAYS, policies=(made,), limits=Limits(per_day=10))
    assert cap_by_global_limits(configuration, asked) == 70
    assert cap_by_global_limits(dataclasses.replace(configuration, limits=NO_LIMITS), asked) == 150


@pytest.mark.parametrize(
    ("made", "workloads", "hours"),
    [
        (policy(Every(HOUR)), 0, 1),
        (policy(Every(HOUR), cooldown=7 * HOUR), 0, 1),
        (policy(Every(2 * HOUR), OFFICE), 0, 40 / (20 - 5 / 12)),
        (policy(Cron("0 10 * * TUE"), OFFICE), 0, 40),
        (policy(Every(HOUR), count=2), 0, 0.5),
        (policy(Every(HOUR), limits=Limits(per_day=6)), 0, 4),
        (policy(MeanTime(5 * DAY, 12 * HOUR), OFFICE), 10, 40 / 14),
    ],
)
def test_the_interval_counts_open_time(made: Policy, workloads: int, hours: float) -> None:
    """A closed night is not waiting: hours of open windows are divided by the kills in them."""
    configuration = Configuration(windows=made.windows, policies=(made,), limits=NO_LIMITS)
    known = {"web": rates(workloads, 5 * DAY, 12 * HOUR)} if workloads else {}
    (interval,) = kill_intervals(configuration, known, NOW).values()
    assert interval / 3600 == pytest.approx(hours, rel=0.03)


@pytest.mark.parametrize(
    "made",
    [
        policy(Every(HOUR), SHUT),
        policy(MeanTime(5 * DAY, 12 * HOUR)),
        policy(Cron("0 3 * * *"), OFFICE),
    ],
)
def test_where_nothing_is_expected_there_is_no_interval(made: Policy) -> None:
    """Windows too short, no workload with a rate, or slots outside the windows."""
    assert (
        kill_intervals(
            Configuration(windows=made.windows, policies=(made,), limits=NO_LIMITS), {}, NOW
        )
        == {}
    )


def test_the_global_limits_stretch_every_interval() -> None:
    """Two policies that want 24 kills a day each and may have 12 together get one in 4 hours.
    Dry runs are counted apart."""
    both = (policy(Every(HOUR)), policy(Every(HOUR), name="api"))
    configuration = Configuration(windows=ALWAYS, policies=both, limits=Limits(per_day=12))
    intervals = kill_intervals(configuration, {}, NOW)
    assert intervals == {"web": pytest.approx(4 * 3600), "api": pytest.approx(4 * 3600)}
    other = dataclasses.replace(both[1], dry_run=True)
    apart = dataclasses.replace(configuration, policies=(both[0], other))
    intervals = kill_intervals(apart, {}, NOW)
    assert intervals == {"web": pytest.approx(2 * 3600), "api": pytest.approx(2 * 3600)}
