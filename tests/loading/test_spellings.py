"""What people type is read as they mean it, and a hint never leads to another meaning."""

import json
import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo, available_timezones

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from jsonschema import Draft202012Validator

from chaosd import duration
from chaosd.config.kinds import find_problem, parse_kind
from chaosd.loading.document import read
from chaosd.loading.load import LoadResult, load_text
from chaosd.loading.schema import json_schema, keys
from chaosd.outputs.pages.outlook import list_warnings
from chaosd.schedule.times import MeanTime
from chaosd.schedule.week import DAYS, parse_days, render_days
from chaosd.schedule.windows import parse_windows
from chaosd.schedule.zones import parse_zone
from chaosd.text import closest_match
from chaosd.victims.opt_in import UNMARKED
from tests.victims.subjects import sift, workload
from tools.reference.configuration import groups

NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)
FILE = """\
timezone: Europe/Berlin
windows:
  allow:
    - weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}
  deny:
    - holidays: {country: DE}
    - dates: {first: 2027-01-04, last: 2027-01-05}
policies:
  - {name: web, target: pod, action: evict, cooldown: 1h30m, schedule: {cron: 0 * * * *}}
"""
ZONES = sorted(zone for zone in available_timezones() if "/" in zone)


def load(text: str | bytes) -> LoadResult:
    return load_text(text, {}, NOW)


def advice_of(parse: Callable[[str], object], text: str) -> str | None:
    """What the error says to write; None if the text is valid."""
    try:
        parse(text)
    except ValueError as error:
        return str(error).partition(": write ")[2]
    return None


@st.composite
def typos(draw: st.DrawFn, word: str) -> str:
    """Drop, double or swap a letter."""
    at = draw(st.integers(0, len(word) - 2))
    a, b = word[at : at + 2]
    return word[:at] + draw(st.sampled_from([b, a, a + a + b, b + a])) + word[at + 2 :]


@pytest.mark.parametrize(
    ("usual", "typed"),
    [
        ("Mon-Fri", "[Mon, Tue, wednesday, Thu-Fri]"),
        ("Mon-Fri", "monday-friday"),
        ("Mon-Fri", "Mon\N{EN DASH}Fri"),
        ('"09:00"', "9:00"),
        ('"17:00"', "5pm"),
        ("1h30m", "1.5h"),
        ("1h30m", "90min"),
        ("1h30m", "1 hour 30 minutes"),
        ("Europe/Berlin", "europe/berlin"),
        ("DE", "de"),
        ("2027-01-04", "2027/1/4"),
        ("0 * * * *", '"@hourly"'),
        ("}}\n", "}}\n---\n"),
    ],
)
def test_another_spelling_means_the_same(usual: str, typed: str) -> None:
    """The schema accepts it too, because Helm checks values against that."""
    text = FILE.replace(usual, typed)
    assert text != FILE
    assert load(text) == load(FILE)
    assert load(text).configuration
    Draft202012Validator(json_schema()).validate(read(text).value)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16-le", "utf-16-be"])
def test_files_from_windows(encoding: str) -> None:
    mark = "" if encoding == "utf-8-sig" else "\ufeff"
    for text in (FILE, json.dumps(read(FILE).value, indent="\t")):
        assert load((mark + text.replace("\n", "\r\n")).encode(encoding)) == load(FILE)


@pytest.mark.parametrize(
    ("start", "end", "advice"),
    [
        ("9:00", "5:00", "write 17:00 or 05:00"),
        ("9am", "5:30", "write 17:30 or 05:30"),
        ("1:00", "5pm", "write 13:00 or 01:00"),
        ("9:00", "05:00", None),
        ("22:00", "6:00", None),
        ("9:00", "5 pm", None),
    ],
)
def test_a_twelve_hour_time_is_not_misread_as_night(
    start: str, end: str, advice: str | None
) -> None:
    """In the file and in the annotation."""
    problems = load(FILE.replace("09:00", start).replace("17:00", end)).problems
    assert [problem.message.partition(": ")[2] for problem in problems] == [advice] * bool(advice)
    assert advice_of(lambda text: parse_windows(text, "UTC"), f"Mon {start}-{end}") == (
        advice and advice.removeprefix("write ")
    )


