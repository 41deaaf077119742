"""Errors in real traffic that have failed no kill: how sure chaosd is, and what to do."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.wording.account import tell
from chaosd.evidence.wording.next_step import describe_step_briefly
from chaosd.history.answer import Question
from chaosd.history.records import Kill
from chaosd.ledger.shown import Served, Shown
from chaosd.ledger.traffic import Counted
from chaosd.outputs.pages.page import text
from tests.evidence.findings import drops, fleet_of, showed
from tests.evidence.kills import KEPT, NOW, WEB, kill
from tests.support.tables import named_rows
from tests.support.traffic import counted

HARM, REPEATED = counted(90), counted(90, follows_harm=True)
DATABASE = "shop/StatefulSet/db"
ELSEWHERE = "also testing a workload in another namespace"


def evict(traffic: Counted, workload: str = WEB) -> Kill:
    shown = Shown(checks={workload: KEPT}, traffic={workload: traffic})
    return kill(1, workload=workload, shown=shown)


def print_report(*kills: Kill) -> str:
    return " ".join(text("report.txt", NOW, "UTC", {"evidence": fleet_of(*kills)}).split())


def test_errors_in_one_kill_ask_for_a_retest_before_a_fix():
    harmed = evict(HARM)
    account = tell(harmed)
    assert account.word == "not measured"
    assert account.next_step.startswith("Next: repeat the test. If the errors come back, check in")
    assert describe_step_briefly(harmed, assess(harmed), WEB) == "Repeat the test."
    assert tell(evict(REPEATED)).next_step.startswith("Fix: check in")


@named_rows(
    ("traffic", "cause"),
    {
        "a neighbour": (
            replace(HARM, has_other_kill=True, other_kill=DATABASE),
            f"also testing {DATABASE}",
        ),
        "without a name": (replace(HARM, has_other_kill=True), "running a second test"),
        "another tenant": (replace(HARM, suspects=("hash",)), ELSEWHERE),
        "the same tenant twice": (replace(REPEATED, suspects=("hash",)), ELSEWHERE),
    },
)
def test_a_result_says_which_other_test_may_be_the_cause_and_what_to_do(traffic, cause):
    harmed = evict(traffic)
    account = tell(harmed)
    assert f"from real users. chaosd was {cause} at that time" in account.cost
    assert cause in print_report(harmed)
    step, _, at = account.next_step.partition(": chaosd history --at ")
    assert step.startswith("Next: repeat the test while no other one runs.")
    question = Question.read("", at, "", NOW, "Asia/Tokyo")
    assert question.since < harmed.at < question.until


def test_a_fix_without_a_result_says_where_it_comes_from():
    account = tell(showed(1, drops(), check=replace(KEPT, served=Served.NOT_MEASURED)))
    assert account.word == "not measured"
    before, _, _ = account.next_step.partition(" Fix: add a preStop sleep")
    assert before.startswith('The test has no result, but chaosd found a weakness: "Drops')


@pytest.mark.parametrize(("traffic", "is_doubted"), [(HARM, True), (REPEATED, False)])
def test_the_report_says_if_errors_come_from_only_one_test(traffic, is_doubted):
    alone = print_report(evict(traffic))
    assert ("none before. That is from only one test, so it may be chance." in alone) is is_doubted
    fleet = print_report(evict(traffic), evict(traffic, f"{WEB}-2"))
    assert ("That may be chance: no retest has confirmed it yet." in fleet) is is_doubted
