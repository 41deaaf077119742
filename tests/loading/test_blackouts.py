"""Deny rules as people write them: with hours, with holidays, and pasted from web pages."""

import re
from datetime import UTC, datetime

import pytest

from chaosd.loading.load import LoadResult, load_text
from chaosd.schedule.period import BOUNDARY_PATTERN
from chaosd.schedule.windows import describe, open_intervals, opening, subtract

NOW = datetime(2027, 1, 10, tzinfo=UTC)
LATER = datetime(2028, 6, 1, tzinfo=UTC)


def load(*rules: str) -> LoadResult:
    deny = ", ".join(f"{{{rule}}}" for rule in rules)
    return load_text(f"timezone: Europe/Berlin\nwindows: {{deny: [{deny}]}}\npolicies: []", {}, NOW)


def dates(first: str, last: str) -> str:
    return f'dates: {{first: "{first}", last: "{last}"}}'


@pytest.mark.parametrize(
    ("first", "last", "closed"),
    [
        ("2027-06-11", "2027-06-14", "2027-06-10 22:00/2027-06-14 22:00"),
        ("2027-06-11 15:00", "2027-06-14 08:00", "2027-06-11 13:00/2027-06-14 06:00"),
        ("2027/6/11 3pm", "2027-06-11T16:30:00", "2027-06-11 13:00/2027-06-11 14:30"),
        ("2027-06-11 15:00", "2027-06-11", "2027-06-11 13:00/2027-06-11 22:00"),
        ("2027-06-11 15:00", "2027-06-11 24:00", "2027-06-11 13:00/2027-06-11 22:00"),
        ("2027-06-11", "2027-06-14 08:00", "2027-06-10 22:00/2027-06-14 06:00"),
        ("2027-06-11T15:00+05:30", "2027-06-11 08:00 -0400", "2027-06-11 09:30/2027-06-11 12:00"),
        ("2027-06-12T01:00+14:00", "2027-06-11T24:00Z", "2027-06-11 11:00/2027-06-12 00:00"),
        ("2027-06-11T00:00:00Z", "2027-06-14T00:00Z", "2027-06-11 00:00/2027-06-14 00:00"),
        ("2027-06-11T03:00-04:00", "2027-06-11T09:00-04:00", "2027-06-11 07:00/2027-06-11 13:00"),
        ("2027-06-11T12:00Z", "2027-06-11 22:00:00-06:00", "2027-06-11 12:00/2027-06-12 04:00"),
        ("2027-06-11T12:00Z", "2027-06-11 22:00:00-0600", "2027-06-11 12:00/2027-06-12 04:00"),
        ("2027-06-11T12:00Z", "2027-06-11T22:00-0600", "2027-06-11 12:00/2027-06-12 04:00"),
        # The clocks skip 02:30 in March, and show it twice in October.
        ("2027-03-26 15:00", "2027-03-29 08:00", "2027-03-26 14:00/2027-03-29 06:00"),
        ("2027-03-28 02:30", "2027-03-28 04:00", "2027-03-28 01:00/2027-03-28 02:00"),
        ("2027-10-31 02:15", "2027-10-31 02:45", "2027-10-31 00:15/2027-10-31 01:45"),
        ("12-23 12:00", "01-02", "2027-12-23 11:00/2028-01-02 23:00"),
        ("12-31 12:00", "12-31", "2027-12-31 11:00/2027-12-31 23:00"),
        ("02-29 10:00", "02-29 12:00", "2028-02-29 09:00/2028-02-29 11:00"),
        (
            "12-23 12:00",
            "01-11 08:00",
            "2027-01-10 00:00/2027-01-11 07:00,2027-12-23 11:00/2028-01-11 07:00",
        ),
    ],
)
def test_the_closed_times_in_utc(first: str, last: str, closed: str) -> None:
    windows = load(dates(first, last)).configuration.windows
    gaps = subtract([(NOW, LATER)], [*open_intervals(windows, NOW, LATER)])
    assert ",".join(f"{start:%F %R}/{end:%F %R}" for start, end in gaps) == closed
    assert re.fullmatch(BOUNDARY_PATTERN, first), "Helm would reject it"
    assert re.fullmatch(BOUNDARY_PATTERN, last), "Helm would reject it"


@pytest.mark.parametrize(
    ("first", "last", "words"),
    [
        ("2027-06-11 3pm", "2027-06-14", "2027-06-11 15:00 to 2027-06-14 Europe/Berlin"),
        (
            "2027-06-11T15:00Z",
            "2027-06-14T08:00+02:00",
            "2027-06-11 15:00Z to 2027-06-14 08:00+02:00",
        ),
        (
            "2027-06-11T03:00-04:00",
            "2027-06-11T09:00-04:00",
            "2027-06-11T03:00-04:00 to 2027-06-11T09:00-04:00",
        ),
        ("2027-06-11", "2027-06-14", "2027-06-11 to 2027-06-14 Europe/Berlin"),
        ("12-23 12:00", "01-02", "12-23 12:00 to 01-02 Europe/Berlin each year"),
    ],
)
def test_a_rule_names_the_zone_of_its_times(first: str, last: str, words: str) -> None:
    [rule] = load(dates(first, last)).configuration.windows.deny
    assert describe(rule, "Europe/Berlin") == words


