"""The rows of the dashboard Resilience: what kills have shown, as in `chaosd report`."""

from __future__ import annotations

from grafana_foundation_sdk.builders import stat

from tools.monitoring.build import (
    BLUE,
    GREEN,
    GREY,
    ORANGE,
    RED,
    TRANSPARENT,
    YELLOW,
    PanelInfo,
    Query,
    Row,
    Thresholds,
    no_data_mapping,
    ranked_bars,
    stat_labels,
    stat_number,
    value_mappings,
)
from tools.monitoring.kills import FAILURE_NAMES
from tools.monitoring.promql import CLUSTER, aggregate, named, selector
from tools.monitoring.resilience_queries import (
    COMPLETE,
    LAST_KILLS,
    OWNED,
    WORKLOAD,
    cluster_states,
    completeness,
    for_each_cluster,
    survival_matrix,
    with_owner,
)
from tools.monitoring.rows import REASON_LABELS
from tools.monitoring.tables import (
    TEXT,
    Field,
    list_panel,
    matching,
    matrix_panel,
    value_of,
    week_chart,
    words,
)

_NOT_MEASURED = "not measured"
_FAILURE = Field(
    "failure",
    "Failure",
    mappings=words({kind: (noun, TEXT) for kind, noun in FAILURE_NAMES.items()}),
)

# The row "Clusters" is the only one that doesn't follow the chosen cluster.

EVERY_CLUSTER = PanelInfo(
    "Every cluster",
    "Each cluster whose chaosd this Prometheus has scraped in the last 7 days. Click a name to see"
    " who was killed there. For a workload that has not recovered, see "
    "docs/runbooks/ChaosdNotRecovered.md. For no data, see docs/runbooks/ChaosdAbsent.md.",
    width=24,
    height=6,
)
_CLUSTER_COLUMNS = (
    cluster_states(),
    "max by (cluster) (chaosd_halted)",
    "max by (cluster) (chaosd_unrecovered)",
    LAST_KILLS,
    'max by (cluster) (chaosd_workloads{status="weak"})',
    'max by (cluster) (chaosd_workloads{status="untested"})',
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
                Field(value_of("E"), "Workloads with a weakness", no_value=_NOT_MEASURED),
                Field(value_of("F"), "Untested workloads", no_value=_NOT_MEASURED),
                Field("choice", "choice", is_hidden=True),
            ),
            order=("name",),
            empty="Prometheus has no metrics from chaosd.",
        ),
    ),
)

# The row "What survives".

_WHOLE_CLUSTER = " It counts the whole cluster, whatever namespace and owner you choose."
_WEAK = PanelInfo(
    "With a weakness",
    "Workloads that failed a kill, or have another known weakness. The table Weaknesses has the "
    "fixes." + _WHOLE_CLUSTER,
    width=4,
    height=4,
)
_SURVIVED = PanelInfo(
    "Survived so far",
    "Workloads without a known weakness that survived at least one kill. That says nothing about "
    "other kinds of failure." + _WHOLE_CLUSTER,
    width=3,
    height=4,
)
_UNMEASURED = PanelInfo(
    "Recovered",
    "Workloads that recovered, but no measurement could show that they survived. `chaosd "
    "report` says how to check more." + _WHOLE_CLUSTER,
    width=4,
    height=4,
)
_UNTESTED = PanelInfo(
    "Untested",
    "Workloads without a known weakness that were never killed, or have changed since. Nothing is "
    "known about them." + _WHOLE_CLUSTER,
    width=3,
    height=4,
)
_UPDATED = PanelInfo(
    "Updated",
    "When the leader last read these figures. It does so after each kill, and every 30 minutes. "
    "If they are older, check its log for errors.",
    width=4,
    height=4,
)
_COMPLETENESS = PanelInfo(
    "Are the lists complete?",
    "chaosd caps its series, and keeps the worst workloads. This names each list that reached its "
    "cap, and says if records could not be read. `chaosd report` has no cap.",
    width=6,
    height=4,
)
_MATRIX = PanelInfo(
    "Which workload survived which failure",
    "The measured kills of the last 90 days, worst workloads first. Each kind of failure counts "
    "separately. Recovered "
    "means that it came back, and nothing showed more. A dash means that there is no "
    "result, or that the list reached its cap.",
    width=24,
    height=9,
)


def _workloads(info: PanelInfo, status: str, steps: Thresholds) -> stat.Panel:
    series = selector("workloads", CLUSTER, f'status="{status}"')
    return stat_number(info, Query(f"max({series})"), steps=steps, no_data=_NOT_MEASURED)


_RESULT_COLOURS = (
    matching("FAILED.*", RED),
    matching("survived.*", GREEN),
    matching(".*too few.*", YELLOW),
    matching("recovered", GREY),
    matching(".*", TRANSPARENT),
)
SURVIVAL = Row(
    "What survives",
    (
        _workloads(_WEAK, "weak", ((None, GREY), (1, RED))),
        _workloads(_SURVIVED, "survived", ((None, GREY), (1, BLUE))),
        _workloads(_UNMEASURED, "unmeasured", ((None, GREY),)),
        _workloads(_UNTESTED, "untested", ((None, GREY), (1, ORANGE))),
        stat_number(
            _UPDATED,
            Query(f"1000 * max({selector('evidence_timestamp_seconds')})"),
            unit="dateTimeFromNow",
            steps=((None, GREY),),
        ),
        stat_labels(_COMPLETENESS, completeness(), "note", ORANGE, _NOT_MEASURED).mappings(
            [*value_mappings({COMPLETE: ("yes", GREY)}), no_data_mapping(_NOT_MEASURED, GREY)]
        ),
        matrix_panel(
            _MATRIX,
            survival_matrix(),
            row=Field("name", "Workload", 280),
            column="failure",
            titles={kind: noun.capitalize() for kind, noun in FAILURE_NAMES.items()},
            cell=Field("result", "Result", mappings=_RESULT_COLOURS, is_filled=True),
            empty="No result for these workloads. Nothing is known about what they survive.",
        ),
    ),
)

