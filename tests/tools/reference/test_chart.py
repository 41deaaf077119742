"""The chart's values: their schema is generated from values.yaml."""

import re
import tomllib
from collections.abc import Iterator
from typing import Any

import yaml
from jsonschema import Draft202012Validator

from tests.support.tables import named_rows
from tests.tools.reference.inputs import CHART, ROOT, VALUES
from tools.reference.chart import values_schema


def patterns(schema: object) -> Iterator[str]:
    if isinstance(schema, dict):
        if isinstance(schema.get("pattern"), str):
            yield schema["pattern"]
        for item in schema.values():
            yield from patterns(item)
    elif isinstance(schema, list):
        for item in schema:
            yield from patterns(item)


def test_values_meet_their_schema() -> None:
    """The schema is one, and takes the chart's own values."""
    Draft202012Validator.check_schema(values_schema())
    Draft202012Validator(values_schema()).validate(VALUES)


@named_rows(
    "wrong",
    {
        "unknown key": {"replicaCount": 3},
        "unknown image key": {"image": {"repo": "x"}},
        "short digest": {"image": {"digest": "sha256:1"}},
        "misspelled config key": {"config": {"dryrun": True, "policies": []}},
        "limit of zero": {"config": {"policies": [], "limits": {"perHour": 0}}},
        "country as a boolean": {
            "config": {"policies": [], "windows": {"deny": [{"holidays": {"country": False}}]}}
        },
        "no policies key": {"config": {}},
        "root user": {"runAsUser": 0},
        "port too high": {"http": {"port": 70_000}},
    },
)
def test_wrong_values_are_refused(wrong: dict[str, Any]) -> None:
    """Helm says so before anything is installed."""
    assert not Draft202012Validator(values_schema()).is_valid({**VALUES, **wrong})


def test_patterns_are_read_alike_by_helm() -> None:
    """Go's regular expressions know no look-around and no back references."""
    result = set(patterns(values_schema()))
    assert result
    assert [item for item in result if re.search(r"\(\?|\\[1-9]", item)] == []


def test_every_value_is_commented() -> None:
    """Each key at the top has a comment of its own, above it, or says itself what it is."""
    text = (CHART / "values.yaml").read_text()
    silent = set(re.findall(r"^(\w+):[^#\n]*$(?<!:)", text, re.MULTILINE))
    plain = {"nodeSelector", "tolerations", "affinity", "podAnnotations", "podLabels"}
    assert silent <= plain | {"extraVolumeMounts", "configFile"}


def test_the_chart_is_of_this_version() -> None:
    """The image's tag is the version that the package has."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["appVersion"] == project["version"]
