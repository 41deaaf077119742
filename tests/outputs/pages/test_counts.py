"""Each count of the report is the same everywhere, and leads to exactly what it counts."""

import re
from collections import Counter
from itertools import pairwise
from random import Random
from urllib.parse import urlsplit

import pytest
from starlette.datastructures import QueryParams

from chaosd.daemon.queries import read_query
from chaosd.daemon.workloads_page import MatrixQuery
from chaosd.evidence.fleet.obstacles import PHRASES
from chaosd.evidence.fleet.report import Evidence
from chaosd.evidence.weakness_table import PROBE_FAILED, WEAKNESSES
from chaosd.outputs.metrics.evidence_series import list_evidence
from chaosd.outputs.pages.matrix import Rows, Selection, lay_out, select_evidence
from chaosd.outputs.pages.page import text
from chaosd.reasons import Spared
from tests.daemon.reading import Page
from tests.evidence.fleets import draw_fleet
from tests.evidence.kills import NOW
from tests.outputs.rendering import shown

WORST_FIRST = ["needsFix", "changed", "unjudged", "untested", "recovered", "passed"]


@pytest.fixture(scope="module", params=range(6))
def fleet(request: pytest.FixtureRequest) -> Evidence:
    return draw_fleet(Random(request.param), (3, 12, 40, 70, 70, 130)[request.param])


def view(fleet: Evidence, selection: Selection) -> Page:
    return shown("workloads.html", NOW, matrix=lay_out(fleet, selection))


def follow(address: str) -> Selection:
    query = read_query(MatrixQuery, QueryParams(urlsplit(address).query))
    return Selection(query.owner, query.target or None, query.show, query.page, query.group)


def list_counts(page: Page) -> list[tuple[int, Selection]]:
    """The number of each link to workloads that begins with one, and where it leads."""
    return [
        (int(number[0]), follow(link["href"]))
        for tag, link, words in page.contents
        if tag == "a" and link["href"].startswith("workloads") and "#" not in link["href"]
        if (number := re.match(r"\d+\b", words))
    ]


@pytest.mark.parametrize("owner", [None, "shop", "a & b", "-"])
def test_each_count_equals_the_rows_behind_its_link(fleet: Evidence, owner: str | None) -> None:
    counts = list_counts(view(fleet, Selection(owner)))
    assert counts or not fleet.of_owner(owner or "").services
    for count, selection in counts:
        assert selection.owner == owner
        rows = lay_out(fleet, selection).matching
        assert len(rows) == count, selection
        if selection.is_narrowed:
            assert select_evidence(fleet, selection).workloads == tuple(rows)


def test_the_fleets_have_every_kind_of_count() -> None:
    counts = list_counts(view(draw_fleet(Random(5), 130), Selection()))
    assert {selection.show for _, selection in counts} == {"all", *WORST_FIRST}
    groups = {selection.group for _, selection in counts}
    assert groups >= {"fixed", "risks", "recovered", "notOptedIn", "tooFewReplicas"}
    assert groups >= {"dropsConnections", "dropsConnections.failed", "crash.untested"}


def test_no_two_groups_can_have_the_same_name() -> None:
    causes = WEAKNESSES.keys() - {PROBE_FAILED}  # only a kill's own page lists that
    names = [*causes, *PHRASES, *Spared, "fixed", "risks", "oldLosses", "witnesses", "recovered"]
    names.append("suspects")
    assert [name for name, count in Counter(names).items() if count > 1] == []


@pytest.mark.parametrize("address", ["?show=untested", "?group=risks&show=passed&owner=pay"])
def test_the_menu_of_owners_counts_with_the_other_filters(fleet: Evidence, address: str) -> None:
    selection = follow(address)
    options = [(it, words) for tag, it, words in view(fleet, selection).contents if tag == "option"]
    for option, words in options:
        if count := re.search(r"\((\d+)\)$", words):
            chosen = follow(selection.address(owner=option["value"]))
            assert len(lay_out(fleet, chosen).matching) == int(count[1]), words


def test_json_the_report_and_metrics_have_the_pages_counts(fleet: Evidence) -> None:
    rows = {show: len(lay_out(fleet, Selection(show=show)).matching) for show in Rows}
    in_json = fleet.services, fleet.weak, fleet.survived, fleet.recovered, fleet.untested
    assert in_json == tuple(rows[Rows(it)] for it in "all weak passed recovered untested".split())
    assert rows[Rows.TESTED] + rows[Rows.UNTESTED] == fleet.services
    gauges = {
        family.name: {tuple(it.labels.values()): it.value for it in family.samples}
        for family in list_evidence(fleet, {}, lambda _: True).series.families()
    }
    older = {"needsFix": "weak", "passed": "survived", "unjudged": "unmeasured"}
    for status in WORST_FIRST:
        in_gauges = gauges["chaosd_workloads"][older.get(status, status),]
        assert gauges["chaosd_services"][status,] == in_gauges == rows[Rows(status)]
    assert len(gauges.get("chaosd_workload_untested", ())) == fleet.untested
    for (kind, status), count in gauges.get("chaosd_failure_workloads", {}).items():
        assert len(lay_out(fleet, Selection(group=f"{kind}.{status}")).matching) == count
    ranks = gauges["chaosd_service_rank"]
    by_rank = [labels[2] for labels in sorted(ranks, key=ranks.__getitem__)]
    assert by_rank == [service.workload.rpartition("/")[2] for service in fleet.counted]

    report = text("report.txt", NOW, "UTC", {"evidence": fleet, "verbose": True})
    [lead] = [
        words for _, it, words in view(fleet, Selection()).contents if it == {"class": "lead"}
    ]
    assert " ".join(report.split()).startswith(lead)
    if len(fleet.workloads) <= 50:
        table = report.partition("UNTESTED\n\n")[2].partition("\n\n")[0]
        assert table.count("/Deployment/") == fleet.untested


def test_worst_first_goes_by_status_whatever_the_risks(fleet: Evidence) -> None:
    """Those that are untested on purpose come last."""
    ranks = [
        (row.needs_test and row.spared == "notOptedIn", WORST_FIRST.index(row.status))
        for row in lay_out(fleet, Selection()).matching
    ]
    assert all(worse <= better for worse, better in pairwise(ranks))


def test_the_form_the_links_and_the_json_keep_the_filters() -> None:
    selection = Selection(target="shop", show=Rows.TESTED, group="risks")
    page = view(draw_fleet(Random(5), 200), selection)
    assert {"type": "hidden", "name": "group", "value": "risks"} in page.all("input")
    addresses = [link["href"] for link in page.all("a")]
    kept = [it for it in addresses if re.search("owner=|page=|api/", it)]
    assert {"owner", "page"} <= set(re.findall(r"\w+", " ".join(kept)))
    assert all("target=shop&show=tested&group=risks" in address for address in kept)


def test_witnesses_have_no_row_among_the_services_but_a_link() -> None:
    fleet = draw_fleet(Random(5), 130)
    assert {"href": "workloads?group=witnesses"} in view(fleet, Selection()).all("a")
    rows = lay_out(fleet, Selection(group="witnesses")).matching
    assert len(rows) == len(fleet.workloads) - fleet.services > 0