@pytest.mark.parametrize(
    "text",
    "CEST AEST BST IST PST EDT Asia/Mumbai Asia/Ajman Asia/Delhi Europe/Bern America/London"
    " Europe/Munich America/Seattle Asia/Bali UTC+5:30 GMT+25 Etc/GMT+13 Cordoba Victoria".split(),
)
def test_no_zone_is_guessed(text: str) -> None:
    advice = advice_of(parse_zone, text)
    assert advice
    assert available_timezones().isdisjoint(re.split("[ ,]", advice))


@pytest.mark.parametrize("form", ["GMT{:+}", "utc{:+}", "UTC {:+03}:00", "{:+03}00"])
def test_the_hint_for_an_offset_has_that_offset(form: str) -> None:
    for hours in {*range(-12, 15)} - {0}:
        (zone,) = re.findall(r"Etc/\S+", advice_of(parse_zone, form.format(hours)) or "")
        assert NOW.astimezone(ZoneInfo(zone)).utcoffset() == timedelta(hours=hours)


@pytest.mark.slow
@seed(32)
@settings(max_examples=150)
@given(st.data(), st.sampled_from(ZONES))
def test_a_mistyped_zone_suggests_the_right_zone_or_none(data: st.DataObject, zone: str) -> None:
    assert parse_zone(zone.swapcase()) == zone
    assert advice_of(parse_zone, data.draw(typos(zone))) in (
        None,
        zone,
        "an IANA name in the form Area/City",
    )


@pytest.mark.slow
@seed(32)
@settings(max_examples=150)
@given(st.data(), st.frozensets(st.integers(0, 6), min_size=1))
def test_mistyped_days_suggest_the_same_days_or_none(
    data: st.DataObject, days: frozenset[int]
) -> None:
    typed = data.draw(typos(render_days(days)))
    advice = advice_of(parse_days, typed)
    if advice is None:
        assert parse_days(typed) == days
    elif not advice.startswith(", ".join(DAYS)):
        assert parse_days(advice) == days


@seed(32)
@settings(max_examples=100)
@given(st.integers(1, 9999), st.sampled_from(["", " "]), st.data())
def test_a_duration_is_its_number_times_its_unit(
    tenths: int, gap: str, data: st.DataObject
) -> None:
    units = {"min": 60, "Minutes": 60, "h": 3600, "hrs": 3600, "days": 86_400, "W": 604_800}
    unit = data.draw(st.sampled_from([*units]))
    assert duration.parse(f"{tenths / 10}{gap}{unit}").total_seconds() == tenths * units[unit] // 10


def vocabularies() -> list[list[str]]:
    """The keys of each group, and the words of each enum."""
    nodes = [group for _, group in groups()]
    enums = [value["enum"] for node in nodes for value in keys(node).values() if "enum" in value]
    return [[*keys(node)] for node in nodes] + enums


def test_an_opposite_word_is_not_suggested() -> None:
    """For every key and every word."""
    for words in vocabularies():
        for word in words:
            prefixes = ("no", "un", "not", "dis", "non", "exclude", "skip", "max", "min")
            opposites = {prefix + word for prefix in prefixes}
            opposites |= {word.replace(*pair) for pair in (("min", "max"), ("max", "min"))}
            opposites |= {word.replace("Hour", "Week"), word.replace("Unav", "Av")}
            assert {closest_match(other, words) for other in opposites - {*words}} == {None}


@pytest.mark.slow
@seed(32)
@settings(max_examples=200)
@given(st.data(), st.sampled_from(vocabularies()))
def test_a_mistyped_word_suggests_the_right_word_or_none(
    data: st.DataObject, words: list[str]
) -> None:
    word = data.draw(st.sampled_from(words))
    typed = data.draw(typos(word))
    assert typed in words or closest_match(typed, words) in (word, None)


