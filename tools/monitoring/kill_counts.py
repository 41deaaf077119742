"""Queries that count kills and their verdicts, from the rows of kills.

A counter misses what a leader did after its last scrape, and all that came before Prometheus
started. A row has its kill's own time, and each leader serves it, so these counts are those of
``chaosd history``.
"""

from tools.monitoring.build import Query
from tools.monitoring.kills import ROW
from tools.monitoring.promql import IN_STEP, POLICY, VICTIMS, or_zero, selector

_TIMES = "kill_timestamp_seconds"
_OUTCOMES = "kill_outcome_timestamp_seconds"
_IN_RANGE = ">= time() - $__range_s"
_PRIMARY = 'primary="true"'
_TO_LAST_STEPS_END = " @ end() offset -$__interval"
"""Grafana ends a plot's query at the start of its last step."""


def _rows(name: str, by: str, *matchers: str, is_plot: bool = False) -> str:
    window = f"[$__range]{_TO_LAST_STEPS_END if is_plot else ''}"
    return f"max by ({by}) (max_over_time({selector(name, VICTIMS, *matchers)}{window}))"


def _times(by: str, *, is_plot: bool = False) -> str:
    """Query each kill's time. If a chosen namespace hides a node, its workloads stand in."""
    primary = _rows(_TIMES, by, _PRIMARY, is_plot=is_plot)
    return f"({primary} or on (kill_id) {_rows(_TIMES, by, is_plot=is_plot)})"


def _with_verdict(*matchers: str) -> Query:
    """Count the kills of the time range whose outcome ever had one of these labels."""
    outcomes = " or ".join(_rows(_OUTCOMES, ROW, matcher) for matcher in matchers)
    return Query(or_zero(f"count({_times(ROW)} {_IN_RANGE} and ({outcomes}))"))


def _plot(by: str, counted: str, counter: str, legend: str) -> Query:
    """Count rows by a label. The counter only adds the zeros, which keep the legend complete."""
    return Query(f"count by ({by}) ({counted}) or 0 * max by ({by}) ({counter})", legend)


KILLED = Query(or_zero(f"count({_rows(_TIMES, 'kill_id')} {_IN_RANGE})"))
RECOVERED_IN_TIME = _with_verdict('verdict="recovered"')
MISSED_DEADLINE = _with_verdict('verdict="notRecovered"', 'result="notRecovered"')
BY_NAMESPACE = Query(
    f"count by (policy, namespace) ({_times('kill_id, policy, namespace')} {_IN_RANGE})",
    "{{policy}} {{namespace}}",
)
KILLS_BY_STEP = _plot(
    "target",
    # A kill that an earlier release served too has a second series, without `target`.
    f"topk by (kill_id) (1, {_rows(_TIMES, 'kill_id, target', is_plot=True)}) {IN_STEP}",
    selector("kills_total", VICTIMS, 'result="killed"'),
    "{{target}} killed",
)
_VERDICTS = _rows(_OUTCOMES, f"{ROW}, verdict", 'verdict!~"pending|unclear"', is_plot=True)
VERDICTS_BY_STEP = _plot(
    "verdict",
    f"topk by ({ROW}) (1, {_VERDICTS}) and on ({ROW}) ({_times(ROW, is_plot=True)} {IN_STEP})",
    selector("verdicts_total", POLICY),
    "{{verdict}}",
)
