"""The two dashboards: their variables, annotations, links and rows."""

import json
from collections.abc import Sequence
from typing import Any

from grafana_foundation_sdk.builders.dashboard import (
    Dashboard,
    DashboardLink,
    DatasourceVariable,
    QueryVariable,
    TextBoxVariable,
)
from grafana_foundation_sdk.builders.dashboard import Row as RowBuilder
from grafana_foundation_sdk.cog.encoder import JSONEncoder
from grafana_foundation_sdk.models import dashboard as models

from tools.monitoring import kills, resilience, results, rows
from tools.monitoring.build import DATASOURCE, PURPLE, Row
from tools.monitoring.exported_namespace import rewrite_dashboard
from tools.monitoring.promql import CLUSTER, VICTIMS, selector

type Json = dict[str, Any]

PANELS_WITH_KILL_MARKS = (
    "Policy state",
    "Time to recover",
    "Time to recover (p90)",
    "In progress",
    "etcd: quorum margin",
    "etcd: members by state",
)
"""Panels that show the effects of a kill. Marks would only clutter the others."""
UID = "chaosd"
_DESCRIPTION = (
    "What didn't survive a kill, what to fix, whether chaos is on, and how to stop it: `chaosd"
    " halt`, or with kubectl alone `kubectl -n chaosd annotate configmap"
    " chaosd-ledger chaosd.io/halt=TEXT`."
)
_RESILIENCE_DESCRIPTION = (
    "What the kills of the last 90 days have shown: which workloads survive which failure, what to"
    " fix, and what is untested. `chaosd report` has the same figures."
)
_NUMBERED_FIRST = (
    "Now",
    "Chaos",
    "Killed",
    "Recovered in time",
    "Missed deadline",
    "Not recovered now",
    "Next attempt",
    "Alerts",
)
_NUMBERED_LAST = (
    kills.RECENT_KILLS.title,
    rows.RESULTS.title,
    *results.TITLES,
    kills.KILLS_IN_DETAIL.title,
    results.RECOVERED_TITLE,
)
"""Links name a panel by its number, so a new panel must not shift the numbers of the others."""
_RESILIENCE_NUMBERS = {
    "Every cluster": 2,
    "Need a fix": 4,
    "Passed": 5,
    "No clear result": 6,
    "Untested": 7,
    "Updated": 8,
    "Are the lists complete?": 9,
    "Services": 10,
    "Weaknesses": 12,
    "Workloads by kind of failure": 16,
    "Time to recover, by week": 18,
    "Slowest to recover": 19,
    "Failed test requests, by week": 20,
    "Share of test requests that failed, by week": 21,
}
"""The released numbers of panels, or of those that they replace. The others get higher ones."""
_WORKLOAD_METRICS = ("service_rank", "workload_weakness")
_LABEL_VALUES, _QUERY_RESULT = 1, 3
"""Grafana's PromVariableQueryType."""


def render() -> str:
    """The JSON of the dashboard chaosd, as Grafana imports it."""
    builder = _dashboard("chaosd", UID, _DESCRIPTION, rows.ROWS)
    builder = builder.time("now-24h", "now").refresh("1m")
    page = TextBoxVariable("page").label("Status page").default_value("")
    for variable in (
        _label_variable("namespace", f"last_over_time({selector('kills_total')}[$__range])"),
        _multi_variable(
            "policy", "Policy", f"label_values({selector('window_open', CLUSTER)}, policy)"
        ),
        page.description("The URL of chaosd's status page. If it is set, each kill links there."),
    ):
        builder = builder.with_variable(variable)
    document = _document(builder)
    ranks = {title: rank for rank, title in enumerate(_NUMBERED_FIRST, -len(_NUMBERED_FIRST))}
    ranks |= {title: rank for rank, title in enumerate(_NUMBERED_LAST, 1)}
    numbered = sorted(_panels(document), key=lambda panel: ranks.get(panel["title"], 0))
    for number, panel in enumerate(numbered, 1):
        panel["id"] = number
    marked = [
        panel["id"] for panel in _panels(document) if panel["title"] in PANELS_WITH_KILL_MARKS
    ]
    marks = {
        "name": "Kills",
        "datasource": DATASOURCE.to_json(),
        "enable": True,
        "iconColor": PURPLE,
        "filter": {"exclude": False, "ids": marked},
        **kills.annotation(VICTIMS),
    }
    document["annotations"] = {"list": [marks]}
    return _text(document)


