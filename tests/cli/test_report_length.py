"""The report of a namespace or an owner stays within 100 lines, and loses nothing silently."""

from chaosd.cli.history import fit_report
from chaosd.evidence.fleet.report import Evidence
from chaosd.evidence.weakness_table import WEAKNESSES
from chaosd.ledger.shown import Weakness
from chaosd.outputs.pages.page import text
from tests.evidence.findings import drops, fleet_of, of_chart
from tests.evidence.kills import NOW
from tests.outputs.witness_stories import LOST


def print_report(evidence: Evidence) -> str:
    fields = fit_report({"evidence": evidence, "with_names": True}, NOW, "UTC")
    printed = text("report.txt", NOW, "UTC", fields)
    assert len(printed.splitlines()) <= 100
    return " ".join(printed.split())


def test_a_small_one_names_every_workload() -> None:
    printed = print_report(fleet_of(*of_chart("base", 9, drops())))
    assert all(f"shop/Deployment/base.{number}" in printed for number in range(9))
    assert " more" not in printed


def test_it_says_how_to_get_the_names_that_it_leaves_out() -> None:
    printed = print_report(fleet_of(*of_chart("base", 25, drops())))
    assert "and 5 more: add --output json" in printed


def test_lost_data_stays_and_the_other_causes_are_counted() -> None:
    weak = (
        kill
        for code in WEAKNESSES
        for kill in of_chart(code.lower(), 8, Weakness(code, "it was seen", "Fix it."))
    )
    evidence = fleet_of(*weak, *of_chart("redis", 1, witnessed=LOST))
    printed = print_report(evidence)
    shown = printed.count(" Fix: ")
    assert "1. Loses acknowledged writes" in printed
    assert f"And {len(evidence.overview.causes) - shown} more causes: add --verbose" in printed
