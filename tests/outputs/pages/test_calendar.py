"""What the calendar says of each day."""

from dataclasses import replace
from datetime import UTC, date, datetime

import pytest

from chaosd.history.days import DayOfKills, Days, IncompleteDays
from chaosd.kill.forecast import PlannedKill
from chaosd.outputs.pages.calendar import twelve_months
from chaosd.schedule.windows import parse_windows
from tests.outputs.scene import policy

ZONE = "Europe/Berlin"
NOW = datetime(2026, 3, 11, 12, tzinfo=UTC)
WINDOWS = ("Mon-Fri 09:00-12:00", "Wed 11:00-19:00; Sun 00:00-24:00")
COUNTED = Days(
    NOW,
    ZONE,
    (DayOfKills(date(2026, 3, 10), 2, {"web": 2}), DayOfKills(date(2026, 3, 3), 1, {"web": 1})),
    (IncompleteDays(None, date(2026, 3, 3), "the history begins"),),
)
PLANNED = (
    PlannedKill(datetime(2026, 3, 14, 23, 30, tzinfo=UTC), "web", "*"),
    PlannedKill(datetime(2026, 3, 16, 9, tzinfo=UTC), "team", "*", dry_run=True),
)


@pytest.mark.parametrize(
    ("day", "description"),
    [
        (2, "open 3 h, kills not known"),
        (3, "open 3 h, at least 1 kill"),
        (4, "open 10 h, no kills"),
        (7, "closed, no kills"),
        (10, "open 3 h, 2 kills"),
        (14, "closed"),
        (15, "open all day, 1 kill planned"),
        (16, "open 3 h, 1 dry run planned"),
        (29, "open all day"),  # of 23 hours
    ],
)
def test_a_day_in_words(day: int, description: str) -> None:
    policies = [replace(policy(), windows=parse_windows(text, ZONE)) for text in WINDOWS]
    months = twelve_months(date(2026, 2, 1), policies, COUNTED, PLANNED, NOW, ZONE)
    assert (len(months), months[-1].first) == (12, date(2027, 1, 1))
    march = [day for week in months[1].weeks for day in week if day]
    assert march[day - 1].describe(NOW.date()) == description
