"""The page of a kill doesn't say both of two things that exclude each other."""

import re

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.ledger.ledger import StepAction, Undo, Verdict
from chaosd.ledger.shown import DoorResult, Moments, Served, Shown
from chaosd.outputs.pages.story import story_of_intent
from tests.evidence.every_kill import KILLS
from tests.outputs.rendering import page
from tests.outputs.stories import INTENTS, LATER, NODE, POD, SERVED, after, killed, step
from tests.support.intents import WEB
from tests.support.tables import named_rows

SEEN = "node n1 has not rebooted"
LATE_REBOOT = killed(
    None,
    NODE,
    action=Action.REBOOT,
    steps=(
        step(1, NODE, 0.1, StepAction.TAINT),
        step(2, POD, 1.2, StepAction.EVICT, WEB),
        replace(step(3, NODE, 680, StepAction.REBOOT), reserved_at=after(6)),
    ),
    undo=Undo("n1", "uid-n1", "x", after(690)),
    verdict=Verdict.NOT_RECOVERED,
    verdict_at=after(601),
    cause=SEEN,
    seen=SEEN,
    healed_at=after(700),
    closed_at=after(700),
)
GAPS = replace(SERVED, served=Served.NOT_MEASURED, tries=157, unexplained=2, why="it had gaps")
DOOR = DoorResult("Ingress web", Served.NOT_MEASURED, tries=550, failed=2, tried=55.0)
WITH_FAILURES = {
    "drain with gaps": replace(
        INTENTS["drain"], shown=Shown(checks={WEB: GAPS}, moments={WEB: Moments(1.2, 22)})
    ),
    "eviction with gaps": killed(7, shown=Shown(checks={WEB: GAPS})),
    "door without times": killed(7, shown=Shown(checks={WEB: SERVED}, front_door=DOOR)),
}


def test_after_a_late_recovery_what_was_wrong_is_told_as_past() -> None:
    words = page(story_of_intent(LATE_REBOOT, LATER)).words
    assert "has recovered since" in words
    assert words.count(SEEN) == words.count(f'its late recovery, chaosd last saw "{SEEN}"') > 0


@named_rows(
    ("intent", "codes"),
    {
        "reboot": (LATE_REBOOT, ["emptied", "signal", "deadline", "down", "undone", "healed"]),
        "eviction": (INTENTS["healed"], ["signal", "deadline", "healed"]),
        "still down": (INTENTS["down"], ["signal", "deadline", "waiting"]),
    },
)
def test_a_missed_deadline_has_its_place_in_time(intent, codes) -> None:
    assert [row.code for row in story_of_intent(intent, LATER).timeline if row.marks] == codes


@named_rows(("name", "intent"), {row[0]: row for row in (KILLS | WITH_FAILURES).items()})
def test_no_row_says_none_seen_beside_failures(name, intent) -> None:
    timeline = story_of_intent(intent, LATER).timeline
    counted = [row for row in timeline if re.search(r"\d of \d.* (failed|hung)", row.note or "")]
    assert counted or name not in WITH_FAILURES
    assert [row for row in counted if row.when == "none seen"] == []
