"""The report counts and clears each weakness as its row says."""

import pytest

from chaosd.config.model import Action
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.weakness_table import NOT_SERVED, WEAKNESSES, Explains, Retest
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Weakness
from tests.evidence.findings import showed
from tests.evidence.kills import DOWN, NOW, WEB

PATCHED = Revision("6", "bbbb")
pytestmark = pytest.mark.parametrize(
    "row",
    [
        row
        for row in WEAKNESSES.values()
        if row.retest is not Retest.FOLLOWS_OWN_RULE and row.code != NOT_SERVED
    ],
    ids=lambda row: row.code,
)


def report(*kills):
    return judge_workloads(Running({WEB: kills[-1].revision}), kills, NOW)


def failure(row):
    return showed(20, Weakness(row.code, "it was seen"), check=DOWN)


def test_a_failure_is_a_second_cause_unless_the_weakness_explains_it(row):
    causes = {cause.code: cause for cause in report(failure(row)).overview.causes}
    assert causes[row.code].title == row.problem
    assert causes[row.code].fix == row.fix
    assert (NOT_SERVED in causes) == (row.explains is Explains.NOTHING)


def test_its_retest_confirms_the_fix(row):
    passed = [] if row.retest is Retest.PASSES else [row.ruled_out_with or row.code]
    (judged,) = report(failure(row), showed(5, revision=PATCHED, passed=passed)).workloads
    assert judged.status == "passed"
    assert row.code in [fix.code for fix in judged.fixed]


def test_a_pass_that_did_not_look_for_it_confirms_nothing(row):
    (judged,) = report(failure(row), showed(5, revision=PATCHED, action=Action.CRASH)).workloads
    assert row.code in [finding.code for finding in judged.to_retest]
