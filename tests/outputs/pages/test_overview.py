"""The report by cause, in the terminal and on the page."""

import pytest
import yaml
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fixes.patches import patch_settings
from chaosd.evidence.fleet.obstacles import PHRASES, Unjudged
from chaosd.evidence.weakness_table import WEAKNESSES
from chaosd.history.old_records import upgrade_kill
from chaosd.ledger.shown import Method, Weakness
from chaosd.measure.freeze.readiness import suggest_probe
from chaosd.measure.service.containers import Container
from chaosd.measure.service.traffic_choice import Request
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.outputs.pages.page import text
from chaosd.outputs.pages.trend import plot_weeks
from chaosd.reasons import Spared
from tests.evidence.findings import drops, fleet_of, of_chart
from tests.evidence.kills import DOWN, KEPT, NOW
from tests.outputs.rendering import shown
from tests.outputs.witness_stories import LOST

SLOW = Weakness("ignoresSigterm", "it was killed", "Handle SIGTERM.")
FLEET = fleet_of(
    *of_chart("java", 40, SLOW),
    *of_chart("base", 9, drops()),
    *of_chart("base", 3, drops("web"), check=DOWN, namespace="search"),
    *of_chart("redis", 1, witnessed=LOST),
    *of_chart("good", 5),
)


def report(evidence, **fields):
    return text("report.txt", NOW, "UTC", {"evidence": evidence, **fields})


def view(evidence, **selection):
    return shown("workloads.html", NOW, matrix=lay_out(evidence, Selection(**selection)))


def test_lost_data_comes_first_then_failures_then_numbers():
    assert report(FLEET).splitlines() == [
        "58 services: 53 need a fix, 5 passed.",
        "These results are from evictions that chaosd caused on purpose. It measured with",
        "  its own test requests.",
        "",
        "1. Loses acknowledged writes: shop/Deployment/redis.0",
        "   Your own test client (a witness) could not read back a write that had been",
        "     acknowledged.",
        "   It did not survive the test. Fix: Persist and replicate each write.",
        "   Details: chaosd report shop/Deployment/redis.0",
        "2. Drops requests at each deploy: 12 services, all from chart base",
        "   3 did not survive the test. Fix: Add a preStop sleep:",
        "     terminationGracePeriodSeconds: 40",
        "     containers: [{name: CONTAINER,",
        "       lifecycle: {preStop: {sleep: {seconds: 10}}}}]",
        "   Full patch: chaosd report search/Deployment/base.0",
        "3. Doesn't exit on SIGTERM: 40 services, all from chart java",
        "   Fix: Finish work and exit on SIGTERM.",
        "   Example: chaosd report shop/Deployment/java.0",
        "",
        "Not tested at all: crashes, freezes, drains.",
    ]


def test_it_mentions_test_requests_only_where_some_were_sent():
    unsent = of_chart("mesh", 2, check=replace(KEPT, method=Method.ENDPOINTS))
    assert "test requests" not in fleet_of(*unsent).source
    assert "Where it could, it measured" in fleet_of(*unsent, *of_chart("good", 1)).source


def test_a_patch_is_printed_only_for_those_that_it_fits():
    usual = of_chart("base", 5, drops())
    slow = of_chart("other", 1, drops(grace=300))
    assert "For those from chart base:\n     terminationGracePeriodSeconds: 40" in report(
        fleet_of(*usual, *slow)
    )
    mixed = fleet_of(*usual, *of_chart("base", 1, drops(grace=300), namespace="search"))
    assert mixed.overview.causes[0].remedy is None
    assert "5 of them (the rest differ):\n     terminationGracePeriodSeconds: 40" in report(mixed)
    assert "Full patch: chaosd report shop/" in report(mixed)
    assert "For 5 of them (the rest differ):" in view(mixed).words
    split = fleet_of(*usual, *of_chart("base", 5, drops(grace=300), namespace="search"))
    assert "terminationGracePeriodSeconds" not in report(split)
    assert "No single patch fits all." in view(split).words


def test_the_count_of_a_chart_leads_to_its_services():
    base, other = of_chart("base", 5, drops()), of_chart("other", 3, drops())
    fleet = fleet_of(*base, *other, *of_chart("base", 2, namespace="search"))
    links = {words: it["href"] for tag, it, words in view(fleet).contents if tag == "a"}
    for count, chart in ((5, "base"), (3, "other")):
        group = links[f"{count} from chart {chart}"].partition("group=")[2]
        rows = lay_out(fleet, Selection(group=group)).matching
        assert [row.chart for row in rows] == [chart] * count


def test_a_chart_that_few_share_does_not_hide_the_owner():
    singles = (each for chart in "abcdef" for each in of_chart(chart, 1, SLOW))
    assert "8 services, all owned by shop" in report(fleet_of(*singles, *of_chart("x", 2, SLOW)))


def test_a_common_patch_names_no_container_that_some_lack():
    assert "- name: CONTAINER\n" in FLEET.overview.causes[1].remedy
    assert "- name: web\n" in FLEET.of_owner("search").overview.causes[0].remedy


def test_a_nested_patch_means_the_same_in_one_line():
    patch = suggest_probe(
        Container("app"), 80, Request(path="/a,b:", host="web"), 30, is_blind=True
    )
    (container,) = yaml.safe_load(patch)["spec"]["template"]["spec"]["containers"]
    (line,) = patch_settings(patch)
    assert yaml.safe_load(line) == {"containers": [container]}


