"""What went wrong in a failover is fixed only once a later kill has caused one too."""

from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.weakness_table import IGNORES_SIGTERM, KEEPS_FAILING
from chaosd.history.records import Kill
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Failover, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed
from tests.evidence.kills import NOW, WEB, kill
from tests.evidence.sparing import open_failures
from tests.support.tables import named_rows
from tests.support.traffic import counted

PATCHED = Revision("4", "bbbb")
QUICK, SLOW = Failover(17, lease=15), Failover(99, lease=15)
LED_AGAIN = Failover(5, lease=15, is_victim=True)
WITNESS = Witnessed(ok=400, tolerance=30, lost=0, is_read_back=True, is_final=True)
REPEATED = {"traffic": {WEB: counted(900, unavoidable=10, follows_harm=True)}}
CALM = {"traffic": {WEB: counted(0, unavoidable=10)}}


def crash(failover: Failover, seconds: int | None = 14, **shown: Any) -> Kill:
    return kill(
        9, seconds, action=FailureKind.CRASH_LEADER, shown=Shown(failover=failover, **shown)
    )


def retest(failover: Failover, **shown: Any) -> Kill:
    return replace(crash(failover, **shown), id="retest", at=NOW, revision=PATCHED)


@named_rows(
    ("failed", "seen"),
    {
        "slow": (crash(SLOW), {}),
        "no other pod took over": (crash(replace(SLOW, is_victim=True)), {}),
        "slow, and a witness comes": (crash(SLOW), {"witnesses": {WEB: WITNESS}}),
        "lost writes": (
            crash(QUICK, witnesses={WEB: replace(WITNESS, lost=3)}),
            {"witnesses": {WEB: WITNESS}},
        ),
        "real errors": (crash(QUICK, **REPEATED), CALM),
    },
)
@pytest.mark.parametrize(
    "later",
    [QUICK, LED_AGAIN, Failover(5, is_label_stale=True), Failover(why="the Lease is gone")],
    ids=["failover", "it leads again", "it keeps its label", "not measured"],
)
def test_only_a_failover_confirms_the_fix_of_one(failed, seen, later):
    kills = [failed, retest(later, **seen)]
    progress = Progress.of_kills(WEB, kills, NOW, PATCHED)
    is_fixed = later is QUICK
    assert (bool(progress.fixed), bool(progress.to_retest)) == (is_fixed, not is_fixed)
    assert bool(open_failures(kills)) is not is_fixed


@named_rows(
    ("failed", "seen"),
    {
        "it didn't recover": (crash(QUICK, None), {}),
        "its exit": (
            crash(QUICK, weaknesses=(Weakness(IGNORES_SIGTERM, "it did"),)),
            {"passed": {IGNORES_SIGTERM: "it exited"}},
        ),
        "writes lost in a restart": (
            crash(LED_AGAIN, witnesses={WEB: replace(WITNESS, lost=3)}),
            {"witnesses": {WEB: WITNESS}},
        ),
    },
)
def test_a_restart_confirms_the_fix_of_what_needs_no_failover(failed, seen):
    progress = Progress.of_kills(WEB, [failed, retest(LED_AGAIN, **seen)], NOW, PATCHED)
    assert (len(progress.fixed), progress.to_retest) == (1, ())


def test_real_errors_do_not_make_a_quick_failover_a_slow_one():
    progress = Progress.of_kills(WEB, [crash(QUICK, **REPEATED)], NOW)
    assert [(each.code, each.has_failed) for each in progress.to_fix] == [(KEEPS_FAILING, True)]
