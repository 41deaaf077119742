"""The dashboard is what the code says, and can be read by Grafana and by people."""

import json
import re
from itertools import combinations, product
from pathlib import Path
from typing import Any

import pytest

from chaosd.outputs.metrics.metrics import DECLARED
from tests.tools.monitoring.expressions import (
    DASHBOARDS,
    dashboard,
    documented,
    of_panels,
    of_variables,
    panels,
)
from tools.monitoring import kills
from tools.monitoring.files import DASHBOARD, RESILIENCE, ROOT, generated_files
from tools.monitoring.resilience import EVERY_CLUSTER

SOURCE = {"type": "prometheus", "uid": "${datasource}"}
BOTH = pytest.mark.parametrize("path", DASHBOARDS, ids=lambda path: path.stem)
FIRST_SCREEN = 19
"""Rows of the grid that fit below Grafana's menus, in a window of 1600 by 900 pixels."""


@pytest.mark.parametrize(
    "path", list(generated_files()), ids=lambda path: str(path.relative_to(ROOT))
)
def test_the_generated_dashboards_are_up_to_date(path: Path) -> None:
    """Run `make monitoring` when it is stale."""
    assert path.is_file(), "run `make monitoring`"
    assert path.read_text() == generated_files()[path], "it is stale: run `make monitoring`"


@BOTH
def test_it_is_made_for_the_oldest_grafana_that_is_promised(path: Path) -> None:
    """Newer ones read older schemas; 39 is that of Grafana 11.0."""
    assert dashboard(path)["schemaVersion"] <= 39


@pytest.mark.parametrize("panel", panels(), ids=lambda panel: panel["title"])
def test_each_panel_says_what_to_do(panel: dict[str, Any]) -> None:
    """It has a title, a source that can be chosen, and a description of some length."""
    assert panel["datasource"] == SOURCE
    assert all(target["datasource"] == SOURCE for target in panel["targets"])
    assert len(panel["description"]) > 100
    assert panel["targets"]


def test_titles_and_ids_are_unique() -> None:
    """Links to a panel go on leading there."""
    for key, among in product(("id", "title"), map(panels, DASHBOARDS)):
        values = [panel[key] for panel in among]
        assert len(set(values)) == len(values)


def test_released_links_still_work() -> None:
    """The uid, and the numbers of the panels before and after a new one."""
    numbers = {panel["title"]: panel["id"] for panel in panels(DASHBOARD)}
    assert dashboard()["uid"] == "chaosd"
    assert (numbers["Alerts"], numbers["Kills"], numbers["Time to recover"]) == (8, 9, 16)
    numbers = {panel["title"]: panel["id"] for panel in panels(RESILIENCE)}
    assert dashboard(RESILIENCE)["uid"] == "chaosd-resilience"
    assert (numbers["Every cluster"], numbers["Weaknesses"]) == (2, 12)


def test_only_survivals_are_green() -> None:
    """Not a recovery, a policy that may kill, or a count of zero."""
    green = {panel["title"] for panel in panels(DASHBOARD) if '"green"' in json.dumps(panel)}
    assert green == {"Survived", "Results over time", "Recent kills", "Kills in detail"}
    texts = re.findall(r'"color": "green", "index": \d+, "text": "(.*?)"', json.dumps(dashboard()))
    assert set(texts) == {"SURVIVED"}


def test_only_lines_that_users_name_have_grafanas_palette():
    """It begins with green, but no other colour scheme tells such lines apart."""
    plots = [panel for panel in panels(DASHBOARD) if panel["type"] == "timeseries"]
    uncoloured = [plot for plot in plots if not plot["fieldConfig"]["overrides"]]
    legends = {target["legendFormat"] for plot in uncoloured for target in plot["targets"]}
    assert legends == {"{{policy}}", "{{etcd}}", "{{etcd}} {{member}}"}


def test_a_single_bar_has_its_name() -> None:
    """Grafana hides it, unless the panel has a display name."""
    gauges = [panel for panel in panels() if panel["type"] == "bargauge"]
    assert gauges
    for panel in gauges:
        assert panel["fieldConfig"]["defaults"]["displayName"] == "${__field.labels.bar}"
        assert panel["targets"][0]["expr"].startswith("sort_desc(label_join(")