@pytest.mark.parametrize(
    ("more", "advice"),
    [
        ("select: {maxAge: 1h}", "valid keys are"),
        ("select: {excludeNamespaces: [a]}", "valid keys are"),
        ("select: {dryRun: false}", "write it beside select"),
        ("minGap: 1h", "write it under schedule or limits"),
        ("halted: true", "write it at the top, where it applies to all policies"),
        ("select: {namespaces: '!a, b'}", 'write ["!a", b]'),
    ],
)
def test_hints_in_a_policy(more: str, advice: str) -> None:
    (problem,) = load(FILE.replace("cooldown: 1h30m", more)).problems
    assert advice in problem.message


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        ("sts", "it as in manifests, StatefulSet"),
        ("Deployment.apps", "it as in manifests, Deployment"),
        ("Jobs", "it as in manifests, Job"),
        ("statefulset.apps.kruise.io", "it as in manifests, StatefulSet.apps.kruise.io"),
        ("Rollout.argoproj.io", "Rollout, without its group"),
        ("Node", "target: node in place of target: pod"),
        ("StatefulSet.apps.kruise.io", None),
        ("XJob", None),
        ("CloneSet", None),
    ],
)
def test_kinds_that_would_select_nothing(text: str, advice: str | None) -> None:
    problem = find_problem(text)
    assert (problem and problem.partition("write ")[2]) == advice


def test_a_kind_that_releases_accepted_only_gets_a_warning() -> None:
    more = "select: {kinds: [Deployment, DeploymentConfig, Deployment.apps]}"
    configuration = load(FILE.replace("cooldown: 1h30m", more)).configuration
    first, second = list_warnings(configuration)
    assert "Write ReplicationController" in first
    assert "'Deployment.apps' is not a kind" in second
    assert advice_of(parse_kind, "Deployments") == "it as in manifests, Deployment"


def test_a_service_is_no_etcd_endpoint_in_any_case() -> None:
    text = "etcd: [{name: a, endpoints: ['https://Etcd.Shop.SVC:2379']}]\npolicies: []"
    (problem,) = load(text).problems
    assert "is a Service" in problem.message


PIECES = st.sampled_from(
    "Mon|friday|to|..|-|\N{EM DASH}|,|;| |\n|\0|:|.|/|+|0|9|24|00|09:00|5pm|am|1.5|h|min|w|UTC|GMT"
    "|Europe/Berlin|Etc|\N{LATIN SMALL LETTER LONG S}|\u0130|\u0663|\ud800|2026-12-24|T|Z|9999|@"
    "|*".split("|")
)
SOUP = st.lists(PIECES, max_size=9).map("".join)
VALUES = (
    "Europe/Berlin",
    "Mon-Fri",
    '"09:00"',
    '"17:00"',
    "DE",
    "2027-01-04",
    "1h30m",
    "0 * * * *",
)
ANNOTATIONS = ("windows", "paused-until", "min-gap", "mean-time-between-kills", "enabled")


@pytest.mark.slow
@seed(32)
@settings(max_examples=100)
@given(st.sampled_from(VALUES), SOUP)
def test_any_value_is_read_or_refused(value: str, text: str) -> None:
    result = load(FILE.replace(value, json.dumps(text)))
    assert (result.configuration is None) == bool(result.problems)
    for problem in result.problems:
        assert problem.line
        assert problem.message.isprintable()


@pytest.mark.slow
@seed(32)
@settings(max_examples=200)
@given(st.sampled_from(ANNOTATIONS), SOUP)
def test_any_annotation_is_parsed_or_gives_a_short_reason(name: str, text: str) -> None:
    stored = text.encode(errors="replace").decode()  # the API server stores only UTF-8
    rules = sift(schedule=MeanTime(timedelta(days=5), timedelta(hours=12)))
    for reason in rules.reasons(workload(annotations={f"chaosd.io/{name}": stored}), UNMARKED):
        assert reason.detail.isprintable()
        assert len(reason.detail) < 400
