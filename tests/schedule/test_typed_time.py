"""Times as people type and paste them."""

import subprocess
import sys
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.history.gaps import to_minute
from chaosd.outputs.pages.page import away, clock, stamp
from chaosd.schedule.typed_time import read_span, read_time
from chaosd.text import local

NOW = datetime(2027, 1, 8, 4, 0, tzinfo=UTC)
"""Friday, but still Thursday at 20:00 in ``ZONE``."""
ZONE = "America/Los_Angeles"


def read(text: str, zone: str = ZONE, now: datetime = NOW) -> str:
    return f"{read_time(text, now, zone, prefers_past=True).first:%F %R}"


@pytest.mark.parametrize(
    ("text", "in_utc"),
    [
        *((text, "2027-01-07 22:05") for text in ("14:05", "2:05 PM", "today at 2:05pm")),
        ("21:00", "2027-01-07 05:00"),
        ("9 AM", "2027-01-07 17:00"),
        ("03:00 UTC", "2027-01-08 03:00"),
        ("05:00 utc", "2027-01-07 05:00"),
        ("03:00 UTC+2", "2027-01-08 01:00"),
        ("03:00 CET", "2027-01-08 02:00"),
        ("03:00 Europe/Berlin", "2027-01-08 02:00"),
        ("7:00 PM PST", "2027-01-08 03:00"),
        ("Yesterday 14:05", "2027-01-06 22:05"),
        ("yesterday 14:05 UTC", "2027-01-07 14:05"),
        ("Thursday 14:05", "2027-01-07 22:05"),
        ("Monday 14:05", "2027-01-04 22:05"),
        ("Dec 24, 14:05", "2026-12-24 22:05"),
        ("24.12.2026 14:05", "2026-12-24 22:05"),
        ("12/24/2026, 2:05:00 PM", "2026-12-24 22:05"),
        ("2026/03/04 9:05", "2026-03-04 17:05"),
        ("2026-03-04 09:05 UTC", "2026-03-04 09:05"),
        ("Wed 2026-03-04 09:05:00 Europe/London", "2026-03-04 09:05"),
        ("10 minutes ago", "2027-01-08 03:50"),
        ("2h13m ago", "2027-01-08 01:47"),
        ("now", "2027-01-08 04:00"),
        ("2027-01-07T14:05:00.123456789Z", "2027-01-07 14:05"),
        ("2027-01-07 14:05:00 +0100 CET", "2027-01-07 13:05"),  # Go
        ("2027-01-07 14:05:00 +0800 CST", "2027-01-07 06:05"),
        ("2027-01-07 14:05:00.123 +0000 UTC m=+1.2", "2027-01-07 14:05"),
        ("2026-07-01 14:05 ET", "2026-07-01 18:05"),
        ("Jan 7, 21:00", "2027-01-08 05:00"),  # an hour ahead, and not a year ago
        ("Thu, 07 Jan 2027 14:05:00 -0500", "2027-01-07 19:05"),  # kubectl describe
        ("Thu Jan  7 14:05:00 UTC 2027", "2027-01-07 14:05"),  # date
        *((text, "2027-01-05 03:53") for text in ("1799121200", "1799121200000")),
    ],
)
def test_a_time_is_read(text: str, in_utc: str) -> None:
    assert read(text) == in_utc


@pytest.mark.parametrize("zone", ["UTC", ZONE, "Asia/Kolkata", "America/Argentina/Buenos_Aires"])
@pytest.mark.parametrize("hours", [0, 0.1, 3, 23, 27, 100, 24 * 21, 24 * 300])
def test_every_time_that_chaosd_prints_is_read_back(zone: str, hours: float) -> None:
    at, now = NOW - timedelta(hours=hours), NOW.astimezone(ZoneInfo(zone))
    shown = clock(at, now)
    printed = (shown, f"{shown} {away(at, now)}", f"{shown} ({away(at, now)})")
    for text in (*printed, stamp(at), to_minute(at, zone)):
        assert read(text, zone) == f"{at:%F %R}", text


@pytest.mark.parametrize(
    "text", ["yesterday", "Jan 6", "2027-01-06", "Wednesday", "6 January 2027"]
)
def test_a_day_is_all_of_it(text: str) -> None:
    first, last, is_day = read_time(text, NOW, ZONE, prefers_past=True)
    assert (f"{first:%d %T}", f"{last:%d %T}", is_day) == ("06 08:00:00", "07 07:59:59", True)


@pytest.mark.parametrize("day", ["2027-01-01", "2027-03-01", "2027-08-01", "2027-12-31"])
def test_the_last_and_the_next_time_are_found_across_months(day: str) -> None:
    now = datetime.fromisoformat(f"{day}T09:30Z")
    yesterday, tomorrow = (now.replace(minute=0) + timedelta(days=days) for days in (-1, 1))
    for text in ("14:05", "2:05pm", "yesterday 14:05", f"{yesterday:%A} 14:05"):
        assert read(text, "UTC", now) == f"{yesterday:%F} 14:05", text
    for text in ("tomorrow 9am", f"{tomorrow:%A} 9:00", f"{tomorrow:%b %d} 9:00"):
        assert read_time(text, now, "UTC").first == tomorrow, text
    assert read_time("8:00", now, "UTC").first == now - timedelta(minutes=90)
    assert read_time("yesterday 9:00", now, "UTC").first == yesterday


