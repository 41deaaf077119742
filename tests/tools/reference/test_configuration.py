"""The generated reference and schema, and the examples."""

import re
from datetime import UTC, datetime
from pathlib import Path

import pytest
from jsonschema import Draft202012Validator

from chaosd.loading.load import load, load_text
from chaosd.loading.schema import about, json_schema, keys
from tests.loading.variables import variables
from tests.tools.reference.inputs import plain
from tools.reference.configuration import groups, markdown

ROOT = Path(__file__).parents[3]
NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)
FILES = sorted((ROOT / "config").glob("*.yaml"))


def test_the_schema_is_a_schema() -> None:
    """The schema itself keeps to the rules of its draft."""
    Draft202012Validator.check_schema(json_schema())


def test_every_key_has_a_meaning() -> None:
    """No key of any group lacks its description."""
    result = [
        f"{path}.{name}"
        for path, group in [("", about()), *groups()]
        for name, about in keys(group).items()
        if not about.get("description")
    ]
    assert result == []


def test_the_reference_has_a_row_or_a_link_for_every_key() -> None:
    sections = markdown().split("\n## ")[1:]
    for section, (path, group) in zip(sections, [("", about()), *groups()], strict=False):
        named = re.findall(r"(?:^\| |\[)`(\w+)`(?: \||\]\(#)", section, re.MULTILINE)
        assert sorted(named) == sorted(keys(group)), path


def test_the_variables_of_the_reference_exist() -> None:
    shown = set(re.findall(r"^(CHAOSD_\w+)=", markdown(), re.MULTILINE))

    assert shown
    assert shown <= set(variables())


def test_the_reference_names_every_example() -> None:
    page = markdown()

    assert all(f"(../config/{path.name})" in page for path in FILES)


def test_the_smallest_configuration_of_the_reference_is_valid() -> None:
    """The example that a reader copies first is right."""
    text = markdown().split("```yaml\n")[1].split("```")[0]

    assert load_text(text, {}, NOW).problems == ()


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_each_example_is_valid(path: Path) -> None:
    """Examples have no problem, now and in years to come, and at least one policy."""
    for year in (2026, 2030):
        result = load(path, {}, datetime(year, 11, 21, tzinfo=UTC))
        assert result.problems == ()
        assert result.configuration is not None
        assert result.configuration.policies


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_each_example_meets_the_schema(path: Path) -> None:
    """An editor that knows the schema finds nothing to complain about."""
    Draft202012Validator(json_schema()).validate(plain(path.read_text()))


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_each_line_of_an_example_is_explained(path: Path) -> None:
    """Of the lines that say something, nearly all have a comment, or one above them."""
    lines = [line.strip() for line in path.read_text().splitlines() if line.strip()]
    keys = [line for line in lines if not line.startswith("#")]
    # A second policy of the same form need not be explained again.
    assert sum("#" in line for line in keys) >= 0.6 * len(keys)


@pytest.mark.parametrize(
    "text",
    [
        "dryRun: maybe",
        "windws: {}",
        "limits: {perHour: 0}",
        "surveyEvery: 5 months",
        "windows: {allow: anytime}",
        'windows: {deny: [{weekly: {days: Mon, from: "9:00", to: "25:00"}}]}',
        "windows: {deny: [{name: nothing}]}",
        "policies: [{name: Web, target: pod, action: evict, schedule: {every: 1h}}]",
        "policies: [{name: web, target: pod, action: evict}]",
        'policies: [{name: web, target: pod, action: evict, schedule: {every: 1h, cron: ""}}]',
    ],
)
def test_the_schema_refuses_what_the_loader_refuses(text: str) -> None:
    """Mistakes of a single value are mistakes for the schema too."""
    text = text if text.startswith("policies") else f"{text}\npolicies: []"

    assert load_text(text, {}, NOW).problems
    assert not Draft202012Validator(json_schema()).is_valid(plain(text))
