"""A job on a schedule blames no victim, and only a real schedule excuses one."""

from random import Random

import pytest

from chaosd.history.records import Kill
from tests.measure.flapping import DAY, HOUR, judge

WEEK = 7 * DAY
VICTIMS = {"s": "shop/Deployment/stock", "m": "shop/Deployment/mail"}


@pytest.mark.parametrize(
    ("victims", "errors", "delay", "is_blamed"),
    [
        pytest.param("smsms", "x-x-x", 0, True, id="calm in the other victim's weeks"),
        pytest.param("smsms", "xxxxx", 0, False, id="a weekly job"),
        pytest.param("mmmsss", "---xxx", 0, False, id="a job that is newer than the calm kills"),
        pytest.param(
            "smsms", "xxxxx", 200, False, id="the other victim's kills come after the job"
        ),
    ],
)
def test_weekly_errors(victims: str, errors: str, delay: int, is_blamed: bool) -> None:
    bursts = [(week * WEEK + 10.0, 48) for week, mark in enumerate(errors) if mark == "x"]
    known: list[Kill] = []
    for week, letter in enumerate(victims):
        at = week * WEEK + (delay if letter == "m" else 0)
        known.append(judge({"shop/Deployment/cart": bursts}, at, VICTIMS[letter], known))
    others = known[-1].shown.traffic[VICTIMS["s"]].others
    assert others is not None
    assert bool(others.repeats) is is_blamed


def test_a_kill_that_was_counted_too_briefly_rules_out_no_job():
    bursts = [(week * WEEK + 150.0, 48) for week in range(11)]
    known: list[Kill] = []
    for week in range(11):
        victim, recovery = (VICTIMS["m"], 10) if week % 2 else (VICTIMS["s"], 90)
        known.append(judge({"shop/Deployment/cart": bursts}, week * WEEK, victim, known, recovery))
    others = known[-1].shown.traffic[VICTIMS["s"]].others
    assert (others.failing, others.repeats) == (1, 0)


def has_unexcused_errors(bursts, known=()):
    kill = judge({"shop/Deployment/cart": sorted(bursts)}, 0, VICTIMS["s"], known)
    return bool(kill.shown.traffic[VICTIMS["s"]].others.failing)


@pytest.mark.parametrize(("period", "minutes"), [(60, 1), (60, 10), (30, 3), (15, 2)])
def test_a_job_at_that_minute_of_every_hour_excuses_the_errors(period, minutes):
    starts = range(-25 * HOUR, 1, period * 60)
    assert not has_unexcused_errors(
        [(at + 10 + 60 * n, 48) for at in starts for n in range(minutes)]
    )


@pytest.mark.parametrize("minutes", [(), range(10, 60, 10), range(6, 57, 5)])
def test_one_outage_is_no_hourly_job_even_with_other_kills_in_it(minutes):
    outage = [(at, 40) for at in range(-3 * HOUR + 60, -HOUR + 120, 10)]
    times = (60 * minute - hours * HOUR for hours in (3, 2) for minute in minutes)
    known = [judge({}, at, VICTIMS["m"], []) for at in times]
    assert has_unexcused_errors([*outage, (10, 48)], known)


def test_a_crash_loop_of_some_hours_is_no_hourly_job():
    loop = [(at, 40) for at in range(-3 * HOUR - 600, -3000, 200)]
    assert has_unexcused_errors([*loop, (10, 48)])


def count_repeats_in_last(victims: str, bursts: list[tuple[float, int]], gap: float) -> int:
    """Evict the victims with these letters in turn, among the errors of one Service."""
    known: list[Kill] = []
    for number, victim in enumerate(f"shop/Deployment/{letter}" for letter in victims):
        known.append(judge({"shop/Deployment/cart": sorted(bursts)}, number * gap, victim, known))
    others = known[-1].shown.traffic[known[-1].workload].others
    assert others is not None
    return others.repeats


@pytest.mark.parametrize("gap", [150, 1800, HOUR])
@pytest.mark.parametrize("victims", ["xyababab", "xyabababa", "axbyaxbyaxbyab", "xybbbababa"])
def test_two_faulty_backends_of_one_caller_dont_hide_each_other(victims, gap):
    bursts = [(number * gap + 10, 48) for number, letter in enumerate(victims) if letter in "ab"]
    assert count_repeats_in_last(victims, bursts, gap) >= 3


@pytest.mark.parametrize("victims", ["ababab", "xababab"])
def test_errors_in_the_kills_of_half_the_other_victims_may_be_a_schedule(victims):
    bursts = [(number * 1800 + 10, 48) for number, letter in enumerate(victims) if letter in "ab"]
    assert not count_repeats_in_last(victims, bursts, 1800)


@pytest.mark.parametrize(("between", "repeats"), [([], 3), ([(6 * 150 + 130, 12)], 0)])
def test_errors_between_two_close_kills_end_the_calm(between, repeats):
    bursts = [(number * 150 + 10, 48) for number in (2, 5, 8)]
    assert count_repeats_in_last("xyaxyaxya", bursts + between, 150) == repeats


def test_a_steady_trickle_of_errors_ends_no_calm():
    random = Random(1)
    trickle = [(random.uniform(-2 * DAY, 5 * HOUR), 1) for _ in range(8000)]
    bursts = [(number * 1800 + 10, 24) for number in (3, 5, 7)]
    assert count_repeats_in_last("xyzaxaya", bursts + trickle, 1800) == 3
