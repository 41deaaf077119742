"""A draw reuses the work of earlier draws, but only while its inputs are the same."""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.selection.past_kills import (
    LedgerSummaries,
    summarize_kill,
    summarize_kills,
    unpack_records,
)
from chaosd.evidence.selection.standings import Standings
from chaosd.ledger.ledger import Revision, Verdict
from tests.evidence.findings import showed
from tests.evidence.kills import DOWN, NOW, WEB
from tests.history.kills import over
from tests.support.tables import named_rows

SETUP = Revision("0", "0", "first")
FAILED = replace(showed(0, check=DOWN), id="1", at=NOW - timedelta(hours=2), revision=SETUP)
PASSED = replace(showed(0), id="2", at=NOW - timedelta(hours=1), revision=SETUP)


def judge(standings, kills=(FAILED, PASSED), withdrawals=()):
    return standings.judge([*summarize_kills(kills)], withdrawals)


def standing_of(unsettled):
    return min((it.standing_in(SETUP) for it in unsettled.findings), default=Standing.ABSENT)


def test_a_judgement_is_kept_until_its_workload_leaves_the_history():
    standings = Standings()
    first = judge(standings)
    standings.keep_only({WEB})
    assert judge(standings) is first
    standings.keep_only(())
    assert judge(standings) is not first


@named_rows(
    ("change", "standing"),
    {
        "revised": ({"kills": (FAILED, replace(PASSED, shown=FAILED.shown))}, Standing.OPEN),
        "expired": ({"kills": (PASSED,)}, Standing.ABSENT),
        "forgiven": ({"withdrawals": [int(NOW.timestamp())]}, Standing.WITHDRAWN),
    },
)
def test_any_change_is_judged_again(change, standing):
    standings = Standings()
    assert standing_of(judge(standings)) is Standing.INTERMITTENT
    assert standing_of(judge(standings, **change)) is standing


def test_a_kill_dated_by_a_wrong_clock_does_not_expire_a_failure():
    ahead = replace(PASSED, id="3", at=NOW + timedelta(days=365))
    assert standing_of(judge(Standings(), (FAILED, PASSED, ahead))) is Standing.INTERMITTENT


def test_an_intent_is_summarized_again_only_if_it_changed_or_left_the_ledger():
    summaries, intent = LedgerSummaries(), over(NOW)
    (first,) = summaries.read([intent])
    assert first.outcome is not Outcome.FAILED
    assert summaries.read([replace(intent)])[0] is first
    assert summaries.read([]) == []
    assert summaries.read([intent])[0] is not first
    (changed,) = summaries.read([replace(intent, verdict=Verdict.NOT_RECOVERED)])
    assert changed.outcome is Outcome.FAILED


def test_similar_records_take_less_memory_together_and_stay_whole():
    together = [*summarize_kills([FAILED, PASSED])]
    (alone,) = summarize_kill(PASSED)
    assert [*unpack_records(together)] == [FAILED, PASSED]
    assert len(together[1].record) < len(alone.record) / 2