def test_a_time_in_the_repeated_hour_is_today_once_it_has_first_passed() -> None:
    now = datetime(2026, 10, 25, 1, 30, tzinfo=UTC)
    assert read("02:45", "Europe/Berlin", now) == "2026-10-25 00:45"


def test_a_distance_is_real_time_when_the_clocks_change() -> None:
    assert read("3h ago", "Europe/Berlin", datetime(2026, 10, 25, 2, tzinfo=UTC)).endswith("23:00")


def test_a_shared_abbreviation_is_that_of_the_configured_zone() -> None:
    assert read("2027-01-07 14:05 IST", "Asia/Kolkata") == "2027-01-07 08:35"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("03/04/2027", "may be March 4 or April 3: write 2027-03-04 or 2027-04-03"),
        ("1/7/2027, 2:05:00 PM", "may be January 7 or July 1"),
        ("03.04.26 14:05", "may be March 4 or April 3"),
        ("03/04", "may be March 4 or April 3"),
        ("14:05 IST", "several time zones are called IST"),
        ("14:05 bst", "several time zones are called BST"),
        *((text, "may be a range of hours") for text in ("2-3pm", "14-15", "yesterday 9 - 11")),
        *((text, "is not a time") for text in ("yesterday 14.05", "today 9")),
        *((text, "is not a time") for text in ("Jan 7 14", "7 Jan 14h", "26-12-24 14:05")),
        ("09:00-12:00", "may be a range of hours"),
        ("2027-01-07 09:00-12:00", "may be a range of hours"),
        *((text, "is not a time") for text in ("14", "1405", "January", "last night", "soon", "")),
        *((text, "is not a time") for text in ("25:00", "2027-13-01", "2027-02-30", "9" * 200)),
        ("14:05 Mars/Olympus", "is not a time"),
        ("0001-01-01", "out of range"),
    ],
)
def test_nothing_is_guessed(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        read(text)


_PIECES = "0 1 12 31 99 2027 99999999999 : - / . + T Z UTC Jan ago years pm yesterday Europe ٣ ²"


@pytest.mark.slow
@given(st.lists(st.sampled_from([*_PIECES.split(), " ", " "]), max_size=8).map("".join))
def test_any_text_is_read_or_gets_a_hint(text: str) -> None:
    try:
        read(text)
    except ValueError as error:
        assert str(error).startswith("is "), error  # noqa: PT017


@pytest.mark.realtime
def test_the_library_is_loaded_only_for_what_is_not_iso_8601() -> None:
    program = (
        "import sys, datetime, chaosd.daemon.web_routes, chaosd.schedule.typed_time as it\n"
        "it.read_time('2027-01-07 14:05', datetime.datetime.now(datetime.UTC), 'UTC')\n"
        "sys.exit('dateparser' in sys.modules)"
    )
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize(
    "zone",
    [
        *("US/Eastern", "Japan", "CET", "EST5EDT", "Etc/GMT+5", "GB-Eire", "Africa/Algiers"),
        *("America/Port-au-Prince", "America/Sao_Paulo", "Asia/Manila", "Asia/Kathmandu"),
        *("Asia/Singapore", "Pacific/Guam", "Asia/Shanghai"),
    ],
)
@pytest.mark.parametrize("days", [3, 180])
def test_the_name_and_the_abbreviation_of_any_zone_are_read(zone: str, days: int) -> None:
    at = NOW - timedelta(days=days)
    there = at.astimezone(ZoneInfo(zone))
    for text in (local(at, zone), to_minute(at, zone), f"{there:%a %b %e %T %Z %Y}"):
        assert read(text, zone) == f"{at:%F %R}", text
    assert read(local(at, zone), "UTC") == f"{at:%F %R}"
    assert read(f"{there:%R %Z}", zone, at) == f"{at:%F %R}"


@pytest.mark.parametrize(
    ("text", "hours"),
    [
        *((text, 24) for text in ("24h", "1 day", "last 24 hours", "in the past day", "now-24h")),
        *((text, 1) for text in ("1h", "last hour", "Last 60m", "since 1h", "since 1 hour ago")),
        *((text, 16) for text in ("since 04:00", "after 4am", "From 4 AM", "since 12:00 UTC")),
        ("since yesterday", 44),
    ],
)
@pytest.mark.parametrize("is_start", [False, True])
def test_a_duration_or_a_start_reaches_until_now(text: str, hours: int, is_start: bool) -> None:
    assert read_span(text, NOW, ZONE, is_start=is_start) == (NOW - timedelta(hours=hours), NOW)


@pytest.mark.parametrize(
    "text", ["before 4am", "until 04:00", "4am or after", "an hour", "1 month", "30m1h", "0s"]
)
def test_a_span_that_is_not_understood_is_not_taken_for_a_moment(text: str) -> None:
    with pytest.raises(ValueError, match="or a duration like 24h"):
        read_span(text, NOW, ZONE, is_start=False)


@pytest.mark.parametrize(
    ("text", "now"),
    [
        *((text, NOW) for text in ("20:01", "8:30pm", "since 20:01", "Thursday 20:01", "in 5m")),
        ("04:01 UTC", NOW),
        ("00:01", NOW + timedelta(hours=3, minutes=59)),
    ],
)
def test_a_time_that_comes_soon_is_not_taken_for_an_earlier_day(text: str, now: datetime) -> None:
    with pytest.raises(ValueError, match="which is in the future"):
        read_span(text, now, ZONE, is_start=False)
