"""Panel builders in this dashboard's style, on top of grafana-foundation-sdk."""

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol, Self

from grafana_foundation_sdk.builders import (
    bargauge,
    common,
    heatmap,
    prometheus,
    stat,
    statetimeline,
    table,
    timeseries,
)
from grafana_foundation_sdk.builders.dashboard import DashboardLink, ThresholdsConfig
from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import common as shapes
from grafana_foundation_sdk.models.dashboard import (
    DashboardSpecialValueMapOptions,
    DataSourceRef,
    DataTransformerConfig,
    DynamicConfigValue,
    Panel,
    SpecialValueMap,
    SpecialValueMatch,
    Threshold,
    ThresholdsMode,
    ValueMap,
    ValueMapping,
    ValueMappingResult,
)
from grafana_foundation_sdk.models.heatmap import HeatmapColorMode
from grafana_foundation_sdk.models.prometheus import PromQueryFormat

from tools.monitoring.promql import join

DATASOURCE = DataSourceRef(type_val="prometheus", uid="${datasource}")
GREEN = "green"
RED = "red"
ORANGE = "orange"
YELLOW = "yellow"
BLUE = "blue"
LIGHT_BLUE = "super-light-blue"
PURPLE = "purple"
GREY = "#8e8e8e"
TRANSPARENT = "transparent"
MIN_STEP = "1m"
"""The shortest query step. Scrapes are 30 s apart."""
MAX_BARS = 96
"""How many bars fit side by side. Over one day, each covers 15 minutes."""

type ValueLabels = Mapping[int, tuple[str, str]] | Mapping[str, tuple[str, str]]
"""The display text and colour of each value."""
_NO_VALUE_LABELS: ValueLabels = frozendict()
type Thresholds = tuple[tuple[float | None, str], ...]
"""Pairs of lower bound and colour. The first has no lower bound."""
type Colours = Mapping[str, str]
"""The colours of series, by a regular expression for their names."""


class Row(NamedTuple):
    """A dashboard row. Panels fill it from left to right, and wrap after 24 columns.

    A collapsed row sends no queries until it is opened.
    """

    title: str
    panels: tuple[Builder[Panel], ...]
    collapsed: bool = False


class PanelBuilder(Protocol):
    """The methods that all panel builders share."""

    def title(self, title: str, /) -> Self: ...
    def description(self, description: str, /) -> Self: ...
    def datasource(self, datasource: DataSourceRef, /) -> Self: ...
    def span(self, w: int, /) -> Self: ...
    def height(self, h: int, /) -> Self: ...
    def interval(self, interval: str, /) -> Self: ...
    def with_target(self, target: prometheus.Dataquery, /) -> Self: ...


class PanelInfo(NamedTuple):
    """A panel's title, description and size. The full width is 24 columns."""

    title: str
    description: str
    width: int
    height: int = 8


class Query(NamedTuple):
    """A PromQL expression and its legend (``{{label}}`` is filled in)."""

    expr: str
    legend: str = "__auto"


def stat_number(
    info: PanelInfo,
    query: Query,
    *,
    unit: str = "none",
    steps: Thresholds = ((None, BLUE),),
    no_data: str = "",
) -> stat.Panel:
    """Show the latest value. Missing data is red, unless ``no_data`` gives a text for it."""
    panel = _stat_panel(steps, {}, no_data).unit(unit)
    return finish_panel(panel, info, _target(query, 0).instant())


def stat_label(info: PanelInfo, expr: str, label: str, value_labels: ValueLabels) -> stat.Panel:
    """Show the value of a label, translated by ``value_labels``."""
    return _label_stat(
        _stat_panel(((None, BLUE),), value_labels, ""), info, expr, label, all_values=False
    )


def stat_labels(info: PanelInfo, expr: str, label: str, colour: str, no_data: str) -> stat.Panel:
    """List the values of a label, or show ``no_data`` if there are none."""
    panel = _stat_panel(((None, colour),), {}, no_data).orientation(
        shapes.VizOrientation.HORIZONTAL
    )
    return _label_stat(panel, info, expr, label, all_values=True)


def _label_stat(
    panel: stat.Panel, info: PanelInfo, expr: str, label: str, *, all_values: bool
) -> stat.Panel:
    fields = (
        common.ReduceDataOptions().fields(f"/^{label}$/").values(all_values).calcs(["lastNotNull"])
    )
    target = _target(Query(expr), 0).instant().format(PromQueryFormat.TABLE)
    return finish_panel(panel.reduce_options(fields), info, target)


def stat_numbers(info: PanelInfo, *queries: Query, steps: Thresholds) -> stat.Panel:
    """List the latest values with their names."""
    panel = _stat_panel(steps, {}, "").color_mode(shapes.BigValueColorMode.VALUE)
    panel = panel.text_mode(shapes.BigValueTextMode.VALUE_AND_NAME)
    panel = panel.orientation(shapes.VizOrientation.HORIZONTAL)
    return finish_panel(
        panel, info, *(_target(query, index).instant() for index, query in enumerate(queries))
    )


