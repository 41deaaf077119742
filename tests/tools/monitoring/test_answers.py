"""What the tables and the annotation answer, on a real Prometheus with the samples of fleet.py."""

import re
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from chaosd.outputs.metrics.metrics import DECLARED
from tests.tools.monitoring import fleet
from tests.tools.monitoring.expressions import documented_annotation, of_panel, panels, time_range
from tests.tools.monitoring.fleet import ALONE, END, FRESH, LAB_DIES, minute
from tests.tools.monitoring.prometheus import Prometheus, program
from tools.monitoring.build import GREY
from tools.monitoring.files import DASHBOARD, RESILIENCE
from tools.monitoring.resilience import EVERY_CLUSTER

NOTES = "Are the lists complete? A"


@pytest.fixture(scope="module", params=[True, False], ids=["honor_labels", "as on OpenShift"])
def prometheus(
    tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest
) -> Iterator[Prometheus]:
    """A server that has recorded the fleet."""
    program("prometheus")
    folder = tmp_path_factory.mktemp("fleet")
    fleet.write(folder / "samples", honor_labels=request.param)
    with Prometheus(folder, folder / "samples") as server:
        yield server


def rows(
    prometheus: Prometheus,
    place: str,
    columns: str,
    at: datetime = END,
    *,
    of: Sequence[Path] = (),
    **chosen: str,
) -> list[tuple[Any, ...]]:
    """Some columns of a panel's query over three hours, sorted. ``value`` is one too."""
    variables = {"cluster": "eu", **time_range(at - timedelta(hours=3), at), **chosen}
    result = prometheus.during(of_panel(place, *of).asked_with(variables), at, at)
    series = ({**item["metric"], "value": float(item["values"][0][1])} for item in result)
    return sorted(tuple(row.get(name, "") for name in columns.split()) for row in series)


def ms(time: datetime) -> float:
    """A time as Grafana takes it."""
    return time.timestamp() * 1000


def test_the_samples_have_the_names_and_labels_of_real_metrics() -> None:
    """Otherwise the tests below would pass for queries that find nothing in a real cluster."""
    declared = {metric.name: set(metric.labels) for metric in DECLARED}
    samples = (sample for _, _, scraped in fleet.scrapes() for sample in scraped)
    used = {(f"chaosd_{sample.name}", label) for sample in samples for label in sample.labels}
    assert [(name, label) for name, label in used if label not in declared[name]] == []


def test_each_kill_has_one_row_with_its_last_outcome(prometheus: Prometheus) -> None:
    """Also one that two leaders reported. An older kill is listed only while it is down, and a
    drained workload only with something to fix."""
    assert rows(prometheus, "Recent kills A", "value name victim state outcome") == [
        (ms(minute(-3000)), "shop/deployment/stuck", "stuck-1", "down", "failed"),
        (ms(minute(9.75)), "shop/deployment/web", "web-1", "back", "survived"),
        (ms(minute(57.5)), "shop/deployment/api", "api-1", "back", "failed"),
        (ms(minute(80.25)), "bank/deployment/pay", "n1", "back", "failed"),
        (ms(minute(80.25)), "node/n1", "n1", "back", "survived"),
        (ms(minute(118.5)), "shop/deployment/web", "web-2", "recovering", "pending"),
    ]


@pytest.mark.parametrize(
    ("cluster", "namespace", "counts"),
    [("eu", ".*", (1, 0, 0, 2)), ("eu", "bank", (1, 0, 0, 0)), ("us", ".*", (0, 1, 1, 0))],
    ids=["two leaders and a drain", "a team's part of a drain", "a caveat and a recovery"],
)
def test_the_tiles_count_each_kill_once(
    prometheus: Prometheus, cluster: str, namespace: str, counts: tuple[int, ...]
) -> None:
    """Neither a pending kill counts, nor one from before the time range."""
    tiles = ("Not survived", "No clear result", "Recovered", "Survived")
    for tile, count in zip(tiles, counts, strict=True):
        shown = rows(
            prometheus, f"{tile} A", "value", of=[DASHBOARD], cluster=cluster, namespace=namespace
        )
        assert shown == [(count,)], tile


def test_a_line_has_the_result_its_cost_and_the_next_step(prometheus: Prometheus) -> None:
    columns = "rank result cost next_step"
    failed = rows(prometheus, "Recent kills A", columns, namespace="bank")
    assert failed == [("1", "notSurvived", "17 requests failed.", "Add a sleep.")]
    others = rows(prometheus, "Recent kills A", columns, cluster="us")
    assert others == [
        ("2", "recovered", "", ""),
        ("2", "survivedWithCaveat", "A probe failed.", ""),
    ]