@pytest.mark.parametrize(
    ("first", "last", "advice"),
    [
        ("2027-06-11 15:00", "2027-06-11 15:00", "isn't after first"),
        ("2027-06-11 15:00", "2027-06-10", "isn't after first"),
        ("12-24 15:00", "12-24 08:00", "12-24 08:00 isn't after first, 12-24 15:00"),
        ("2027-06-11 15:00Z", "2027-06-14 08:00", "or neither with an offset"),
        ("2027-06-11 15:00Z", "2027-06-14", "or neither with an offset"),
        ("2027-06-11 15:00 CEST", "2027-06-14", "unknown offset 'CEST'"),
        ("2027-06-11 24:00", "2027-06-14", "from 00:00 to 23:59"),
        ("2027-06-11", "2027-06-14 23:59:59", "write HH:MM"),
        ("12-24 15:00Z", "12-27", "remove the offset, or add the year"),
        ("12-24 15:00", "2027-12-27", "with a year, or neither"),
        ("2027-06-11T00:00:00Z", "2027-06-14T00:00:00Z", 'write "2027-06-14", in quotes'),
        ("2027-06-11T00:00Z", "2027-06-14 00:00:00+00:00", 'write "2027-06-14", in quotes'),
        ("2027-06-11", "2027-06-14T00:00:00", 'write "2027-06-14 00:00"'),
        ("2027-06-11 09:00", "2027-06-14 5:00", "write 17:00 or 05:00"),
        ("2027-06-11 3:00", "2027-06-14", "write 15:00 or 03:00"),
        ("2027-06-11 09:00-12:00", "2027-06-14T18:00Z", "may be a range of hours"),
        ("2027-06-11 09:00 \u201313:00", "2027-06-14T18:00Z", "may be a range of hours"),
        ("2027-06-11 09:00 - 17:00", "2027-06-11", "and its end in last"),
        ("2027-06-11 22:00-06:00", "2027-06-14T18:00Z", "write T between the day and the time"),
        ("2027-06-11T12:00Z", "2027-06-14 18:00-00:00", "may be a range of hours"),
        ("2027-06-11 18:00-24:00", "2027-06-14", "may be a range of hours"),
        ("2027-06-11 22:00 - 06:00", "2027-06-14", "may be a range of hours"),
        ("2027-06-11 22:00:00 - 06:00", "2027-06-14", "may be a range of hours"),
        ("2027-06-11 22:00:00\u201306:00", "2027-06-14T18:00Z", "may be a range of hours"),
        ("2027-06-11 03:00:00-06:00", "2027-06-14T18:00Z", "write T between the day and the time"),
        ("2027-06-11 22:00-0600", "2027-06-13T22:00Z", "write T between the day and the time"),
        ("2027-06-11 22:00 - 0600", "2027-06-14", "may be a range of hours"),
        ("2027-06-11 03:00:00-0600", "2027-06-14T18:00Z", "may be a range of hours"),
        ("2027-06-11 09:00-17", "2027-06-14", "may be a range of hours"),
        ("12-24 9pm-12am", "12-24", "may be a range of hours"),
        ("12-24 9am-5pm", "12-24", "and its end in last"),
        ("Fri 15:00", "2027-06-14", "2026-12-24 15:00"),
    ],
)
def test_an_unclear_rule_is_refused(first: str, last: str, advice: str) -> None:
    [problem] = load(dates(first, last)).problems
    assert advice in problem.message


@pytest.mark.parametrize(
    ("windows", "is_open"),
    [
        ("deny: [{holidays: {country: GB}}]", False),
        ("deny: [{holidays: {country: GB, subdivision: none}}]", True),
        ("deny: [{holidays: {country: GB, subdivision: SCT}}]", True),
        ("allow: [{holidays: {country: GB}}]", False),
        ("allow: [{holidays: {country: GB, subdivision: ENG}}]", True),
    ],
)
def test_without_a_region_a_holiday_of_most_regions_is_closed(windows: str, is_open: bool) -> None:
    loaded = load_text(f"windows: {{{windows}}}\npolicies: []", {}, NOW)
    easter_monday = datetime(2027, 3, 29, 11, tzinfo=UTC)
    assert opening(loaded.configuration.windows, easter_monday).open is is_open


@pytest.mark.parametrize("rules", ["[]", "# - weekly: {}"])
def test_a_policy_whose_last_allow_rule_was_removed_is_refused(rules: str) -> None:
    text = f"""policies:
      - name: web
        target: pod
        action: evict
        schedule: {{every: 1h}}
        windows:
          allow: {rules}
    """
    [problem] = load_text(text, {}, NOW).problems
    assert str(problem).startswith("line 7: policies[0].windows.allow: has no rules")


@pytest.mark.parametrize(
    ("plain", "pasted"),
    [
        ("a b", "a\u00a0b"),
        ("a b", "\ufeffa\u202f\u00adb\u200b"),
        ("a b", "a\\nb\\n"),
        ("9 am", "9\u202fam"),
        ("Mon-Fri", "Mon-Fri\u200e"),
        ("2027-06-11 15:00", "2027\u201106\u201111\u00a015:00"),
        ("BY", "BY\u00a0"),
    ],
)
def test_pasted_text_means_what_it_looks_like(plain: str, pasted: str) -> None:
    rules = (
        'name: "a b", weekly: {days: "Mon-Fri", from: "9 am", to: "17:00"}',
        dates("2027-06-11 15:00", "2027-06-14"),
        'holidays: {country: DE, subdivision: "BY"}',
    )
    loaded = load(*(rule.replace(f'"{plain}"', f'"{pasted}"') for rule in rules))
    assert loaded.problems == ()
    assert loaded.configuration == load(*rules).configuration


def test_a_name_cannot_control_a_terminal() -> None:
    [problem] = load('name: "a\\e[2J", holidays: {country: PL}').problems
    assert "can't be shown" in problem.message


def test_a_pasted_identifier_is_refused_with_the_name_of_its_character() -> None:
    [problem] = load_text("cluster: eu\u00a0west\npolicies: []", {}, NOW).problems
    assert problem.message == "contains a no-break space ('\\xa0'): type a plain space there"
