"""The matrix of workloads and kinds of failure, from kills to the page."""

from collections.abc import Mapping

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fleet.failure_kind_status import FailureKindStatus
from chaosd.evidence.fleet.judged_workload import NO_OWNER, Judgement
from chaosd.evidence.fleet.progress import ToFix
from chaosd.evidence.fleet.report import Evidence, Running, judge_workloads
from chaosd.evidence.weakness_table import NOT_SERVED
from chaosd.history.records import Kill
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Method, Weakness
from chaosd.outputs.metrics.evidence_series import list_evidence
from chaosd.outputs.pages.matrix import MAX_OWNERS_OFFERED, Rows, Selection, lay_out
from chaosd.outputs.pages.page import text
from tests.daemon.reading import Page
from tests.evidence.kills import API, DOWN, KEPT, NEW, NOW, WEB, checked, kill
from tests.outputs.rendering import shown
from tests.support.tables import named_rows

BEFORE = Revision("1", "before")
SURVIVED = [checked(days, KEPT) for days in range(1, 6)]


def evidence_of(*kills: Kill) -> Evidence:
    return judge_workloads(Running({WEB: NEW}), kills, NOW)


def owned(owners: Mapping[str, str | None]) -> Evidence:
    return evidence_of().only([Judgement(name, owner=owner) for name, owner in owners.items()])


def view(evidence: Evidence, selection: Selection | None = None) -> Page:
    return shown("workloads.html", NOW, matrix=lay_out(evidence, selection or Selection()))


def cells(page: Page) -> dict[str, str]:
    """The style of each cell of the only row, by its column."""
    results = (cell for cell in page.all("td") if cell["class"].startswith("is-"))
    return {cell["data-label"]: cell["class"].removeprefix("is-") for cell in results}


def linked_kills(page: Page) -> list[str]:
    links = (link["href"] for link in page.all("a"))
    return [link.removeprefix("kills/") for link in links if link.startswith("kills/")]


@named_rows(
    ("kills", "status", "words", "linked"),
    {
        "survived": (
            SURVIVED,
            FailureKindStatus.SURVIVED,
            "survived 5 of 5 Ready again in 14 s",
            0,
        ),
        "once": (
            [SURVIVED[0], kill(9)],
            FailureKindStatus.SURVIVED,
            "survived 1 of 1 1 more not",
            0,
        ),
        "some failed": (
            [*SURVIVED, checked(7, DOWN), checked(8, DOWN)],
            FailureKindStatus.FAILED,
            "failed 2 of 7",
            5,
        ),
        "never recovered": (
            [kill(1, None), kill(2, None)],
            FailureKindStatus.FAILED,
            "failed 2 of 2 untested",
            0,
        ),
        "data not checked": (
            [checked(1, replace(KEPT, method=Method.CONNECTIONS), with_data=(WEB,))],
            FailureKindStatus.RECOVERED,
            "1 of 1 data not tested",
            0,
        ),
        "not measured": (
            [kill(2), kill(1)],
            FailureKindStatus.UNMEASURED,
            "not measured recovered 2 of 2",
            1,
        ),
        "changed since": (
            [checked(days, KEPT, revision=BEFORE) for days in (3, 2, 4)],
            FailureKindStatus.CHANGED,
            "changed since the test on Dec 13",
            1,
        ),
        "inconclusive before a change": (
            [kill(1, verdict="inconclusive", revision=BEFORE)],
            FailureKindStatus.UNTESTED,
            "untested",
            None,
        ),
        "too long ago": ([checked(91, KEPT)], FailureKindStatus.UNTESTED, "untested", None),
    },
)
def test_a_cell_says_what_was_seen_and_links_to_its_kill(
    kills: list[Kill], status: FailureKindStatus, words: str, linked: int | None
) -> None:
    page = view(evidence_of(*kills))
    assert cells(page)["Evictions"] == status
    assert words in page.words
    assert linked_kills(page) == ([] if linked is None else [kills[linked].id])


def test_kinds_stay_apart_and_report_and_metrics_agree() -> None:
    evidence = evidence_of(
        *SURVIVED,
        checked(6, DOWN, action=Action.CRASH),
        kill(7, action=Action(FailureKind.EVICT_ALL)),
        checked(8, KEPT, action=Action.FREEZE, revision=BEFORE),
        checked(9, DOWN, revision=BEFORE),
    )
    page = view(evidence)
    assert cells(page) == {
        "Evictions": "survived",
        "Crashes": "failed",
        "Freezes": "changed",
        "Drains": "untested",
        "Evictions of all pods": "recovered",
    }
    report = " ".join(text("report.txt", NOW, "UTC", {"evidence": evidence}).split())
    for words, counts in (("survived 5 of 5", "5 of 5"), ("failed 1 of 1", "0 of 1")):
        assert words in page.words
        assert counts in report
    assert f"CHANGED SINCE THE LAST TEST last test kind workload Dec 07 freezes {WEB}" in report
    gauges = list_evidence(evidence, {}, lambda _: None).series.families()
    (kills,) = (gauge for gauge in gauges if gauge.name == "chaosd_workload_kills")
    counted = {
        (sample.labels["failure"], sample.labels["outcome"]): sample.value
        for sample in kills.samples
        if sample.value
    }
    assert counted == {
        ("evict", "survived"): 5,
        ("crash", "failed"): 1,
        ("evictAll", "recovered"): 1,
    }