def test_every_code_has_its_words():
    assert set(Unjudged) <= PHRASES.keys()
    assert all(spared.phrase and spared not in set(Unjudged) for spared in Spared)


def test_many_causes_fit_a_screen_and_the_rest_can_be_listed():
    weaknesses = [replace(drops(), code=code) for code in WEAKNESSES]
    kills = (each for chart in "abcd" for each in of_chart(chart, 75, *weaknesses))
    evidence = fleet_of(*map(upgrade_kill, kills))  # as read: two codes need their real errors
    assert len(report(evidence).splitlines()) <= 30  # the other lines need room too
    causes = sum(not facts.needs_repeat for facts in WEAKNESSES.values())  # others await a retest
    assert f"And {causes - 5} more causes: chaosd report --verbose" in report(evidence)
    assert report(evidence, with_names=True).count(": chaosd report shop/") == causes


def test_a_cause_links_to_its_workloads_within_the_selection():
    link = {"href": "workloads?owner=search&group=dropsConnections"}
    assert link in view(FLEET, owner="search").all("a")
    assert len(lay_out(FLEET, Selection(group="dropsConnections")).rows) == 12
    assert "No workload is in this group now." in view(FLEET, group="<b>").words


def test_many_workloads_link_to_their_fixes_instead_of_listing_them():
    name = "search/Deployment/base.0"
    assert view(FLEET).all("article") == []
    assert {"class": "weak", "href": f"workloads?target={name}#fix-{name}"} in view(FLEET).all("a")
    assert len(view(FLEET, owner="search").all("article")) == 3


@pytest.mark.parametrize("field", ["owner", "chart"])
def test_a_tenants_name_stays_short_text(field):
    hostile = "<script>\x1b[2J\n9. Fake¦" + "x" * 230
    evidence = fleet_of(*of_chart("base", 2, drops()))
    changes = {"chart": None, field: hostile}
    evidence = evidence.only([replace(entry, **changes) for entry in evidence.workloads])
    lines = report(evidence).splitlines()
    assert any("<script>" in line for line in lines)
    assert all(line.isprintable() and len(line) <= 80 and line[:2] != "9." for line in lines)
    assert [script["src"] for script in view(evidence).all("script")] == ["./static/copy.js"]


def test_the_bars_are_stacked_to_scale():
    trend = plot_weeks(FLEET.overview.weeks)
    assert [(each.status, each.top, each.height) for each in trend.bars[-1].segments] == [
        ("needsFix", 8.62, 91.38),
        ("passed", 0, 8.62),
    ]
    assert trend.ticks == ((100, 0), (65.52, 20), (31.03, 40))
    assert plot_weeks(FLEET.overview.weeks[-1:]) is None
    assert "Week of Dec 7. 58 services: 58 are untested." in view(FLEET).words


def test_with_labels_alone_failures_come_first_and_then_one_step_toward_passes():
    health = replace(KEPT, method=Method.PROBE_PATH, route_path="/")
    fleet = fleet_of(*of_chart("weak", 2, SLOW, check=health), *of_chart("base", 5, check=health))
    lines = report(fleet).splitlines()
    command = "kubectl -n shop annotate deployment/base.0 chaosd.io/check-path=/"
    assert lines[0] == "7 services: 2 need a fix, 5 recovered."
    assert lines[4].startswith("1. Doesn't exit on SIGTERM")
    assert lines[-4:-1] == [
        "Good so far, but not passed yet: 5 without a test of a real page.",
        "  To test what users get, name a page that they request, as in:",
        f"    {command}",
    ]
    assert command in view(fleet).words
    assert len(lay_out(fleet, Selection(group="recovered")).rows) == 5


def test_without_a_route_the_overview_asks_for_a_page():
    fleet = fleet_of(*of_chart("base", 2, check=replace(KEPT, method=Method.PROBE_PATH)))
    assert "name a page that they request in the annotation" in view(fleet).words
    assert "check-path=" not in report(fleet)


def test_one_line_counts_the_passes_with_a_blind_spot():
    balanced = replace(KEPT, has_balancer=True)
    grpc = replace(KEPT, method=Method.PROBE_PATH, grpc=True)
    fleet = fleet_of(
        *of_chart("edge", 2, check=balanced),
        *of_chart("weak", 1, SLOW, check=balanced),
        *of_chart("rpc", 1),
        *of_chart("rpc", 1, check=grpc, action=Action.FREEZE),
        *of_chart("checked", 1),
        *of_chart("real", 1, check=replace(KEPT, method=Method.PATH)),
        *of_chart("real", 1, action=Action.CRASH),
        *of_chart("checked", 1, check=balanced, action=Action.CRASH),
    )
    start = "Passed, but not fully tested: 2 whose load balancer wasn't tested"
    line = f"{start}, 1 whose real clients weren't observed."
    assert line in " ".join(report(fleet).split())
    assert line == fleet.overview.blind_spots_in_short
    assert start in view(fleet).words
    [row] = lay_out(fleet, Selection(group="unseenCallers")).rows
    assert row.workload == "shop/Deployment/rpc.0"
