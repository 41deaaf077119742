"""A box holds only a patch, on every page. The page "Risks" is short, and has a filter."""

import re
from urllib.parse import parse_qsl, urlsplit

import pytest
import yaml
from msgspec.structs import replace

from chaosd.findings import Finding, ZoneFinding, ZoneForecast, ZoneOutage
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.risks.advice import header
from tests.daemon.reading import Page
from tests.evidence.findings import drops, fleet_of, of_chart
from tests.evidence.kills import NOW, WEB
from tests.outputs.pages.boxes import as_scanned, copy_from, risks_page, workload_page
from tests.outputs.rendering import shown

REPLICAS = {"spec": {"replicas": 2}}
MINIMUM = {"spec": {"minReplicaCount": 2}}
BUDGET = {
    **header("policy/v1", "PodDisruptionBudget", "shop", "web"),
    "spec": {"maxUnavailable": 1},
}
RESTART = "kubectl -n shop rollout restart deployment/web"
FIX = {
    "change": (
        {**header("apps/v1", "Deployment", "shop", "web"), **REPLICAS},
        {**header("keda.sh/v1alpha1", "ScaledObject", "shop", "web"), **MINIMUM},
    ),
    "create": (BUDGET,),
    "run": RESTART,
    "check": "Look first.",
}
ABOUT = {"rule": "one-replica", "about": WEB, "owner": "pay", "owner_from": "", "why": "Why."}
FINDING = Finding(**ABOUT, what="has one pod", **FIX)
OUTAGE = ZoneOutage(
    zone="a",
    nodes=1,
    pods=1,
    counts={"zone-all-pods": 1},
    findings=(ZoneFinding(**ABOUT, what="loses its pod", **FIX),),
    waiting=(),
    etcd=(),
)
MANY = as_scanned(
    [
        replace(FINDING, rule=rule, about=f"ns-{number % 2}/Deployment/app-{number}")
        for rule, count in (("one-replica", 30), ("no-budget", 19), ("one-node", 2))
        for number in range(count)
    ]
)


@pytest.mark.parametrize("place", ["risks", "workload", "zone"])
def test_each_object_has_its_own_box_and_command(place: str) -> None:
    page = {
        "risks": risks_page(as_scanned([FINDING])),
        "workload": workload_page(as_scanned([FINDING]), WEB),
        "zone": risks_page(replace(as_scanned([]), zones=ZoneForecast(zones=(OUTAGE,)))),
    }[place]
    assert [(box and yaml.safe_load(box), command) for box, command in copy_from(page)] == [
        (REPLICAS, "kubectl -n shop patch deployment/web --patch-file fix.yaml"),
        (MINIMUM, "kubectl -n shop patch scaledobject/web --patch-file fix.yaml --type merge"),
        (BUDGET, "kubectl apply -f new.yaml"),
        (None, RESTART),
    ]
    assert "Look first." in page.words


def test_advice_in_words_gets_no_box() -> None:
    page = workload_page(MANY, MANY.more["one-replica"][-1])
    assert "see chaosd risks --rule one-replica" in page.words
    assert page.all("pre") == []


def test_the_overview_has_the_whole_patch_and_no_part_of_it() -> None:
    matrix = lay_out(fleet_of(*of_chart("base", 20, drops())), Selection())
    [(box, _)] = copy_from(shown("workloads.html", NOW, matrix=matrix))
    assert box == drops().remedy.strip()


def list_names(page: Page) -> list[str]:
    return re.findall(r"ns-\d/Deployment/app-\d+", page.words)


def test_many_findings_take_a_few_closed_lines_and_each_count_leads_to_all() -> None:
    page = risks_page(MANY)
    assert page.all("details") == [{"class": "finding"}] * 8
    counts = [
        (int(count[1]), dict(parse_qsl(urlsplit(link["href"]).query)))
        for _, link, words in page.contents
        if "href" in link and (count := re.search(r"(\d+)", words))
    ]
    assert {count for count, _ in counts} == {30, 19, 2}
    for count, query in counts:
        assert len(list_names(risks_page(MANY, **query))) == count


@pytest.mark.parametrize(
    ("query", "count"),
    [
        ({"target": "NS-1"}, 25),
        ({"target": "ns-1", "rule": "no-budget"}, 9),
        ({"target": "app-29"}, 1),
        ({"target": "pay"}, 41),
        ({"target": "<b>", "rule": "<b>"}, 0),
    ],
)
def test_findings_are_filtered_by_name_owner_and_rule(query: dict[str, str], count: int) -> None:
    page = risks_page(MANY, **query)
    assert (len(list_names(page)), page.all("b")) == (count, [])
    assert ("No finding of the rules matches" in page.words) == (not count)
