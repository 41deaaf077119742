"""Days of the month, and the windows and schedules that use them."""

from calendar import monthrange
from datetime import UTC, date, datetime, timedelta
from pathlib import Path

import pytest

from chaosd.config.model import Policy
from chaosd.kill.expectation import expectation
from chaosd.loading.load import load_text
from chaosd.outputs.pages.calendar import Openness, twelve_months
from chaosd.schedule.month import parse_month_days
from chaosd.schedule.times import Rate, slots
from tests.cli.support import chaosd, config

FEBRUARY = datetime(2027, 2, 1, tzinfo=UTC)
FREEZE = "{allow: always, deny: [{name: month end, monthly: {days: last 3 days}}]}"


def written(windows: str = "{allow: always}", schedule: str = "{every: 1h}", more: str = "") -> str:
    return f"""
timezone: Europe/Berlin
windows: {windows}
policies: [{{name: web, target: pod, action: evict, schedule: {schedule}, cooldown: 0s, {more}}}]
"""


def policy(windows: str = "{allow: always}", schedule: str = "{every: 1h}") -> Policy:
    loaded = load_text(written(windows, schedule), {})
    assert loaded.configuration, loaded.problems
    return loaded.configuration.policies[0]


@pytest.mark.parametrize(
    ("text", "month", "expected"),
    [
        ("15", "2027-02", [15]),
        ("1st-3rd, 15th", "2027-02", [1, 2, 3, 15]),
        ("first 2 days", "2027-02", [1, 2]),
        ("31", "2027-04", []),
        ("last", "2028-02", [29]),
        ("Last  3 days", "2027-02", [26, 27, 28]),
        ("last 3 days", "2027-12", [29, 30, 31]),
        ("-2", "2027-04", [29]),
        ("-3 to -2", "2027-04", [28, 29]),
        ("27\u2013last day", "2027-02", [27, 28]),
        ("30-2", "2027-03", [1, 2, 30, 31]),
        ("-2..1", "2027-02", [1, 27, 28]),
        ("last Fri", "2027-04", [30]),
        ("last friday", "2027-09", [24]),
        ("last Sun", "2027-02", [28]),
        ("first Sun, 2nd Mon", "2027-02", [7, 8]),
        ("fifth Mon", "2027-02", []),
        ("fifth Mon", "2027-03", [29]),
    ],
)
def test_days_of_a_month(text: str, month: str, expected: list[int]) -> None:
    first = date.fromisoformat(f"{month}-01")
    numbers = range(1, monthrange(first.year, first.month)[1] + 1)
    days = parse_month_days(text)
    assert [number for number in numbers if first.replace(day=number) in days] == expected


@pytest.mark.parametrize(
    ("keys", "advice"),
    [
        *(
            (f"days: {days}", "write days such as 15, 1-5, last, last 3 days")
            for days in ("0", "32", "Fri", "5L", "last 0 days", "6th Mon", "-1 to -3", "'1,'", "''")
        ),
        ("days: []", "expected a list of days of the month"),
        ("days: [true]", "expected a list of days of the month"),
        ('days: 1, to: "00:00"', "the same time as from"),
        ('days: 1, from: "9:00", to: "5:00"', "write 17:00 or 05:00"),
    ],
)
def test_an_error_says_what_to_write(keys: str, advice: str) -> None:
    (problem,) = load_text(written(f"{{deny: [{{monthly: {{{keys}}}}}]}}"), {}).problems
    assert "windows.deny[0].monthly" in str(problem)
    assert advice in str(problem)


def test_windows_names_the_freeze_and_its_end(tmp_path: Path) -> None:
    file = config(tmp_path, written(FREEZE))
    answer = chaosd("windows", file, "--at", "2027-03-29 00:00", "-o", "json").json
    rule = "'month end' (last 3 days of each month, days in Europe/Berlin)"
    assert answer["because"] == [f"denied by {rule}"]
    assert (answer["open"], answer["nextChange"]) == (False, "2027-03-31T22:00:00Z")


def test_hours_may_pass_the_end_of_the_month(tmp_path: Path) -> None:
    night = '{allow: [{monthly: {days: [last], from: "22:00", to: "06:00"}}]}'
    file = config(tmp_path, written(night))
    answer = chaosd("windows", file, "--at", "2027-03-01 05:00", "-o", "json").json
    assert answer["because"] == ["inside last of each month, 22:00-06:00 Europe/Berlin"]
    assert answer["nextChange"] == "2027-03-01T05:00:00Z"


def planned_days(of: Policy, days: int) -> list[str]:
    planned = slots(of, "x", (), FEBRUARY, FEBRUARY + timedelta(days=days))
    return [f"{slot.at:%m-%d}" for slot in planned]


def test_nothing_is_planned_in_a_freeze() -> None:
    daily = policy(FREEZE, '{cron: "0 10 * * *"}')
    assert planned_days(daily, 29)[-3:] == ["02-24", "02-25", "03-01"]


def test_the_calendar_shows_a_freeze() -> None:
    months = twelve_months(FEBRUARY.date(), [policy(FREEZE)], None, (), FEBRUARY, "Europe/Berlin")
    days = [day for month in months[:2] for week in month.weeks for day in week if day]
    closed = [day.day.day for day in days if day.openness is Openness.CLOSED]
    assert closed == [26, 27, 28, 29, 30, 31]


@pytest.mark.parametrize(
    ("weekdays", "days", "expected"),
    [
        ("5L", 90, ["02-26", "03-26", "04-30"]),
        ("1#2", 50, ["02-08", "03-08"]),
        ("SAT-SUN", 7, ["02-06", "02-07"]),
        ("6-0", 7, ["02-06", "02-07"]),
        ("wed,sat-mon", 7, ["02-01", "02-03", "02-06", "02-07"]),
        ("7-1", 7, ["02-01", "02-07"]),
        ("SUN-TUE", 7, ["02-01", "02-02", "02-07"]),
    ],
)
def test_the_weekdays_of_cron(weekdays: str, days: int, expected: list[str]) -> None:
    assert planned_days(policy(schedule=f'{{cron: "0 10 * * {weekdays}"}}'), days) == expected


@pytest.mark.parametrize(
    ("windows", "schedule", "a_year"),
    [
        ("{allow: always}", '{cron: "0 10 * * 5#5"}', 4.2),
        ("{allow: [{monthly: {days: last Fri}}]}", '{cron: "0 10 * * FRI"}', 12),
        ("{allow: [{monthly: {days: 1}}]}", "{every: 1h}", 12 * 24),
        (FREEZE, "{every: 1h}", (365 - 36) * 24),
        (FREEZE, "{meanTimeBetweenKills: 7d}", (365 - 36) / 7),
    ],
)
def test_the_expected_kills_follow_the_month(windows: str, schedule: str, a_year: float) -> None:
    rates = [Rate("shop/Deployment/web", timedelta(days=7), timedelta(days=1))]
    a_week = expectation(policy(windows, schedule), 100, rates, FEBRUARY)
    assert a_week * 365 / 7 == pytest.approx(a_year, rel=0.02, abs=0.9)
