"""On a real Prometheus, Resilience says of 1,000 services what `chaosd report` says."""

import json
import re
from collections.abc import Iterator
from datetime import timedelta
from functools import partial
from operator import itemgetter
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.evidence.fleet.progress import ServiceStatus, ToFix
from chaosd.evidence.fleet.report import Evidence
from chaosd.evidence.weakness_table import LOSES_DATA
from chaosd.outputs.metrics.evidence_series import list_evidence
from chaosd.outputs.metrics.exposition import encode
from chaosd.outputs.pages.page import text
from tests.ledger.ledgers import NOW
from tests.outputs.metrics.company import NAMESPACES, OWNERS, judge_company
from tests.tools.monitoring.expressions import Expression, Json, of_variables, panels
from tests.tools.monitoring.prometheus import Prometheus, program
from tools.monitoring.files import RESILIENCE

pytestmark = pytest.mark.realtime
HOSTILE = "<img src=x> .*|( \\ $1 ${owner}"
TAKEOVER = NOW + timedelta(minutes=10)


@pytest.fixture(scope="module")
def evidence() -> Evidence:
    """One service has a hostile owner and chart, and another one has lost data."""
    company = judge_company(1000, NOW)
    first, second, *others = company.workloads
    hostile = replace(first, owner=HOSTILE, chart=f'"}} {HOSTILE}')
    lossy = replace(second, to_fix=(ToFix(LOSES_DATA, has_failed=True), *second.to_fix))
    return company.only([lossy, hostile, *others])


@pytest.fixture(scope="module")
def prometheus(
    evidence: Evidence, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Prometheus]:
    """It has one scrape of now. At the takeover, two leaders disagree about every chart."""
    program("prometheus")
    folder = tmp_path_factory.mktemp("company")
    renamed = evidence.only([replace(each, chart="new") for each in evidence.workloads])
    scrapes = ((NOW, "a", evidence), (TAKEOVER, "a", evidence), (TAKEOVER, "b", renamed))
    with (folder / "samples").open("w") as file:
        for at, pod, known in scrapes:
            body, _ = encode(list_evidence(known, {}, lambda _: True).series.families(), "")
            for line in body.decode().splitlines():
                if not line.startswith("#"):
                    print(line.replace("{", f'{{pod="{pod}",', 1), at.timestamp(), file=file)
        file.write("# EOF\n")
    with Prometheus(folder, folder / "samples") as server:
        yield server


def table(
    prometheus: Prometheus, title: str, columns: str, *, takeover: bool = False, **chosen: str
) -> list[tuple[Any, ...]]:
    """Some columns of a panel, merged and sorted as in Grafana. A letter is a query's value."""
    [panel] = (panel for panel in panels(RESILIENCE) if panel["title"] == title)
    escaped = {name: json.dumps(re.escape(value))[1:-1] for name, value in chosen.items()}
    at = TAKEOVER if takeover else NOW
    rows: list[Json] = []
    for target in panel["targets"]:
        query = Expression(title, target["expr"]).asked_with(escaped)
        for item in prometheus.during(query, at, at):
            if target["refId"] == "A":
                rows.append(row := item["metric"])
            else:
                [row] = (row for row in rows if item["metric"].items() <= row.items())
            row[target["refId"]] = int(item["values"][0][1])
    for step in panel.get("transformations", ()):
        for key in step["options"].get("sort", ()):
            field = key["field"].removeprefix("Value #").replace("Value", "A")
            rows.sort(key=itemgetter(field), reverse=key["desc"])
    return [tuple(row.get(name, "") for name in columns.split()) for row in rows]


def test_the_top_has_the_words_and_numbers_of_the_report(
    prometheus: Prometheus, evidence: Evidence
) -> None:
    report = " ".join(text("report.txt", NOW, "UTC", {"evidence": evidence}).split())
    tiles = ("Need a fix", "Await a retest", "Passed", "Recovered", "No clear result", "Untested")
    for title in tiles:
        [(count,)] = table(prometheus, title, "A")
        assert re.search(rf" {count} (are |have )?{title.lower()}", report)
    [(fixed,)] = table(prometheus, "Fixed in 30 days", "A")
    assert f"retests confirmed a fix in {fixed} services" in report

    causes = table(prometheus, "What to fix first", "A title affected B fix")
    assert [row[3:5] for row in causes] == [
        (cause.failed, cause.fix) for cause in evidence.overview.causes
    ]
    for rank, title, affected, *_ in causes:
        assert f"{rank}. {title}: {affected}" in report

    obstacles = table(prometheus, "No clear result, or never killed", "heading A title")
    headings = [heading for heading, groups in evidence.overview.obstacles for _ in groups]
    assert [heading for heading, *_ in obstacles] == headings != []
    for heading, count, title in obstacles:
        assert re.search(rf"{heading}:[^:]* {count} {re.escape(title)}", report)
    notes = " ".join(note for (note,) in table(prometheus, "Progress", "note"))
    assert "each service is tested every 13 weeks" in notes
    # The report has the recoveries among its groups, with a command for one of the services.
    recovered = evidence.overview.recovered_in_short
    assert recovered
    assert recovered in notes
    assert recovered.partition(". ")[0] in report
    assert notes.replace(f"{recovered} ", "") in report


def test_the_weeks_are_those_of_the_page(prometheus: Prometheus, evidence: Evidence) -> None:
    assert table(prometheus, "Services by week", "week A B C D E F G") == [
        (str(week.monday), *(week.counts[status] for status in ServiceStatus))
        for week in evidence.overview.weeks
    ]


@pytest.mark.parametrize(
    "chosen",
    [
        {},
        {"owner": OWNERS[0]},
        {"owner": HOSTILE},
        {"namespace": NAMESPACES[0]},
        {"namespace": NAMESPACES[1], "owner": OWNERS[1]},
    ],
    ids=["all", "owner", "hostile owner", "namespace", "both"],
)
@pytest.mark.parametrize("takeover", [False, True], ids=["one leader", "two leaders"])
def test_a_team_sees_all_its_services_and_causes(
    prometheus: Prometheus, evidence: Evidence, chosen: dict[str, str], takeover: bool
) -> None:
    team = evidence.of_owner(chosen["owner"]) if "owner" in chosen else evidence
    namespace = chosen.get("namespace", "")
    team = team.only([each for each in team.workloads if each.workload.startswith(namespace)])
    shown = partial(table, prometheus, takeover=takeover, **chosen)

    services = shown("Services", "name status")
    assert services[0][1] == ServiceStatus.NEEDS_FIX
    assert sorted(services) == sorted(
        (each.workload.lower(), each.status) for each in team.workloads
    )
    counts = team.overview.counts
    assert dict(shown("Services by status", "status A")) == {
        status: counts[status] for status in ServiceStatus if counts[status]
    }
    assert shown("Causes", "title A B fix") == [
        (cause.title, cause.services, cause.failed, cause.fix) for cause in team.overview.causes
    ]


def test_no_cell_of_the_matrix_is_missing(prometheus: Prometheus, evidence: Evidence) -> None:
    rows = table(prometheus, "Services", "evict crash freeze drain other_failures")
    results = sum(" of " in cell for row in rows for cell in row)
    assert results == sum(len(each.by_action) for each in evidence.workloads) > 3500
    assert table(prometheus, "Are the lists complete?", "note") == [("complete",)]


def test_every_owner_can_be_chosen(prometheus: Prometheus) -> None:
    [variable] = (item for item in of_variables() if item.place == "variable owner")
    result = prometheus.during(variable.asked, NOW, NOW)
    assert {item["metric"]["owner"] for item in result} == {*OWNERS, HOSTILE}
