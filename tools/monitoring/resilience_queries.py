"""The longer queries of the dashboard Resilience."""

from __future__ import annotations

from chaosd.evidence.judgement import COMMON_FAILURES
from tools.monitoring.promql import CLUSTER, aggregate, join, named, replace, selector

WORKLOAD = "namespace, workload_type, workload"
OWNED = f'{CLUSTER}, namespace=~"$namespace", owner=~"$owner"'
COMPLETE = "complete"
_PAIR = f"{WORKLOAD}, failure"
_REMEMBERED = "7d"
"""How long a cluster keeps its row after Prometheus last scraped its chaosd."""


def with_owner(expr: str) -> str:
    """Give series without an owner the owner "no owner"."""
    return replace(expr, "owner", "no owner", "owner", "")


def for_each_cluster(expr: str) -> str:
    """Label series with their cluster's name and the URL parameter that chooses it.

    Both exist without a cluster label too, so that the columns of the table still join.
    """
    expr = replace(expr, "name", "$1", "cluster", "(.*)")
    expr = replace(expr, "name", "this cluster", "cluster", "")
    return replace(expr, "choice", "var-cluster=$1", "cluster", "(.*)")


def cluster_states() -> str:
    """Query whether each cluster's leader can kill, as the label ``reason``."""
    leader = "max by (cluster, reason) (chaosd_can_kill and ignoring (reason) chaosd_leader == 1)"
    scraped = "max by (cluster) (chaosd_build_info)"
    known = f"max by (cluster) (last_over_time(chaosd_build_info[{_REMEMBERED}]))"
    return (
        # Two leaders can be seen for a moment while one takes over.
        f"topk by (cluster) (1, {leader})"
        f" or on (cluster) {replace(scraped, 'reason', 'notLeading', '', '')}"
        f" or on (cluster) {replace(known, 'reason', 'notScraped', '', '')}"
    )


LAST_KILLS = (
    f"1000 * max by (cluster) (last_over_time(chaosd_last_kill_timestamp_seconds[{_REMEMBERED}])"
    " or chaosd_workload_tested_timestamp_seconds)"
)


def _kills(outcome: str) -> str:
    return aggregate("max", _PAIR, "workload_kills", OWNED, f'outcome="{outcome}"')


def _as_label(label: str, by: str, expr: str) -> str:
    """Move the value of each series into a label."""
    return f'count_values by ({by}) ("{label}", {expr})'


def survival_matrix() -> str:
    """Query a text for each workload and kind of failure. The value is how many kills it failed."""
    failed = _kills("failed")
    measured = _as_label("measured", _PAIR, f"{failed} + {_kills('survived')}")
    cells = f"{failed} * on ({_PAIR}) group_left (failed) {_as_label('failed', _PAIR, failed)}"
    cells = f"{cells} * on ({_PAIR}) group_left (measured) {measured}"
    cells = join(cells, "result", "/", "failed", "measured")
    for counts, text in (
        ("0/0", "recovered"),
        ("0/([0-9]+)", "survived $1 of $1"),
        ("([0-9]+)/([0-9]+)", "FAILED $1 of $2"),
    ):
        cells = replace(cells, "result", text, "result", counts)
    workloads = f"0 * max by ({WORKLOAD}) ({selector('workload_kills', OWNED)})"
    common = " or ".join(replace(workloads, "failure", kind, "", "") for kind in COMMON_FAILURES)
    # Beyond the cap, a missing series doesn't mean untested.
    capped = selector("rows_omitted", CLUSTER, 'table="tested"') + " > 0"
    untested = f"{replace(common, 'result', 'untested', '', '')} unless on () {capped}"
    return named(f"{cells} or on ({_PAIR}) ({untested})")


def completeness() -> str:
    """Query a ``note`` for each list that reached its cap and for gaps, or that all is there."""
    reached = aggregate("max", "table", "rows_omitted", CLUSTER) + " > 0"
    omitted = _as_label("count", "table", reached)
    limit = _as_label("limit", "table", aggregate("max", "table", "rows_limit", CLUSTER))
    caps = f"{omitted} * on (table) group_left (limit) {limit}"
    caps = join(caps, "note", " ", "table", "count", "limit")
    caps = replace(caps, "note", "$1: $2 left out (cap $3)", "note", "(.+) (.+) (.+)")
    gaps = f"max({selector('evidence_gaps')})"
    problems = f"{caps} or {replace(f'{gaps} > 0', 'note', 'records are missing', '', '')}"
    return f"({problems}) or on () {replace(gaps, 'note', COMPLETE, '', '')}"
