"""Errors at the same time of each week blame a victim only if other kills rule out a weekly job."""

import pytest

from chaosd.history.records import Kill
from chaosd.measure.traffic.count import Window
from tests.measure import flapping
from tests.measure.flapping import COUNTER, DAY, judge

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


def test_a_kill_that_was_counted_too_briefly_rules_out_no_job(monkeypatch):
    bursts = [(week * WEEK + 150.0, 48) for week in range(11)]
    known: list[Kill] = []
    for week in range(11):
        victim, recovery = (VICTIMS["m"], 10) if week % 2 else (VICTIMS["s"], 90)
        monkeypatch.setattr(flapping, "SECONDS", Window(recovery).end_seconds([COUNTER]))
        known.append(judge({"shop/Deployment/cart": bursts}, week * WEEK, victim, known))
    others = known[-1].shown.traffic[VICTIMS["s"]].others
    assert (others.failing, others.repeats) == (1, 0)
