"""The longer queries of the dashboard Resilience."""

from collections.abc import Iterable

from tools.monitoring.promql import CLUSTER, aggregate, join, replace, selector

WORKLOAD = "namespace, workload_type, workload"
OWNED = f'{CLUSTER}, namespace=~"$namespace", owner=~"$owner"'
COMPLETE = "complete"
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


_CAUSE_RANKS = aggregate("min", "cause, title, affected, fix", "cause_rank", CLUSTER)
CAUSES = f"bottomk by (cause) (1, {_CAUSE_RANKS})"
"""One series for each cause, even if two leaders describe it differently during a takeover."""


def weekly(name: str, *matchers: str) -> str:
    """Query a gauge by its label ``week``."""
    return aggregate("max", "week", name, CLUSTER, *matchers)


def _as_label(label: str, by: str, expr: str) -> str:
    """Move the value of each series into a label."""
    return f'count_values by ({by}) ("{label}", {expr})'


def completeness(tables: Iterable[str]) -> str:
    """Query a ``note`` for each list that reached its cap and for gaps, or that all is there."""
    names = "|".join(tables)
    reached = aggregate("max", "table", "rows_omitted", CLUSTER, f'table=~"{names}"') + " > 0"
    omitted = _as_label("count", "table", reached)
    limit = _as_label("limit", "table", aggregate("max", "table", "rows_limit", CLUSTER))
    caps = f"{omitted} * on (table) group_left (limit) {limit}"
    caps = join(caps, "note", " ", "table", "count", "limit")
    caps = replace(caps, "note", "$1: $2 left out (cap $3)", "note", "(.+) (.+) (.+)")
    gaps = f"max({selector('evidence_gaps')})"
    problems = f"{caps} or {replace(f'{gaps} > 0', 'note', 'records are missing', '', '')}"
    return f"({problems}) or on () {replace(gaps, 'note', COMPLETE, '', '')}"
