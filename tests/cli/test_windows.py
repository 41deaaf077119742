"""``chaosd windows``."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from tests.cli.support import EXAMPLES, Answer, chaosd, config

BASE = """
dryRun: false
timezone: {zone}
windows:
  allow: {allow}
  deny: {deny}
policies:
  - name: web
    target: pod
    action: evict
    schedule: {{every: 1h}}
    windows: {{deny: [{{name: lunch, weekly: {{days: Mon-Sun, from: "12:00", to: "13:00"}}}}]}}
"""
OFFICE = '[{weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}}]'
FREEZE = "[{name: year end, dates: {first: 2026-12-18, last: 2027-01-04}}]"

TABLE = [
    # zone, allow, deny, at, open, next change
    ("UTC", "always", "[]", "2026-11-23T08:00:00Z", True, None),
    ("UTC", OFFICE, "[]", "2026-11-23T08:59:59Z", False, "2026-11-23T09:00:00Z"),
    ("Europe/Berlin", OFFICE, "[]", "2026-11-23T09:00:00+01:00", True, "2026-11-23T16:00:00Z"),
    ("UTC", OFFICE, FREEZE, "2026-12-31T12:00:00Z", False, "2027-01-05T09:00:00Z"),
]


def asked(folder: Path, at: str, *more: str, **parts: str) -> Answer:
    values = {"zone": "UTC", "allow": OFFICE, "deny": "[]", **parts}
    return chaosd("windows", config(folder, BASE.format(**values)), "--at", at, *more)


@pytest.mark.parametrize(("zone", "allow", "deny", "at", "is_open", "change"), TABLE)
def test_the_table(
    tmp_path: Path, zone: str, allow: str, deny: str, at: str, is_open: bool, change: str | None
) -> None:
    """Open or not, and until when."""
    answer = asked(tmp_path, at, "--output", "json", zone=zone, allow=allow, deny=deny)
    assert answer.code == 0
    assert set(answer.json) == {"open", "because", "nextChange"}
    assert (answer.json["open"], answer.json["nextChange"]) == (is_open, change)


def test_the_reason_names_the_closing_window(tmp_path: Path) -> None:
    """A denial by its name, and the allow windows that do not hold the time."""
    answer = asked(tmp_path, "2026-12-19T12:00:00Z", "-o", "json", deny=FREEZE)
    denied, outside = answer.json["because"]
    assert denied == "denied by 'year end' (2026-12-18 to 2027-01-04 UTC)"
    assert outside.startswith("outside every allow window (Mon-Fri 09:00-17:00 UTC)")


def test_one_policys_windows_are_narrower(tmp_path: Path) -> None:
    """Its lunch is its own; the global windows are open at noon."""
    at = "2026-11-23T12:30:00Z"
    assert asked(tmp_path, at, "-o", "json").json["open"] is True
    own = asked(tmp_path, at, "-o", "json", "--policy", "web")
    assert own.json["open"] is False
    assert "lunch" in own.json["because"][0]


def test_text_says_it_in_local_time_and_in_utc(tmp_path: Path) -> None:
    """A person in Berlin and a log in UTC mean the same instant."""
    answer = asked(tmp_path, "2026-11-23T08:30:00Z", zone="Europe/Berlin")
    first, why, then = answer.out.splitlines()
    assert first.startswith("open for all policies at Mon 2026-11-23 09:30:00 Europe/Berlin")
    assert "inside Mon-Fri 09:00-17:00 Europe/Berlin" in why
    assert "closes at Mon 2026-11-23 17:00:00 Europe/Berlin (Mon 2026-11-23 16:00:00 UTC)" in then


@pytest.mark.parametrize("at", ["soon", "2026-11-23T25:00:00Z", "2026-02-30T10:00:00Z", ""])
def test_an_invalid_time_gets_a_hint(tmp_path: Path, at: str) -> None:
    """Like all wrong input, in one sentence."""
    answer = asked(tmp_path, at, "-o", "json")
    assert (answer.code, answer.out) == (2, "")
    assert f"--at {at!r} is not a time: write one like 20" in answer.err


def test_a_time_without_an_offset_uses_the_configured_zone(tmp_path: Path) -> None:
    """As all times that people see: it can be copied from there."""
    answer = asked(tmp_path, "2026-11-23 09:00", "-o", "json", zone="Europe/Berlin")
    assert (answer.json["open"], answer.json["nextChange"]) == (True, "2026-11-23T16:00:00Z")


def test_an_unknown_policy_is_an_error(tmp_path: Path) -> None:
    """The known ones are named."""
    answer = asked(tmp_path, "2026-11-23T08:00:00Z", "--policy", "wbe")
    assert answer.code == 2
    assert "there is no policy 'wbe'" in answer.err
    assert "chaosd.yaml has web" in answer.err


def test_the_time_defaults_to_now(tmp_path: Path) -> None:
    """The next change of what is always half an hour away lies ahead of now."""
    allow = (
        "["
        + ", ".join(
            f'{{weekly: {{days: Mon-Sun, from: "{hour:02d}:00", to: "{hour:02d}:30"}}}}'
            for hour in range(24)
        )
        + "]"
    )
    path = config(tmp_path, BASE.format(zone="UTC", allow=allow, deny="[]"))
    before = datetime.now(UTC)
    change = datetime.fromisoformat(chaosd("windows", path, "-o", "json").json["nextChange"])
    assert before <= change <= datetime.now(UTC) + timedelta(minutes=30)


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.name)
def test_every_example_opens_some_time_and_closes_some_time(path: Path) -> None:
    """Monday noon in June is open, or the answer says when the next opening is."""
    answer = chaosd("windows", path, "--at", "2027-06-07T10:00:00Z", "-o", "json")
    assert answer.code == 0
    assert answer.json["open"] or answer.json["nextChange"]
    assert answer.json["because"]


@pytest.mark.parametrize("at", ["0001-01-01T00:00Z", "2199-01-01 00:00"])
def test_a_year_out_of_range_is_told_the_range(tmp_path: Path, at: str) -> None:
    answer = asked(tmp_path, at)
    assert (answer.code, "write a year from 1971 to 2198" in answer.err) == (2, True)
