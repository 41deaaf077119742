"""A message calls a pass a fix only if the report does."""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.history.records import Kill
from chaosd.ledger.ledger import Ledger, Revision
from chaosd.ledger.rules import withdraw_failures
from chaosd.ledger.shown import Shown
from chaosd.notify.earlier_kills import EarlierKills
from chaosd.notify.notifications import SentLog, Situation
from tests.evidence.findings import drops
from tests.evidence.kills import DOWN, KEPT
from tests.ledger.ledgers import NOW, WEB
from tests.notify.messages import kill, tell
from tests.support.scenes import troubles
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows

SHOWN = {
    "fail": Shown((drops(),), checks={WEB: DOWN}),
    "pass": Shown(passed={drops().code: "it kept serving"}, checks={WEB: KEPT}),
}
FAILED, SOMETIMES, WORKS = "NOT SURVIVED", "SURVIVED (fails sometimes)", "SURVIVED (your fix works)"


def titles(story, *, is_readable=True):
    """Each word takes two days, so only the history has the earlier kills."""
    sent, ledger, revision, history, heard = SentLog(), Ledger(), Revision("1", "old"), [], []
    for number, word in enumerate(story.split()):
        at = NOW + timedelta(days=2 * number)
        if word == "forgive":
            ledger = withdraw_failures(ledger, WEB, at)
        elif word == "setup":
            revision = Revision("2", "new")
        else:
            intent = kill(at, shown=SHOWN[word], revision=revision)
            situation = Situation(
                at + timedelta(hours=1),
                replace(ledger, outcomes={intent.id: intent}),
                earlier_kills=lambda *_: history if is_readable else None,
            )
            messages, sent = tell(situation, sent)
            heard += [each.title.replace(f"  {WEB}, eviction of web-1", "") for each in messages]
            history.append(Kill.of(intent))
    return heard


STORIES = {
    "fail pass fail pass": [FAILED, SOMETIMES],
    "fail pass setup pass pass": [FAILED, SOMETIMES, WORKS],
    "fail forgive pass": [FAILED, "SURVIVED (weakness not seen again)"],
    "fail forgive fail fail": [FAILED, FAILED],
    "fail setup forgive pass": [FAILED, WORKS],
}


@named_rows(("story", "expected"), {row[0]: row for row in STORIES.items()})
def test_what_the_owner_hears_of_a_retest(story, expected):
    assert titles(story) == expected


def test_only_good_news_waits_for_the_history():
    assert titles("fail setup pass", is_readable=False) == [FAILED]


def test_earlier_kills_come_from_the_history():
    scene = Scene(configured(policy()), troubles.web(3, opt_in=True))
    process = scene.leader(without=("plan",))
    intent = process.attempt().intent
    scene.run(700)
    earlier = EarlierKills(process.context.history)
    assert [each.id for each in earlier.read(Ledger(), "retest", WEB)] == [intent.id]
    assert earlier.read(Ledger(), "retest", "shop/Deployment/other") == []