def test_recent_kills_are_on_the_first_screen() -> None:
    """Nobody has to scroll to see who was killed."""
    [place] = (panel["gridPos"] for panel in panels() if panel["title"] == "Recent kills")
    assert place["y"] + place["h"] <= FIRST_SCREEN


@BOTH
def test_each_links_to_the_other(path: Path) -> None:
    """By a tag that both have, so that the link works under any root URL."""
    [link] = dashboard(path)["links"]
    assert link["type"] == "dashboards"
    assert link["tags"]
    assert all(set(link["tags"]) <= set(dashboard(other)["tags"]) for other in DASHBOARDS)


def test_the_manual_has_the_annotation_that_the_dashboard_uses() -> None:
    expected = kills.annotation('namespace="shop", workload="web"')
    assert expected.items() <= documented().items()


@BOTH
def test_panels_lie_side_by_side(path: Path) -> None:
    """None covers another, none sticks out, and each line is full."""
    tops = dashboard(path)["panels"]
    for row in (top for top in tops if top.get("panels")):
        beside = [panel["gridPos"] for panel in row["panels"]]
        assert sum(place["w"] * place["h"] for place in beside) % 24 == 0
    places = [panel["gridPos"] for panel in tops]
    for first, other in combinations(places, 2):
        assert (
            first["x"] + first["w"] <= other["x"]
            or other["x"] + other["w"] <= first["x"]
            or first["y"] + first["h"] <= other["y"]
            or other["y"] + other["h"] <= first["y"]
        )
    for y in {place["y"] for place in places}:
        assert sum(place["w"] for place in places if place["y"] == y) == 24


@pytest.mark.parametrize(
    ("path", "names"),
    [(DASHBOARD, ["namespace", "policy", "page"]), (RESILIENCE, ["namespace", "owner"])],
    ids=["chaosd", "resilience"],
)
def test_variables(path: Path, names: list[str]) -> None:
    """Data source, one cluster, and of it all namespaces and policies, also where those labels are
    missing."""
    result = dashboard(path)["templating"]["list"]
    assert [item["name"] for item in result] == ["datasource", "cluster", *names]
    assert "includeAll" not in result[1] or not result[1]["includeAll"]
    for entry in result[2:4]:
        assert (entry["includeAll"], entry["allValue"], entry["multi"]) == (True, ".*", True)


@pytest.mark.parametrize("one", [*of_panels(), *of_variables()], ids=lambda item: item.place)
def test_each_expression_follows_the_cluster(one: Any) -> None:
    """What is chosen at the top holds everywhere, and every variable is known."""
    assert one.asked
    if not one.place.startswith(("variable cluster", EVERY_CLUSTER.title)):
        assert re.search(r'cluster=~"\|?\$cluster"', one.text)


def test_no_query_matches_metric_names_by_a_pattern() -> None:
    """Google's managed Prometheus refuses such a query."""
    for path in generated_files():
        assert not re.search(r"__name__\s*(=~|!~|!=)", path.read_text()), path


@pytest.mark.parametrize("name", ["namespace", "owner"])
def test_a_variable_takes_its_values_from_the_rows_of_a_result(name: str) -> None:
    """Grafana writes each row as its labels, its value and its time."""
    variables = {item["name"]: item for item in dashboard(RESILIENCE)["templating"]["list"]}
    rows = f'{{{name}="team-a"}} 3 1700000000000\n{{}} 1 1700000000000'
    rows += f'\n{{{name}="a", cluster="b"}} 1 1700000000000'  # a value that would end a string
    assert re.findall(variables[name]["regex"].strip("/"), rows) == ["team-a"]


def test_what_tenants_write_is_only_plain_text() -> None:
    """No panel renders markup, no link has their text, and Grafana escapes a chosen owner."""
    for panel in panels(RESILIENCE):
        assert panel["type"] in ("stat", "table", "timeseries")
        assert ('"url"' in json.dumps(panel)) is (panel["title"] == EVERY_CLUSTER.title)
        for target in panel["targets"]:
            assert not re.search(r"\$\{?owner", target["expr"].replace('owner=~"$owner"', ""))


def test_an_opentelemetry_collector_renames_no_metric() -> None:
    """It moves the word `total` to the end of a counter's name, or adds it there."""
    for metric in DECLARED:
        words = metric.name.split("_")
        assert all(words)
        if metric.kind == "counter":
            assert words.index("total") == len(words) - 1