def _stat_panel(steps: Thresholds, value_labels: ValueLabels, no_data: str) -> stat.Panel:
    panel = stat.Panel().graph_mode(shapes.BigValueGraphMode.NONE).thresholds(_thresholds(steps))
    panel = panel.reduce_options(common.ReduceDataOptions().calcs(["lastNotNull"]))
    panel = panel.color_mode(shapes.BigValueColorMode.BACKGROUND)
    text, colour = (no_data, GREY) if no_data else ("no data", RED)
    return panel.mappings([*value_mappings(value_labels), no_data_mapping(text, colour)]).no_value(
        text
    )


def line_chart(
    info: PanelInfo,
    *queries: Query,
    unit: str = "short",
    colours: Colours | None = None,
    stepped: bool = False,
    maximum: float | None = None,
    log: bool = False,
) -> timeseries.Panel:
    """Plot series over time. ``stepped`` suits integers; ``log`` uses a logarithmic scale."""
    panel = time_series(unit, colours).line_width(2).show_points(shapes.VisibilityMode.NEVER)
    if log:
        scale = common.ScaleDistributionConfig().type(shapes.ScaleDistribution.LOG).log(2)
        panel = panel.scale_distribution(scale)
    else:
        panel = panel.min(0)
    if stepped:
        panel = panel.line_interpolation(shapes.LineInterpolation.STEP_AFTER)
        panel = panel.decimals(0).axis_soft_max(2)
    if maximum is not None:
        panel = panel.max(maximum)
    return finish_panel(
        panel, info, *(_target(query, index) for index, query in enumerate(queries))
    )


def threshold_chart(info: PanelInfo, *queries: Query, areas: Thresholds) -> timeseries.Panel:
    """Plot integers, which may be negative, over coloured areas."""
    style = common.GraphThresholdsStyleConfig().mode(shapes.GraphThresholdsStyleMode.AREA)
    panel = time_series("short", {".*": "text"}).line_width(2).decimals(0)
    panel = panel.show_points(shapes.VisibilityMode.NEVER).axis_soft_min(-2).axis_soft_max(2)
    panel = panel.line_interpolation(shapes.LineInterpolation.STEP_AFTER)
    panel = panel.thresholds(_thresholds(areas)).thresholds_style(style)
    return finish_panel(
        panel, info, *(_target(query, index) for index, query in enumerate(queries))
    )


def bar_chart(info: PanelInfo, *queries: Query, colours: Colours | None = None) -> timeseries.Panel:
    """Plot events over time, as stacked bars that are wide enough to be seen.

    A query's value at a step is that of the time until the next step.
    """
    panel = (
        time_series("short", colours).min(0).decimals(0).axis_soft_max(2).max_data_points(MAX_BARS)
    )
    panel = panel.draw_style(shapes.GraphDrawStyle.BARS).fill_opacity(80).line_width(1)
    panel = panel.bar_alignment(shapes.BarAlignment.AFTER)
    panel = panel.stacking(common.StackingConfig().mode(shapes.StackingMode.NORMAL))
    return finish_panel(
        panel, info, *(_target(query, index) for index, query in enumerate(queries))
    )


def time_series(unit: str, colours: Colours | None) -> timeseries.Panel:
    """Start a plot with a legend and a tooltip."""
    legend = common.VizLegendOptions().show_legend(True)
    legend = legend.display_mode(shapes.LegendDisplayMode.LIST)
    legend = legend.placement(shapes.LegendPlacement.BOTTOM)
    tooltip = common.VizTooltipOptions().mode(shapes.TooltipDisplayMode.MULTI)
    panel = timeseries.Panel().unit(unit).legend(legend).tooltip(tooltip)
    for name, colour in (colours or {}).items():
        fixed = {"mode": "fixed", "fixedColor": colour}
        panel = panel.override_by_regexp(f"/{name}/", [DynamicConfigValue("color", fixed)])
    return panel


def ranked_bars(
    info: PanelInfo, query: Query, colour: str = BLUE, no_data: str = "none"
) -> bargauge.Panel:
    """Show the latest values as bars, largest first. The legend is labels, with one separator."""
    panel = bargauge.Panel().orientation(shapes.VizOrientation.HORIZONTAL).min(0).max_viz_height(30)
    panel = panel.display_mode(shapes.BarGaugeDisplayMode.BASIC).no_value(no_data).decimals(0)
    panel = panel.mappings([no_data_mapping(no_data, GREY)])
    panel = panel.reduce_options(common.ReduceDataOptions().calcs(["lastNotNull"]))
    panel = panel.thresholds(_thresholds(((None, colour),)))
    # Without a display name, Grafana hides the name of a single bar. It can't use the legend.
    panel = panel.display_name("${__field.labels.bar}")
    _, *parts = re.split(r"\{\{(\w+)\}\}", query.legend)
    named = join(f"{query.expr} > 0", "bar", parts[1], *parts[::2])
    return finish_panel(panel, info, _target(Query(f"sort_desc({named})", "{{bar}}"), 0).instant())