def render_resilience() -> str:
    """The JSON of the dashboard Resilience, as Grafana imports it."""
    builder = _dashboard(
        "Resilience", f"{UID}-resilience", _RESILIENCE_DESCRIPTION, resilience.ROWS
    )
    builder = builder.time("now-90d", "now").refresh("5m")
    for name in ("namespace", "owner"):
        builder = builder.with_variable(_workload_variable(name))
    document = _document(builder)
    highest = max(_RESILIENCE_NUMBERS.values())
    for panel in _panels(document):
        panel["id"] = _RESILIENCE_NUMBERS.get(panel["title"], highest + panel["id"])
    return _text(document)


def _dashboard(title: str, uid: str, description: str, layout: Sequence[Row]) -> Dashboard:
    """Start a dashboard with its rows, the link to the other one, and the choice of a cluster."""
    builder = Dashboard(title).uid(uid).description(description).tags(["chaosd", "kubernetes"])
    builder = builder.editable().tooltip(models.DashboardCursorSync.CROSSHAIR).timezone("browser")
    link = DashboardLink("chaosd").type(models.DashboardLinkType.DASHBOARDS).tags(["chaosd"])
    builder = builder.link(link.icon("dashboard").include_vars(True))
    builder = builder.with_variable(
        DatasourceVariable("datasource").label("Data source").type("prometheus")
    )
    # One at a time: the limits and schedules of several clusters would be mixed up.
    clusters = f"label_values({selector('build_info', '')}, cluster)"
    builder = builder.with_variable(_variable("cluster", "Cluster", clusters))
    for row in layout:
        row_builder = RowBuilder(row.title)
        if row.collapsed:
            for panel in row.panels:
                row_builder = row_builder.with_panel(panel)
        builder = builder.with_row(row_builder)
        if not row.collapsed:
            for panel in row.panels:
                builder = builder.with_panel(panel)
    return builder


def _document(builder: Dashboard) -> Json:
    document: Json = json.loads(json.dumps(builder.build(), cls=JSONEncoder))
    # The builder leaves vertical space for the hidden panels of collapsed rows. Remove it.
    collapsed_rows = [row for row in document["panels"] if row.get("panels")]
    for position, row in enumerate(collapsed_rows):
        offset = row["gridPos"]["y"] - collapsed_rows[0]["gridPos"]["y"] - position
        for panel in (row, *row["panels"]):
            panel["gridPos"]["y"] -= offset
    for position, panel in enumerate(_panels(document), 1):
        panel["id"] = position
    return document


def _panels(document: Json) -> list[Json]:
    return [panel for top in document["panels"] for panel in (top, *top.get("panels", ()))]


def _text(document: Json) -> str:
    return json.dumps(rewrite_dashboard(document), indent=2, sort_keys=True) + "\n"


def _variable(name: str, label: str, query: str) -> QueryVariable:
    """Build a variable for one value of a label, or "" if the label is missing."""
    definition = {
        "qryType": _QUERY_RESULT if query.startswith("query_result(") else _LABEL_VALUES,
        "query": query,
        "refId": "PrometheusVariableQueryEditor-VariableQuery",
    }
    variable = QueryVariable(name).label(label).query(definition).datasource(DATASOURCE)
    variable = variable.sort(models.VariableSort.ALPHABETICAL_ASC)
    return variable.refresh(models.VariableRefresh.ON_TIME_RANGE_CHANGED)


def _multi_variable(name: str, label: str, query: str) -> QueryVariable:
    """Build a multi-value variable. "All" also matches series without the label."""
    variable = _variable(name, label, query).multi(True).include_all(True).all_value(".*")
    return variable.current(models.VariableOption(selected=True, text=["All"], value=["$__all"]))


def _workload_variable(name: str) -> QueryVariable:
    """Build a variable for a label of any workload, tested or not.

    ``label_values`` takes one selector, and Google's managed Prometheus refuses one that matches
    several metric names. https://cloud.google.com/stackdriver/docs/managed-prometheus/promql-differences
    """
    return _label_variable(name, " or ".join(map(selector, _WORKLOAD_METRICS)))


def _label_variable(name: str, series: str) -> QueryVariable:
    """Build a variable for the values of a label in the result of a query."""
    query = f"query_result(count by ({name}) ({series}))"
    # Grafana escapes a choice for the regex, but a tenant's double quote could end the string.
    return _multi_variable(name, name.capitalize(), query).regex(f'/{name}="([^"]+)"}}/')
