"""Errors in real traffic that have failed no kill: how sure chaosd is, and what to do."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.wording.account import tell
from chaosd.evidence.wording.next_step import describe_step_briefly
from chaosd.history.answer import Question
from chaosd.history.records import Kill
from chaosd.ledger.shown import Served, Shown
from chaosd.ledger.traffic import Counted, Requests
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
    assert ("2 await a retest" in fleet) is is_doubted
    assert ("WHAT TO FIX" in alone) is not is_doubted
    assert ("may be chance, so it awaits a retest" in alone) is is_doubted


def with_counts(**counts) -> Counted:
    return replace(HARM, sources=(replace(counted(0).sources[0], **counts),))


@named_rows(
    ("traffic", "sentence"),
    {
        "calm": (counted(0), "gateway counted 2,400 requests, with no more errors than usual."),
        "a mesh": (with_counts(who="callers"), "Your mesh counted 2,400 requests, with no more"),
        "the usual errors": (
            with_counts(before=Requests(6000, 10), after=Requests(2400, 4)),
            "2,400 requests, with no more errors than usual (4).",
        ),
        "allowed errors": (counted(30, unavoidable=10), "errors than this kill may cost (30)."),
        "one error": (counted(1), "1 error in 2,400 requests, and chaosd can't tell whether"),
        "few requests": (
            with_counts(before=Requests(60), after=Requests(10)),
            "no errors in 10 requests, but its traffic is too low or too noisy to rule out harm.",
        ),
        "a gap": (with_counts(has_gap=True), "no errors in 2,400 requests, but its errors are"),
        "no baseline": (with_counts(baseline=60), "no errors in 2,400 requests, but there are"),
        "harm": (HARM, "Traefik counted 90 errors in 2,400 requests from real users."),
        "repeated harm": (REPEATED, "Traefik counted 90 errors in 2,400 requests from real users."),
    },
)
def test_a_result_says_the_counts_once(traffic, sentence):
    cost = tell(evict(traffic)).cost
    assert sentence in cost
    assert cost.count(" counted ") == 1


def test_a_result_without_counts_has_none():
    assert "counted" not in tell(evict(Counted())).cost


def test_a_few_errors_keep_a_result_from_reassuring():
    assert "nothing to fix" in tell(evict(counted(0))).next_step
    assert "nothing to fix" not in tell(evict(counted(2))).next_step