# The row "What to fix".

_WEAKNESSES = PanelInfo(
    "Weaknesses",
    "What kills and the nightly scan have found, by owner, with a suggested fix. Point at a cell to"
    " read all of it. `chaosd report NAMESPACE` has the lines to add to the manifest.",
    width=19,
    height=9,
)
_OWNERS = PanelInfo(
    "Weaknesses by owner",
    "How many known weaknesses each owner's workloads have, in all namespaces. `ownerLabel` in the "
    "configuration says which label names the owner.",
    width=5,
    height=9,
)
_OWNER_COUNTS = aggregate("max", "owner", "owner_weaknesses", CLUSTER, 'owner=~"$owner"')
_WEAKNESS_LABELS = f"{WORKLOAD}, owner, weakness, problem, fix"
FIXES = Row(
    "What to fix",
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
            empty="None is listed. Check above how many workloads were tested at all.",
        ),
        ranked_bars(_OWNERS, Query(with_owner(_OWNER_COUNTS), "{{owner}}"), ORANGE, "none listed"),
    ),
)

# The row "What is untested".

_UNTESTED_LIST = PanelInfo(
    "Untested workloads",
    "Workloads without a kill that counts. They were never killed, or have changed since. If one "
    "has opted in and stays here, `chaosd explain WORKLOAD` says why it isn't killed.",
    width=12,
)
_KINDS = PanelInfo(
    "Workloads by kind of failure",
    "How many workloads of the whole cluster have met each kind of failure. A workload that failed "
    "once counts as failed. No workload has met a kind that isn't listed.",
    width=12,
)
_OPTED_IN = {"true": ("yes", TEXT), "false": ("no", GREY)}
_UNTESTED_WORKLOADS = aggregate("max", f"{WORKLOAD}, owner, opted_in", "workload_untested", OWNED)
_KIND_OUTCOMES = ("failed", "survived", "unmeasured", "untested")
UNTESTED = Row(
    "What is untested",
    (
        list_panel(
            _UNTESTED_LIST,
            [named(with_owner(_UNTESTED_WORKLOADS))],
            (
                Field("name", "Workload"),
                Field("owner", "Owner", 180),
                Field("opted_in", "Opted in", 120, mappings=words(_OPTED_IN)),
            ),
            order=("-opted_in", "name"),
            empty="None is listed. Check the count under Untested.",
        ),
        list_panel(
            _KINDS,
            [
                aggregate("max", "failure", "failure_workloads", CLUSTER, f'outcome="{outcome}"')
                for outcome in _KIND_OUTCOMES
            ],
            (
                _FAILURE,
                Field(value_of("A"), "Failed", 110),
                Field(value_of("B"), "Survived", 110),
                Field(value_of("C"), "Recovered", 130),
                Field(value_of("D"), "Untested", 110),
            ),
            order=(value_of("D"), "failure"),
            empty="No kind of failure has a result.",
        ),
    ),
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
    "slow image pulls, slow probes, or nodes without spare capacity.",
    width=12,
)
_FAILED_REQUESTS = PanelInfo(
    "Failed requests, by week",
    "How many of chaosd's own requests and connections failed during kills. A week without a point"
    " was not measured." + _WEEKLY,
    width=12,
)
_FAILED_SHARE = PanelInfo(
    "Share of requests that failed, by week",
    "Failed requests as a share of all that chaosd sent during kills. Unlike their number, it "
    "doesn't grow with the number of kills." + _WEEKLY,
    width=12,
)


def _weekly(name: str, *matchers: str) -> str:
    return aggregate("max", "week", name, CLUSTER, *matchers)


_MEDIANS = aggregate("max", f"{WORKLOAD}, failure", "workload_recovery_seconds", OWNED)
_TESTED_AT = aggregate("max", f"{WORKLOAD}, failure", "workload_tested_timestamp_seconds", OWNED)
_NO_REQUESTS = "Not measured. No request during a kill is recorded."
MONTHS = Row(
    "Over the months",
    (
        week_chart(
            _RECOVERY,
            {
                "median": _weekly("week_recovery_seconds", 'statistic="median"'),
                "slowest": _weekly("week_recovery_seconds", 'statistic="max"'),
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
                Field(value_of("A"), "Back in", 110, unit="s"),
                Field(value_of("B"), "Last tested", 150, unit="dateTimeFromNow"),
            ),
            order=(f"-{value_of('A')}", "name"),
            empty="Not measured. No recovery is recorded.",
        ),
        week_chart(
            _FAILED_REQUESTS,
            {"failed requests": _weekly("week_failed_requests")},
            unit="short",
            colours={"failed": RED},
            empty=_NO_REQUESTS,
        ),
        week_chart(
            _FAILED_SHARE,
            {"failed": f"{_weekly('week_failed_requests')} / ({_weekly('week_requests')} > 0)"},
            unit="percentunit",
            colours={"failed": RED},
            empty=_NO_REQUESTS,
        ),
    ),
)

ROWS = (CLUSTERS, SURVIVAL, FIXES, UNTESTED, MONTHS)
