"""How many kills have each kind of result: the tiles, and the plot.

They count the rows of kills. Unlike a counter, those follow a result that changes, and need no
scrape before a restart.
"""

from grafana_foundation_sdk.builders import common, timeseries
from grafana_foundation_sdk.models.common import VisibilityMode

from chaosd.evidence.result import KillResult
from tools.monitoring.build import (
    BLUE,
    GREEN,
    GREY,
    LIGHT_BLUE,
    RED,
    PanelInfo,
    Query,
    bar_chart,
    stat_number,
)
from tools.monitoring.kills import ROW
from tools.monitoring.promql import IN_STEP, VICTIMS, or_zero, selector

_NOT_SURVIVED = PanelInfo(
    "Not survived",
    "Kills in the time range after which a workload stopped serving, wasn't Ready again in time, "
    "or lost data. The table below lists them first, with what to fix.",
    width=3,
    height=5,
)
_UNJUDGED = PanelInfo(
    "No clear result",
    "Kills in the time range that were not measured, inconclusive, or had a caveat. The table "
    "below says what would show more.",
    width=3,
    height=5,
)
_RECOVERED = PanelInfo(
    "Recovered",
    "Kills in the time range after which the workload was Ready again, and nothing that chaosd "
    "tested failed. That is no pass yet: the table below says how to test what users get.",
    width=3,
    height=5,
)
_SURVIVED = PanelInfo(
    "Survived",
    "Kills in the time range after which the workload was Ready again, and passed a test of what "
    "users get, such as requests for its owner's path. No tile counts pending kills or dry "
    "runs.",
    width=3,
    height=5,
)
_OVER_TIME = PanelInfo(
    "Results over time",
    "The kills of the four tiles, in the same colours, by when they began. If a result changes "
    "later, for example because lost data is found, its bar changes too.",
    width=5,
    height=5,
)
_COLOURS = {_NOT_SURVIVED: RED, _UNJUDGED: BLUE, _RECOVERED: LIGHT_BLUE, _SURVIVED: GREEN}
_CAVEATS = f"{KillResult.SURVIVED_WITH_CAVEAT}|{KillResult.RECOVERED_WITH_CAVEAT}"
_MATCHERS = {
    _NOT_SURVIVED: ('outcome="failed"',),
    _UNJUDGED: ('outcome=~"unmeasured|inconclusive"', f'result=~"{_CAVEATS}"'),
    _RECOVERED: (f'outcome="recovered", result!~"{_CAVEATS}"',),
    _SURVIVED: (f'outcome="survived", result!~"{_CAVEATS}"',),
}
_MAX_BARS = 30


def _highest(name: str, *matchers: str) -> str:
    """Query each row's highest value in the whole time range, at any step of a plot."""
    series = selector(name, VICTIMS, *matchers)
    return f"max by ({ROW}) (max_over_time({series}[$__range] @ ${{__to:date:seconds}}))"


def _kill_times(tile: PanelInfo) -> str:
    """Query the time of each kill whose last result belongs to a tile.

    A drain counts once. If a chosen namespace hides the node, each of its workloads counts.
    """
    times, outcomes = "kill_timestamp_seconds", "kill_outcome_timestamp_seconds"
    primary = _highest(times, 'primary="true"')
    kills = f"({primary} or on (kill_id) {_highest(times)}) >= $__from / 1000"
    is_last = (f"{_highest(outcomes, match)} == {_highest(outcomes)}" for match in _MATCHERS[tile])
    return f"({kills} and ({' or '.join(is_last)}))"


def _plot() -> timeseries.Panel:
    queries = (
        Query(f"count({_kill_times(tile)} {IN_STEP}) or vector(0)", tile.title) for tile in _COLOURS
    )
    colours = {f"^{tile.title}$": colour for tile, colour in _COLOURS.items()}
    panel = bar_chart(_OVER_TIME, *queries, colours=colours).max_data_points(_MAX_BARS)
    # With an outline or points, the zeros would draw a green line.
    panel = panel.line_width(0).fill_opacity(100).show_points(VisibilityMode.NEVER)
    return panel.legend(common.VizLegendOptions().show_legend(False))


TITLES = tuple(info.title for info in (_NOT_SURVIVED, _UNJUDGED, _SURVIVED, _OVER_TIME))
RECOVERED_TITLE = _RECOVERED.title
PANELS = (
    *(
        stat_number(
            tile, Query(or_zero(f"count({_kill_times(tile)})")), steps=((None, GREY), (1, colour))
        )
        for tile, colour in _COLOURS.items()
    ),
    _plot(),
)