def test_a_kill_says_what_to_fix(prometheus: Prometheus) -> None:
    """Without a known fix it says what went wrong, and it never says that all is well."""
    advice = dict(rows(prometheus, "Kills in detail A", "victim advice", namespace="shop"))
    assert advice["api-1"] == "it dropped calls. Fix: preStop"
    assert advice["stuck-1"] == "it did not recover"
    assert advice["web-2"] == "-"


def test_figures_are_only_those_of_listed_kills(prometheus: Prometheus) -> None:
    """Any other would become a row without a name."""
    recoveries = rows(prometheus, "Kills in detail B", "kill_id value")
    assert recoveries == [("drain", 300), ("first", 300), ("second", 300)]
    assert rows(prometheus, "Kills in detail C", "workload value", namespace="shop") == [
        ("api", 17)
    ]
    assert rows(prometheus, "Kills in detail D", "workload value", namespace="shop") == [
        ("api", 12)
    ]
    assert rows(prometheus, "Kills in detail E", "workload value", namespace="shop") == [("api", 3)]


def test_a_team_sees_the_drain_of_its_pods(prometheus: Prometheus) -> None:
    """The node has no namespace, so its own row is hidden."""
    listed = rows(prometheus, "Recent kills A", "failure name", namespace="shop")
    assert [name for failure, name in listed if failure == "drain"] == ["shop/deployment/web"]


def test_a_kill_that_is_no_longer_reported_is_not_recovering(prometheus: Prometheus) -> None:
    """Nobody knows how it went on."""
    assert rows(prometheus, "Recent kills A", "state", LAB_DIES, cluster="lab") == [("recovering",)]
    assert rows(prometheus, "Recent kills A", "state", cluster="lab") == [("was recovering",)]


@pytest.mark.parametrize(
    ("page", "link"),
    [
        ("", ""),
        ("https://chaos.example", "https://chaos.example/kills/abroad"),
        ("https://ops.example/chaosd/", "https://ops.example/chaosd/kills/abroad"),
    ],
)
def test_the_link_is_optional(prometheus: Prometheus, page: str, link: str) -> None:
    """Without the page's address there is none, rather than a broken one."""
    links = rows(prometheus, "Recent kills A", "link", cluster="us", namespace="shop", page=page)
    assert links == [(link,)]


@pytest.mark.parametrize(
    ("start", "end", "step", "expected"),
    [
        (minute(9.7), minute(9.8), timedelta(hours=1), [9.75]),
        (minute(59), minute(79), timedelta(hours=1), []),
        (minute(0), END, timedelta(hours=1), [9.75, 80.25, 118.5]),
        (END - timedelta(days=20), END, timedelta(hours=6), [-600, 9.75, 80.25, 118.5]),
        (END - timedelta(days=5 * 365), END, timedelta(days=7), [-600, 9.75, 80.25, 118.5]),
    ],
    ids=["6 seconds", "between kills", "2 hours", "20 days", "5 years"],
)
def test_the_manual_marks_each_kill_once_at_any_zoom(
    prometheus: Prometheus, start: datetime, end: datetime, step: timedelta, expected: list[float]
) -> None:
    """Grafana rounds both ends down to a step, and marks the values of each series."""
    chosen = {"__from": f"{ms(start):.0f}", "__to": f"{ms(end):.0f}"}
    query = documented_annotation("shop", "web").asked_with(chosen)
    if prometheus.during('chaosd_kill_timestamp_seconds{exported_namespace!=""}', END, END):
        query = query.replace("{namespace=", "{exported_namespace=")  # as the manual says
    seconds = step.total_seconds()
    first, last = (time - timedelta(seconds=time.timestamp() % seconds) for time in (start, end))
    result = prometheus.during(query, first, last, step=seconds)
    ours = (item for item in result if item["metric"]["kill_id"] != "only")
    marks = [mark for item in ours for mark in {float(value) for _, value in item["values"]}]
    assert sorted(marks) == [ms(minute(at)) for at in expected]


def test_each_cluster_has_one_row(prometheus: Prometheus) -> None:
    """Two replicas count once, and a cluster without metrics stays, without any zeros."""
    table = {letter: f"Every cluster {letter}" for letter in "ABCD"}
    assert rows(prometheus, table["A"], "name reason choice") == [
        ("eu", "none", "var-cluster=eu"),
        ("lab", "notScraped", "var-cluster=lab"),
        ("us", "halted", "var-cluster=us"),
    ]
    assert rows(prometheus, table["B"], "name value") == [("eu", 0), ("us", 1)]
    assert rows(prometheus, table["C"], "name value") == [("eu", 1), ("us", 0)]
    assert rows(prometheus, table["D"], "name value") == [
        ("eu", ms(minute(118.5))),
        ("lab", ms(minute(48))),
        ("us", ms(minute(20))),
    ]


