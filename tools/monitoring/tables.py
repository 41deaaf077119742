"""Builders of panels that show the labels of series: lists, and plots by week."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from grafana_foundation_sdk.builders import common, table, timeseries
from grafana_foundation_sdk.builders.dashboard import DashboardLink
from grafana_foundation_sdk.models import common as shapes
from grafana_foundation_sdk.models.dashboard import (
    DashboardRegexMapOptions,
    DataTransformerConfig,
    DynamicConfigValue,
    RegexMap,
    ValueMapping,
    ValueMappingResult,
)

from tools.monitoring.build import (
    GREY,
    Colours,
    PanelInfo,
    finish_panel,
    no_data_mapping,
    table_targets,
    time_series,
    value_mappings,
)

TEXT = "text"
"""The colour of ordinary text in the viewer's theme."""


class Field(NamedTuple):
    """A column of a list. ``source`` is a label, or the result of :func:`value_of`.

    ``width`` is in pixels; columns without one share the rest. ``link`` may name other columns,
    also hidden ones. ``colour`` is for values without a mapping.
    """

    source: str
    title: str
    width: int | None = None
    unit: str | None = None
    mappings: Sequence[ValueMapping] = ()
    colour: str | None = None
    is_filled: bool = False
    is_wrapped: bool = False
    no_value: str = "-"
    link: str | None = None
    is_hidden: bool = False


def value_of(ref_id: str) -> str:
    """Name the column with the values of one of several queries. A single query's is "Value"."""
    return f"Value #{ref_id}"


def matching(pattern: str, colour: str, text: str | None = None) -> RegexMap:
    """Colour the cells that match a regular expression, and optionally replace their text."""
    result = ValueMappingResult(text=text, color=colour)
    return RegexMap(DashboardRegexMapOptions(f"^(?:{pattern})$", result))


def words(labels: Mapping[str, tuple[str, str]]) -> list[ValueMapping]:
    """Translate codes into words and colours. Unknown codes stay as they are, in grey."""
    return [*value_mappings(labels), matching(".*", GREY)]


def list_panel(
    info: PanelInfo,
    exprs: Sequence[str],
    fields: Sequence[Field],
    *,
    order: Sequence[str],
    empty: str,
) -> table.Panel:
    """Build a table with a row for each series. Series of several queries join by their labels.

    ``order`` has the sources to sort by, most important first; a leading "-" means descending.
    """
    panel = table.Panel().show_header(True).no_value(empty).align(shapes.FieldTextAlignment.LEFT)
    steps = [
        _step("merge"),
        *_sorting(order),
        _step("filterFieldsByName", include={"names": [field.source for field in fields]}),
        _organize({field.source: field.title for field in fields}),
    ]
    panel = panel.transformations(steps)
    for field in fields:
        panel = panel.override_by_name(field.title, _properties(field))
    return finish_panel(panel, info, *table_targets(exprs))


def week_chart(
    info: PanelInfo, lines: Mapping[str, str], *, unit: str, colours: Colours, empty: str
) -> timeseries.Panel:
    """Plot queries, by their titles, over the date in their label ``week``."""
    targets = table_targets(list(lines.values()))
    sources = [value_of(str(target.build().ref_id)) for target in targets]
    titles = dict(zip(sources if len(lines) > 1 else ["Value"], lines, strict=True))
    as_time = {"targetField": "week", "destinationType": "time", "dateFormat": "YYYY-MM-DD"}
    steps = [
        _step("merge"),
        _step("filterFieldsByName", include={"names": ["week", *titles]}),
        _step("convertFieldType", conversions=[as_time]),
        *_sorting(["week"]),
        _organize({"week": "Week", **titles}),
    ]
    panel = time_series(unit, colours).min(0).no_value(empty).transformations(steps)
    panel = panel.line_width(2).fill_opacity(10)
    panel = panel.show_points(shapes.VisibilityMode.ALWAYS).point_size(8)
    return finish_panel(panel, info, *targets)


def week_bars(
    info: PanelInfo, counts: Mapping[str, str], *, colours: Colours, empty: str
) -> timeseries.Panel:
    """Plot counts by week, as stacked bars."""
    panel = week_chart(info, counts, unit="none", colours=colours, empty=empty).decimals(0)
    panel = panel.draw_style(shapes.GraphDrawStyle.BARS).fill_opacity(80).line_width(0)
    panel = panel.show_points(shapes.VisibilityMode.NEVER)
    return panel.stacking(common.StackingConfig().mode(shapes.StackingMode.NORMAL))


def _step(name: str, **options: object) -> DataTransformerConfig:
    return DataTransformerConfig(id_val=name, options=options)


def _sorting(order: Sequence[str]) -> list[DataTransformerConfig]:
    """Grafana sorts by one field at a time, and keeps the order of equal rows."""
    return [
        _step("sortBy", sort=[{"field": key.removeprefix("-"), "desc": key.startswith("-")}])
        for key in reversed(order)
    ]


def _organize(titles: Mapping[str, str]) -> DataTransformerConfig:
    positions = {source: position for position, source in enumerate(titles)}
    return _step("organize", excludeByName={}, indexByName=positions, renameByName=dict(titles))


def _properties(field: Field) -> list[DynamicConfigValue]:
    # The panel's own noValue is the sentence for an empty table, so each column needs another.
    settings: dict[str, object] = {"noValue": field.no_value}
    if field.width:
        settings["custom.width"] = field.width
    if field.unit:
        settings["unit"] = field.unit
    if field.mappings:
        filled = {"type": "color-background", "mode": "basic"}
        settings["custom.cellOptions"] = filled if field.is_filled else {"type": "color-text"}
        blank = no_data_mapping(field.no_value, "transparent" if field.is_filled else GREY)
        settings["mappings"] = [blank, *field.mappings]
    if field.is_wrapped:
        settings["custom.cellOptions"] = {"type": "auto", "wrapText": True}
    if field.colour:
        settings["color"] = {"mode": "fixed", "fixedColor": field.colour}
    if field.link:
        settings["links"] = [DashboardLink(field.title).url(field.link).build()]
    if field.is_hidden:
        settings["custom.hidden"] = True
    return [DynamicConfigValue(name, value) for name, value in settings.items()]
