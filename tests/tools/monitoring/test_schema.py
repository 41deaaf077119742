"""The dashboards are valid by the schema of Grafana 11.0.

Grafana generates the models of its SDK from that schema. They don't check what they are given, so
this walks their types.
"""

import importlib
from collections.abc import Callable, Iterator
from enum import Enum
from functools import cache
from pathlib import Path
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

import pytest
from grafana_foundation_sdk.cog.variants import Dataquery
from grafana_foundation_sdk.models import dashboard as models
from grafana_foundation_sdk.models import prometheus

from tests.tools.monitoring.expressions import DASHBOARDS, Json, dashboard, documented, panels

OF_THE_DATA_SOURCE = {"step", "useValueForTime", "titleFormat", "textFormat", "tagKeys"}
"""The schema leaves annotations open for the fields of their data source. These are Prometheus'."""


@cache
def fields(model: Any) -> dict[str, Any]:
    """The types of a model's fields, by their keys in JSON."""
    types = get_type_hints(model)
    blank = model()
    vars(blank).update({name: name for name in types})
    return {key: types[name] for key, name in blank.to_json().items()}


def errors(value: Any, expected: Any, place: str) -> Iterator[str]:
    """Where a JSON value is not of a type."""
    origin = get_origin(expected)
    arguments = get_args(expected)
    if origin is Union:
        yield from min((list(errors(value, option, place)) for option in arguments), key=len)
    elif origin is list and isinstance(value, list):
        for index, item in enumerate(value):
            yield from errors(item, arguments[0], f"{place}[{index}]")
    elif origin is dict and isinstance(value, dict):
        for key, item in value.items():
            yield from errors(item, arguments[1], f"{place}.{key}")
    elif expected is Dataquery:
        yield from errors(value, prometheus.Dataquery, place)
    elif hasattr(expected, "to_json") and isinstance(value, dict):
        yield from errors_of_object(value, expected, place)
    elif not is_instance(value, expected):
        yield f"{place}: {value!r:.40} is no {expected}"


def is_instance(value: Any, expected: Any) -> bool:
    """For the types that contain no others."""
    if get_origin(expected) is Literal:
        return value in get_args(expected)
    if isinstance(expected, type) and issubclass(expected, Enum):
        return value in {member.value for member in expected}
    return expected is object or type(value) is expected or (type(value), expected) == (int, float)


def errors_of_object(value: Json, model: Any, place: str) -> Iterator[str]:
    """Missing keys, unknown keys, and errors in the values."""
    types = dict(fields(model))
    if model is models.Panel and value.get("type") != "row":
        plugin = importlib.import_module(
            f"grafana_foundation_sdk.models.{value['type'].replace('-', '')}"
        )
        types["options"] = plugin.Options
        if custom := value.get("fieldConfig", {}).get("defaults", {}).get("custom"):
            yield from errors(custom, plugin.FieldConfig, f"{place}.custom")
    if model is models.AnnotationQuery:
        value = {key: item for key, item in value.items() if key not in OF_THE_DATA_SOURCE}
    for key, expected in types.items():
        if key in value:
            yield from errors(value[key], expected, f"{place}.{key}")
        elif type(None) not in get_args(expected) and key != "options":
            yield f"{place}: {key} is missing"
    yield from (f"{place}: {key} is unknown" for key in value if key not in types)


@pytest.mark.parametrize("path", DASHBOARDS, ids=lambda path: path.stem)
def test_it_is_valid(path: Path) -> None:
    """With the options of each kind of panel, and the queries."""
    assert list(errors(dashboard(path), models.Dashboard, "")) == []


def test_the_annotation_of_the_manual_is_valid() -> None:
    """People paste it into their own dashboards."""
    assert list(errors(documented(), models.AnnotationQuery, "")) == []


@pytest.mark.parametrize(
    "damage",
    [
        lambda panel: panel.update(titel="x"),
        lambda panel: panel["gridPos"].pop("w"),
        lambda panel: panel["options"].update(showHeader="yes"),
        lambda panel: panel["targets"][0].update(format="list"),
        lambda panel: panel["fieldConfig"]["defaults"]["custom"].update(align="middle"),
    ],
    ids=["unknown key", "missing key", "option", "query", "field setting"],
)
def test_an_error_is_found(damage: Callable[[Json], object]) -> None:
    """The check can fail."""
    [panel] = (panel for panel in panels() if panel["title"] == "Recent kills")
    damage(panel)
    assert len(list(errors(panel, models.Panel, ""))) == 1