@pytest.mark.parametrize(
    ("cell", "colour"),
    [
        ("survived 1 of 1", "green"),
        ("failed 1 of 12", "red"),
        ("failed 1 of 2, fixed since", GREY),
        ("failed 1 of 2, forgiven", GREY),
        ("failed 1 of 2, fails sometimes", "red"),
        ("reboot: failed 1 of 2, fails sometimes; cut: survived 2 of 2", "red"),
        ("recovered 1 of 1", GREY),
        ("untested", "transparent"),
        ("reboot: failed 1 of 1; cut: survived 2 of 2", "red"),
        ("reboot: survived 1 of 1; cut: not measured", GREY),
    ],
)
def test_only_survivals_are_green(cell: str, colour: str) -> None:
    """The first mapping that matches a cell gives its colour."""
    [panel] = (panel for panel in panels() if panel["title"] == "Services")
    settings = {
        item["id"]: item["value"] for item in panel["fieldConfig"]["overrides"][-1]["properties"]
    }
    options = [mapping["options"] for mapping in settings["mappings"]]
    first = next(item for item in options[1:] if re.match(item["pattern"], cell))
    assert first["result"]["color"] == colour


def test_a_cap_and_gaps_are_visible(prometheus: Prometheus) -> None:
    """Each beside the lists that it cuts short."""
    assert rows(prometheus, NOTES, "note") == [("complete",)]
    assert rows(prometheus, NOTES, "note", cluster="us") == [("services: 37 left out (cap 1500)",)]
    assert rows(prometheus, NOTES, "note", LAB_DIES, cluster="lab") == [("records are missing",)]
    details = rows(prometheus, "Are the details complete? A", "note")
    assert details == [("tested: 9 left out (cap 500)",)]


def test_an_owner_sees_their_own_workloads(prometheus: Prometheus) -> None:
    """With the fix for each weakness."""
    weaknesses = rows(prometheus, "Weaknesses A", "owner name fix", owner="payments")
    assert weaknesses == [("payments", "bank/deployment/pay", "preStop")]
    assert rows(prometheus, "Weaknesses A", "name", owner="store") == []


def test_weeks_reach_further_back_than_the_samples(prometheus: Prometheus) -> None:
    """A measured week without failures is 0, not missing."""
    shares = rows(prometheus, "Share of test requests that failed, by week A", "week value")
    assert shares == [("2026-10-05", 0.25), ("2026-12-14", 0)]


def test_it_works_without_a_cluster_label(prometheus: Prometheus) -> None:
    """Grafana's variable is then empty."""
    assert rows(prometheus, "Recent kills A", "victim", ALONE, cluster="") == [("web-9",)]
    clusters = rows(prometheus, "Every cluster A", "name reason choice", ALONE, cluster="")
    assert clusters == [("this cluster", "none", "var-cluster=")]


@pytest.mark.realtime
def test_nothing_is_claimed_before_the_evidence_is_read(prometheus: Prometheus) -> None:
    """No query makes up a zero, and each panel has its own words for having no data."""
    for panel in (each for each in panels(RESILIENCE) if each["title"] != EVERY_CLUSTER.title):
        for target in panel["targets"]:
            place = f"{panel['title']} {target['refId']}"
            assert rows(prometheus, place, "value", FRESH, of=[RESILIENCE], cluster="") == [], place
        assert panel["fieldConfig"]["defaults"]["noValue"] not in ("none", "0", ""), panel["title"]


def test_a_missed_deadline_counts_when_its_kill_began(prometheus: Prometheus) -> None:
    assert rows(prometheus, "Missed deadline A", "value") == [(0,)]
    days = time_range(END - timedelta(days=3), END)
    assert rows(prometheus, "Missed deadline A", "value", END, of=[DASHBOARD], **days) == [(1,)]


def test_a_team_counts_a_drain_of_its_pods_as_one_kill(prometheus: Prometheus) -> None:
    assert rows(prometheus, "Killed A", "value") == [(4,)]
    assert rows(prometheus, "Killed A", "value", namespace="bank") == [(1,)]
    assert rows(prometheus, "Killed A", "value", namespace="bank|shop") == [(4,)]
