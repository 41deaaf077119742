"""The rows of the dashboard Resilience: what kills have shown, as in `chaosd report`."""

from grafana_foundation_sdk.builders.table import Panel

from chaosd.outputs.metrics.rows import Table
from tools.monitoring.build import BLUE, ORANGE, RED, TRANSPARENT, PanelInfo, Row, value_mappings
from tools.monitoring.kills import FAILURE_NAMES
from tools.monitoring.promql import CLUSTER, aggregate, named
from tools.monitoring.report_row import NOT_MEASURED, REPORT, completeness_panel
from tools.monitoring.resilience_queries import (
    LAST_KILLS,
    OWNED,
    WORKLOAD,
    cluster_states,
    for_each_cluster,
    weekly,
    with_owner,
)
from tools.monitoring.rows import REASON_LABELS
from tools.monitoring.tables import TEXT, Field, list_panel, value_of, week_chart, words
from tools.monitoring.team_row import TEAM

_FAILURE = Field(
    "failure",
    "Failure",
    mappings=words({kind: (noun, TEXT) for kind, noun in FAILURE_NAMES.items()}),
)

# The row "Clusters" is the only one that doesn't follow the chosen cluster.

EVERY_CLUSTER = PanelInfo(
    "Every cluster",
    "Each cluster whose chaosd this Prometheus has scraped in the last 7 days. Click a name to see"
    " what was killed there. For a workload that has not recovered, see "
    "docs/runbooks/ChaosdNotRecovered.md. For no data, see docs/runbooks/ChaosdAbsent.md.",
    width=24,
    height=6,
)
_CLUSTER_COLUMNS = (
    cluster_states(),
    "max by (cluster) (chaosd_halted)",
    "max by (cluster) (chaosd_unrecovered)",
    LAST_KILLS,
    'max by (cluster) (chaosd_services{status="needsFix"})',
    'max by (cluster) (chaosd_services{status="untested"})',
)
CLUSTERS = Row(
    "Clusters",
    (
        list_panel(
            EVERY_CLUSTER,
            [for_each_cluster(expr) for expr in _CLUSTER_COLUMNS],
            (
                Field(
                    "name",
                    "Cluster",
                    link="/d/chaosd?${datasource:queryparam}&${__data.fields.choice}",
                ),
                Field(
                    "reason",
                    "Chaos",
                    mappings=words({**REASON_LABELS, "notScraped": ("no data", RED)}),
                    is_filled=True,
                ),
                Field(
                    value_of("B"),
                    "Halted",
                    mappings=value_mappings({0: ("no", TEXT), 1: ("HALTED", ORANGE)}),
                    no_value="unknown",
                ),
                Field(
                    value_of("C"),
                    "Not recovered now",
                    mappings=value_mappings({0: ("0", TRANSPARENT)}),
                    is_filled=True,
                    no_value="unknown",
                    colour=RED,
                ),
                Field(value_of("D"), "Last kill", unit="dateTimeFromNow", no_value="none known"),
                Field(value_of("E"), "Need a fix", no_value=NOT_MEASURED),
                Field(value_of("F"), "Untested", no_value=NOT_MEASURED),
                Field("choice", "choice", is_hidden=True),
            ),
            order=("name",),
            empty="Prometheus has no metrics from chaosd.",
        ),
    ),
)

# The row "Details".

_WEAKNESSES = PanelInfo(
    "Weaknesses",
    "What kills and the nightly scan have found, by owner, with a suggested fix. Hover over a cell"
    " to read it all. `chaosd report WORKLOAD` has the lines to add to the manifest.",
    width=24,
    height=9,
)
_KINDS = PanelInfo(
    "Workloads by kind of failure",
    "How many workloads of the whole cluster were tested with each kind of failure. A workload"
    " that failed once counts as failed. A kind that isn't listed is untested.",
    width=12,
)
_DEAD_NODES = PanelInfo(
    "Workloads whose node died",
    "The same counts for only the reboots and terminations without a drain (pdb: bypass). The time"
    " until Kubernetes notices a dead node isn't held against a workload with a pod elsewhere.",
    width=12,
)
_COMPLETENESS = PanelInfo(
    "Are the details complete?",
    "The tables Weaknesses and Slowest to recover have lower caps than the table Services, and "
    "keep the worst workloads. `chaosd report NAMESPACE --verbose` has no cap.",
    width=24,
)
_WEAKNESS_LABELS = f"{WORKLOAD}, owner, weakness, problem, fix"
_KIND_OUTCOMES = ("failed", "survived", "recovered", "unmeasured", "untested")