def test_a_workload_that_lost_a_pod_links_to_the_drain() -> None:
    drain = kill(1, workload="Node/n1", action=Action.DRAIN, others={WEB: ("web-1",)})
    assert linked_kills(view(evidence_of(drain))) == [drain.id]


OWNERS = {WEB: "front", API: None, "db/StatefulSet/pg": "shop", "db/Deployment/ui": "a\n b"}


@pytest.mark.parametrize(
    ("owner", "workloads"),
    [
        ("front", [WEB]),
        (NO_OWNER, [API]),
        ("shop", ["db/StatefulSet/pg", API]),
        ("a b", ["db/Deployment/ui"]),
        ("db", []),
    ],
)
def test_an_owner_sees_its_own_rows_and_counts(owner: str, workloads: list[str]) -> None:
    matrix = lay_out(owned(OWNERS), Selection(owner))
    assert [row.workload for row in matrix.rows] == workloads
    assert matrix.evidence.services == len(workloads)
    page = view(owned(OWNERS), Selection(owner))
    assert owner in [option["value"] for option in page.all("option") if "selected" in option]
    assert (f"There are no workloads of {owner}." in page.words) == (not workloads)


def test_rows_can_be_chosen_by_their_evidence() -> None:
    idle = "shop/Deployment/idle"
    running = Running(dict.fromkeys((WEB, API, idle), NEW))
    evidence = judge_workloads(running, [checked(1, DOWN), checked(2, KEPT, API)], NOW)
    rows = {show: lay_out(evidence, Selection(show=show)).rows for show in Rows}
    assert {show: [row.workload for row in rows[show]] for show in Rows if rows[show]} == {
        Rows.ALL: [WEB, idle, API],
        Rows.NEEDS_FIX: [WEB],
        Rows.WEAK: [WEB],
        Rows.PASSED: [API],
        Rows.TESTED: [WEB, API],
        Rows.UNTESTED: [idle],
    }


def test_omitted_rows_are_counted_and_can_be_reached() -> None:
    evidence = owned({f"shop/Deployment/w{number}": f"t{number}" for number in range(230)})
    pages = [lay_out(evidence, Selection(page=number)) for number in (1, 2, 3, 4, 99)]
    assert tuple(row for matrix in pages for row in matrix.rows) == evidence.workloads
    page = view(evidence, Selection(target="shop", show=Rows.UNTESTED, page=2))
    assert "Workloads 51 to 100 of 230, page 2 of 5" in page.words
    assert "leaves out 30 smaller ones" in page.words
    assert {"href": "workloads?target=shop&show=untested&page=3"} in page.all("a")
    offered = [choice.name for choice in lay_out(evidence, Selection("t99")).owners]
    assert len(offered) == MAX_OWNERS_OFFERED
    assert "t99" in offered


def test_an_owner_name_is_escaped() -> None:
    owner = '"><b>a&page=2</b>'
    page = view(owned({WEB: owner}), Selection(owner))
    assert f"workloads of {owner} survive" in page.words
    assert {"href": "workloads?owner=%22%3E%3Cb%3Ea%26page%3D2%3C/b%3E"} in page.all("a")


def test_owners_that_could_not_be_read_are_not_called_missing() -> None:
    warning = "could not read all owner labels"
    assert warning not in view(evidence_of()).words
    assert warning in view(replace(evidence_of(), owners_complete=False)).words


def test_the_page_names_what_it_leaves_out_as_a_witness() -> None:
    evidence = evidence_of().only([Judgement(WEB), Judgement(API, is_witness=True)])
    assert f"chaosd.io/witness-for): {API}." in view(evidence).words


def test_a_patch_is_kept_apart_from_a_failure_of_another_kind() -> None:
    patch = "preStop: {sleep: {seconds: 5}}"
    of_eviction = ToFix("dropsConnections", FailureKind.EVICT, remedy=patch)
    judged = Judgement(
        WEB,
        weaknesses=(Weakness(NOT_SERVED, "it hung"), Weakness(of_eviction.code, "it quit", patch)),
        to_fix=(ToFix(NOT_SERVED, FailureKind.FREEZE, has_failed=True), of_eviction),
    )
    page = view(evidence_of().only([judged]), Selection(target=WEB))
    assert f"It hung. It quit. Fix for what the eviction showed: {patch}" in page.words
    assert len(page.all("hr")) == 1

    only_evicted = replace(judged, to_fix=(of_eviction,))
    page = view(evidence_of().only([only_evicted]), Selection(target=WEB))
    assert f"It hung. It quit. Suggested fix: {patch}" in page.words
    assert not page.all("hr")


def test_backticks_become_code_and_names_keep_their_spelling():
    weakness = Weakness("staysBroken", "shop/web hung `<b>`", "Run `chaosd risks`.")
    judged = Judgement(WEB, weaknesses=(weakness,), unknown={"staysBroken(dns)": "why"})
    page = view(evidence_of().only([judged]), Selection(target=WEB))
    assert "chaosd risks" in page.texts["code"]
    assert "shop/web hung <b>" in page.words
    assert ("`" in page.words, "staysBroken" in page.words, page.all("b")) == (False, False, [])
    assert '" (dns): why.' in page.words