def state_timeline(info: PanelInfo, query: Query, value_labels: ValueLabels) -> statetimeline.Panel:
    panel = statetimeline.Panel().mappings(value_mappings(value_labels)).merge_values(True)
    panel = panel.show_value(shapes.VisibilityMode.AUTO).line_width(0).fill_opacity(80)
    panel = panel.thresholds(_thresholds(((None, GREY),)))
    return finish_panel(panel, info, _target(query, 0))


def heatmap_panel(info: PanelInfo, query: Query, unit: str) -> heatmap.Panel:
    colours = heatmap.HeatmapColorOptions().mode(HeatmapColorMode.SCHEME)
    colours = colours.scheme("Oranges").steps(64).exponent(0.5)
    panel = heatmap.Panel().calculate(False).color(colours).max_data_points(MAX_BARS)
    panel = panel.y_axis(heatmap.YAxisConfig().unit(unit))
    return finish_panel(panel, info, _target(query, 0).format(PromQueryFormat.HEATMAP))


class Column(NamedTuple):
    """A column of a table."""

    title: str
    expr: str
    unit: str = "none"
    value_labels: ValueLabels = _NO_VALUE_LABELS


def table_panel(
    info: PanelInfo, by: str, *columns: Column, sort_by: str = "", link: str = ""
) -> table.Panel:
    """Build a table with a row for each value of the label ``by``, which links to ``link``."""
    letters = [_ref_id(index) for index in range(len(columns))]
    titles = {
        f"Value #{letter}": column.title for letter, column in zip(letters, columns, strict=True)
    }
    order = {name: index for index, name in enumerate((by, *titles))}
    panel = table.Panel().show_header(True).no_value("none")
    panel = panel.with_transformation(DataTransformerConfig(id_val="merge", options={}))
    organize_options = {
        "excludeByName": {"Time": True},
        "indexByName": order,
        "renameByName": {by: by.capitalize(), **titles},
    }
    panel = panel.with_transformation(
        DataTransformerConfig(id_val="organize", options=organize_options)
    )
    for column in columns:
        properties = [DynamicConfigValue("unit", column.unit)]
        if column.value_labels:
            properties.append(DynamicConfigValue("mappings", value_mappings(column.value_labels)))
            properties.append(DynamicConfigValue("custom.cellOptions", {"type": "color-text"}))
        panel = panel.override_by_name(column.title, properties)
    if sort_by:
        panel = panel.sort_by([common.TableSortByFieldState().display_name(sort_by).desc(False)])
    if link:
        row_link = DashboardLink("Show only this one").url(link).build()
        panel = panel.override_by_name(by.capitalize(), [DynamicConfigValue("links", [row_link])])
    return finish_panel(panel, info, *table_targets([column.expr for column in columns]))


def table_targets(exprs: Sequence[str]) -> list[prometheus.Dataquery]:
    """Build instant queries whose labels become columns."""
    return [
        _target(Query(expr), index).instant().format(PromQueryFormat.TABLE)
        for index, expr in enumerate(exprs)
    ]


def finish_panel[P: PanelBuilder](panel: P, info: PanelInfo, *targets: prometheus.Dataquery) -> P:
    """Give a panel its title, size and queries."""
    panel = panel.title(info.title).description(info.description).datasource(DATASOURCE)
    panel = panel.span(info.width).height(info.height).interval(MIN_STEP)
    for target in targets:
        panel = panel.with_target(target)
    return panel


def _target(query: Query, index: int) -> prometheus.Dataquery:
    target = (
        prometheus.Dataquery().expr(query.expr).legend_format(query.legend).ref_id(_ref_id(index))
    )
    return target.datasource(DATASOURCE)


def _ref_id(index: int) -> str:
    return chr(ord("A") + index)


def no_data_mapping(text: str, colour: str) -> SpecialValueMap:
    """Build the text and colour shown for null and NaN."""
    result = ValueMappingResult(text=text, color=colour)
    return SpecialValueMap(DashboardSpecialValueMapOptions(SpecialValueMatch.NULL_AND_NAN, result))


def value_mappings(value_labels: ValueLabels) -> list[ValueMapping]:
    """Build the texts and colours of values."""
    if not value_labels:
        return []
    options = {
        str(value): ValueMappingResult(text=text, color=colour, index=index)
        for index, (value, (text, colour)) in enumerate(value_labels.items())
    }
    return [ValueMap(options=options)]


def _thresholds(steps: Thresholds) -> ThresholdsConfig:
    thresholds = [Threshold(value=value, color=colour) for value, colour in steps]
    return ThresholdsConfig().mode(ThresholdsMode.ABSOLUTE).steps(thresholds)
