"""A kill's page says when its fix is in."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.past_freeze import summarize_freeze
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.ledger.ledger import Revision
from chaosd.outputs.pages.axis import Axis
from chaosd.outputs.pages.sequel import FollowUp, Sequel
from chaosd.outputs.pages.story import story_of_kill
from tests.evidence.findings import drops, showed
from tests.evidence.kills import DOWN, NOW, OLD, WEB
from tests.evidence.stuck import LETS_GO, SENDS, froze
from tests.outputs.rendering import shown

PATCHED = Revision("6", "bbbb")
FAILED = showed(20, drops(), check=DOWN)
RETEST = showed(5, revision=PATCHED, passed=["dropsConnections"])
RELAPSE = showed(2, drops(), check=DOWN, revision=PATCHED)


def page_of(kill, kills, setup):
    story = story_of_kill(kill, NOW)
    stuck = StuckCallers(filter(None, map(summarize_freeze, kills)))
    sequel = Sequel.of(story, FollowUp({WEB: Progress.of_kills(WEB, kills, NOW, setup)}, stuck))
    fields = {"story": story, "axis": Axis.of(story.timeline), "sequel": sequel}
    return shown("kill.html", NOW, "../", has_policy=True, **fields)


@pytest.mark.parametrize(
    ("later", "setup", "news"),
    [
        ([], OLD, []),
        ([], PATCHED, ["awaits a retest"]),
        ([replace(RETEST, verdict="inconclusive")], PATCHED, ["awaits a retest"]),
        ([RETEST], PATCHED, ["The fix is in"]),
        ([RETEST], OLD, []),  # a rollback
        ([RETEST, RELAPSE], PATCHED, []),
    ],
)
def test_a_failed_kill_says_what_has_become_of_its_problem(later, setup, news) -> None:
    words = page_of(FAILED, [FAILED, *later], setup).words
    assert [text for text in ("awaits a retest", "The fix is in") if text in words] == news
    assert ("(also below)" in words) == (not news)


def test_the_failure_leads_to_its_retest_which_says_what_it_confirmed() -> None:
    links = page_of(FAILED, [FAILED, RETEST], PATCHED).all("a")
    assert any(link["href"].startswith("../kills/") for link in links)
    assert "Fix confirmed" in page_of(RETEST, [FAILED, RETEST], PATCHED).words


def test_a_freeze_stops_asking_for_a_fix_that_its_caller_has_made() -> None:
    stayed, let_go = froze(9, SENDS), froze(1, LETS_GO)
    assert "The fix is in" not in page_of(stayed, [stayed], OLD).words
    words = page_of(stayed, [stayed, let_go], OLD).words
    assert "The fix is in" in words
    assert "(also below)" not in words
