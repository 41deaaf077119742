"""Overrides by environment variables."""

from datetime import UTC, datetime, timedelta

import pytest

from chaosd.config.model import Configuration, Limits, OptIn
from chaosd.loading.document import Problem
from chaosd.loading.load import load_text
from chaosd.schedule.windows import Always, Weekly
from tests.loading.variables import variables

NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)
FILE = """
cluster: staging
limits: {perHour: 4, perDay: 9}
optIn: {label: c/d, value: "yes"}
policies: [{name: web, target: pod, action: evict, schedule: {every: 1h}}]
"""


def loaded(**environ: str) -> Configuration:
    result = load_text(FILE, environ, NOW)
    assert result.problems == ()
    assert result.configuration is not None
    return result.configuration


def problems(**environ: str) -> tuple[Problem, ...]:
    result = load_text(FILE, environ, NOW)
    assert result.configuration is None
    return result.problems


def test_texts_are_taken_as_they_are() -> None:
    """As in the file, with or without quotes."""
    assert loaded(CHAOSD_CLUSTER='"123"').cluster == "123"
    assert loaded(CHAOSD_SURVEY_EVERY="10m").survey_every == timedelta(minutes=10)


def test_a_key_inside_a_map_leaves_its_neighbours() -> None:
    """Only the key that is named is overridden."""
    assert loaded(CHAOSD_LIMITS__PER_HOUR="3").limits == Limits(3, 9, 1, 2)
    assert loaded(CHAOSD_OPT_IN__LABEL="a/b").opt_in == OptIn("a/b", "yes")
    both = loaded(CHAOSD_LIMITS="{perHour: 3, perDay: 8}", CHAOSD_LIMITS__PER_HOUR="5")
    assert both.limits == Limits(5, 8, 1, 2)


def test_lists_and_the_word_always() -> None:
    """What is no text is read as YAML, of which JSON is a part."""
    result = loaded(
        CHAOSD_DRY_RUN="false",
        CHAOSD_WINDOWS__ALLOW="always",
        CHAOSD_WINDOWS__DENY='[{"weekly": {"days": "Sun", "from": "00:00", "to": "24:00"}}]',
        CHAOSD_NAMESPACES="[shop]",
        CHAOSD_SEED="x",
    )

    assert result.dry_run is False
    assert result.windows.allow == ((Always(),),)
    assert result.windows.deny == (Weekly(frozenset({6}), 0, 86_400),)
    assert result.namespaces == ("shop",)


@pytest.mark.parametrize("name", ["CHAOSD_HALTED", "CHAOSD_DRY_RUN"])
def test_a_variable_does_not_undo_a_stop_in_the_file(name: str) -> None:
    """Who edits the ConfigMap to stop chaosd may not know that its pod has a variable."""
    text = "halted: true\ndryRun: true\nwindows: {allow: always}\npolicies: []\n"
    result = load_text(text, {name: "false"}, NOW).configuration
    assert result is not None
    assert (result.halted, result.dry_run) == (True, True)


@pytest.mark.parametrize("name", ["CHAOSD_CLUSTER", "chaosd_cluster", "Chaosd_Cluster"])
def test_case_does_not_matter(name: str) -> None:
    """A variable in small letters is an override as well."""
    assert loaded(**{name: "prod"}).cluster == "prod"


def test_an_empty_variable_counts_as_not_set() -> None:
    """Templates often leave empty values behind."""
    assert loaded(CHAOSD_CLUSTER="", CHAOSD_DRY_RUN=" ", CHAOSD_SEEED="").cluster == "staging"


@pytest.mark.parametrize(
    "name",
    [
        "CHAOSD_SERVICE_HOST",
        "CHAOSD_SERVICE_PORT",
        "CHAOSD_SERVICE_PORT_HTTP",
        "CHAOSD_PORT",
        "CHAOSD_PORT_9090_TCP",
        "CHAOSD_PORT_9090_TCP_PROTO",
        "CHAOSD_PORT_9090_TCP_PORT",
        "CHAOSD_PORT_9090_UDP_ADDR",
        "CHAOSD_METRICS_SERVICE_HOST",
        "CHAOSD_METRICS_PORT_9090_TCP_ADDR",
        "CHAOSD_FILE",
        "CHAOSDAEMON",
        "OTHER_DRY_RUN",
    ],
)
def test_unrelated_variables_are_ignored(name: str) -> None:
    """Links to Services called chaosd, chaosd-metrics and so on, and the name of the file."""
    assert loaded(**{name: "tcp://10.0.0.1:9090"}) == loaded()


def test_no_setting_looks_like_a_service_link() -> None:
    """Each key's variable is an override, whatever the pattern for Services says."""
    for name in variables():
        assert load_text(FILE, {name: "["}, NOW) != load_text(FILE, {}, NOW), name


@pytest.mark.parametrize(
    ("name", "value", "message"),
    [
        ("CHAOSD_DRYRUNN", "true", "write dryRun"),
        ("CHAOSD_DRYRUN", "true", "write dryRun"),
        ("CHAOSD_LIMIT__PER_HOUR", "3", "write limits"),
        ("CHAOSD_LIMITS_PER_HOUR", "3", "write limits"),
        ("CHAOSD_POLICIES__0__DRY_RUN", "true", "expected a list"),
        ("CHAOSD_QWXYZ", "1", "valid keys are"),
        ("CHAOSD_DRY_RUN", "maybe", "expected true or false"),
        ("CHAOSD_DRY_RUN", "1", "found the number 1"),
        ("CHAOSD_LIMITS__PER_DAY", "0", "to stop all kills write halted: true"),
        ("CHAOSD_LIMITS__PER_DAY", "many", "expected a whole number"),
        ("CHAOSD_NAMESPACES", "shop,web", "expected a list"),
        ("CHAOSD_NAMESPACES", "[shop", "not YAML"),
        ("CHAOSD_SURVEY_EVERY", "300", "write one such as 90s"),
        ("CHAOSD_TIMEZONE", "Berlin", "Europe/Berlin"),
        ("CHAOSD_SEED", "a\udcff", "YAML forbids"),
    ],
)
def test_an_error_in_a_variable(name: str, value: str, message: str) -> None:
    """The problem names the variable, has no line, and says what to write."""
    (problem,) = problems(**{name: value})

    assert (problem.path, problem.line) == (name, None)
    assert message in problem.message


def test_an_error_inside_the_value_of_a_variable() -> None:
    """The path goes on behind the variable's name."""
    result = problems(
        CHAOSD_NAMESPACES="[shop, Shop]",
        CHAOSD_SEED="x",
        CHAOSD_WINDOWS__DENY="[{weekly: {days: Mon, from: 9:60, to: 10:00}}]",
    )

    assert [problem.path for problem in result] == [
        "CHAOSD_NAMESPACES[1]",
        "CHAOSD_WINDOWS__DENY[0].weekly.from",
    ]


def test_an_error_of_file_and_environment_together() -> None:
    """What a variable makes of a valid file is a problem in the file, at its line."""
    (problem,) = problems(CHAOSD_DRY_RUN="false")

    assert problem.path == "windows.allow"
    assert "required unless everything is a dry run" in problem.message
