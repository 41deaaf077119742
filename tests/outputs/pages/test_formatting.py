"""Times, codes and numbers as people read them."""

from datetime import timedelta

import pytest

from chaosd.outputs.pages.page import away, clock, heading_and_detail, seconds, words
from chaosd.outputs.status import Obstacle, WhyNot
from chaosd.reasons import Code, Reason
from chaosd.text import several
from tests.outputs.scene import START
from tests.support.tables import named_rows


@named_rows(
    ("ahead", "shown"),
    {
        "now": (timedelta(0), "now"),
        "under a second": (timedelta(milliseconds=900), "now"),
        "seconds ahead": (timedelta(seconds=42), "in 42s"),
        "seconds ago": (timedelta(seconds=-42), "42s ago"),
        "minutes ahead": (timedelta(minutes=9, seconds=3), "in 9m3s"),
        "hours ahead": (timedelta(minutes=200, seconds=3), "in 3h20m"),
        "days ago": (timedelta(days=-3, minutes=-5), "3d ago"),
        "weeks ahead": (timedelta(days=40, hours=3), "in 40d"),
    },
)
def test_relative_times(ahead: timedelta, shown: str) -> None:
    """As exactly as people want to know."""
    assert away(START + ahead, START) == shown


@pytest.mark.parametrize(
    ("ahead", "shown"),
    [
        (timedelta(hours=2, seconds=5), "12:00:05"),
        (timedelta(days=3), "Nov 8, 10:00"),
        (timedelta(days=400), "2027-12-10 10:00"),
    ],
)
def test_a_time_shows_as_much_of_the_date_as_needed(ahead: timedelta, shown: str) -> None:
    """Today's without one, this year's without a year."""
    assert clock(START + ahead, START) == shown


@pytest.mark.parametrize(
    ("obstacle", "pair"),
    [
        (Obstacle.general(WhyNot.NO_POLICY, "there is none"), ("no policy", "there is none")),
        (Reason(Code.HALTED, "by ann: a: b"), ("halted", "by ann: a: b")),
        (Obstacle(Reason(Code.WINDOW_CLOSED)), ("window closed", "")),
        (
            Obstacle(Reason(Code.WINDOW_CLOSED, "outside"), "night"),
            ("night: window closed", "outside"),
        ),
        (
            Obstacle(Reason(Code.WINDOW_CLOSED, "outside"), "halted"),
            ("halted: window closed", "outside"),
        ),
        (
            Obstacle(Reason(Code.GONE, "something: else"), "night"),
            ("night: gone", "something: else"),
        ),
    ],
)
def test_reasons_of_a_status(obstacle: Obstacle | Reason, pair: tuple[str, str]) -> None:
    """A heading in words, and the detail as it stands."""
    assert heading_and_detail(obstacle) == pair


def test_every_reason_code_has_a_description() -> None:
    """No camelCase is left, and no two codes read alike."""
    shown = [heading_and_detail(Reason(code))[0] for code in Code]
    assert all(text == text.lower() for text in shown)
    assert len(set(shown)) == len(shown)


@pytest.mark.parametrize(
    ("value", "shown"), [(None, ""), (4.26, "4.3 s"), (41.7, "42 s"), (3601.2, "1h1s")]
)
def test_measured_seconds(value: float | None, shown: str) -> None:
    """With a tenth only where it says something."""
    assert seconds(value) == shown


def test_plurals() -> None:
    """One thing, or several; and words for codes that are none."""
    assert several(1, "kill") == "1 kill"
    assert several(1200, "policy", "policies") == "1,200 policies"
    assert words("notRecovered") == "not recovered"