def _list_kinds(info: PanelInfo, metric: str, empty: str) -> Panel:
    """Build a table of workloads by their result, with a row for each kind of failure."""
    return list_panel(
        info,
        [aggregate("max", "failure", metric, CLUSTER, f'outcome="{it}"') for it in _KIND_OUTCOMES],
        (
            _FAILURE,
            Field(value_of("A"), "Failed", 75),
            Field(value_of("B"), "Survived", 90),
            Field(value_of("C"), "Recovered", 105),
            Field(value_of("D"), "Not measured", 120),
            Field(value_of("E"), "Untested", 90),
        ),
        order=(value_of("E"), "failure"),
        empty=empty,
    )


DETAILS = Row(
    "Details",
    (
        list_panel(
            _WEAKNESSES,
            [named(with_owner(aggregate("max", _WEAKNESS_LABELS, "workload_weakness", OWNED)))],
            (
                Field("owner", "Owner", 120),
                Field("name", "Workload", 220),
                Field("problem", "Weakness", is_wrapped=True),
                Field("fix", "Suggested fix"),
            ),
            order=("owner", "name", "weakness"),
            empty="None is listed. Check below whether this list has reached its cap.",
        ),
        _list_kinds(_KINDS, "failure_workloads", "No kind of failure has a result."),
        _list_kinds(_DEAD_NODES, "dead_node_workloads", "No such kill has a result."),
        completeness_panel(_COMPLETENESS, Table.WEAKNESSES, Table.TESTED),
    ),
    collapsed=True,
)

# The row "Over the months". The weeks are labels, so a short retention in Prometheus loses none.

_WEEKLY = " Each point is one week of the whole cluster, drawn on its Monday."
_RECOVERY = PanelInfo(
    "Time to recover, by week",
    "How long workloads took to be Ready again, without those that missed the deadline." + _WEEKLY,
    width=12,
)
_SLOWEST = PanelInfo(
    "Slowest to recover",
    "The median recovery time of each workload and kind of failure in the last 90 days. Look for "
    "slow image pulls, slow probes, or nodes without spare capacity. This list is capped.",
    width=12,
)
_FAILED_REQUESTS = PanelInfo(
    "Failed test requests, by week",
    "How many of chaosd's own requests and connections failed during kills. A week without a point"
    " was not measured." + _WEEKLY,
    width=12,
)
_FAILED_SHARE = PanelInfo(
    "Share of test requests that failed, by week",
    "Failed requests as a share of all that chaosd sent during kills. Unlike their number, it "
    "doesn't grow with the number of kills." + _WEEKLY,
    width=12,
)
_MEDIANS = aggregate("max", f"{WORKLOAD}, failure", "workload_recovery_seconds", OWNED)
_TESTED_AT = aggregate("max", f"{WORKLOAD}, failure", "workload_tested_timestamp_seconds", OWNED)
_NO_REQUESTS = "Not measured. No request during a kill is recorded."
MONTHS = Row(
    "Over the months",
    (
        week_chart(
            _RECOVERY,
            {
                "median": weekly("week_recovery_seconds", 'statistic="median"'),
                "slowest": weekly("week_recovery_seconds", 'statistic="max"'),
            },
            unit="s",
            colours={"median": BLUE, "slowest": ORANGE},
            empty="Not measured. No recovery is recorded.",
        ),
        list_panel(
            _SLOWEST,
            [named(_MEDIANS), named(f"1000 * {_TESTED_AT} and {_MEDIANS}")],
            (
                Field("name", "Workload", 260),
                _FAILURE,
                Field(value_of("A"), "Ready in", 110, unit="s"),
                Field(value_of("B"), "Last tested", 150, unit="dateTimeFromNow"),
            ),
            order=(f"-{value_of('A')}", "name"),
            empty="Not measured. No recovery is recorded.",
        ),
        week_chart(
            _FAILED_REQUESTS,
            {"failed requests": weekly("week_failed_requests")},
            unit="short",
            colours={"failed": RED},
            empty=_NO_REQUESTS,
        ),
        week_chart(
            _FAILED_SHARE,
            {"failed": f"{weekly('week_failed_requests')} / ({weekly('week_requests')} > 0)"},
            unit="percentunit",
            colours={"failed": RED},
            empty=_NO_REQUESTS,
        ),
    ),
    collapsed=True,
)

ROWS = (REPORT, TEAM, CLUSTERS, DETAILS, MONTHS)
