"""The long form of a result keeps its facts, whichever views stand beside each other."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.wording.long_form import describe_failure
from chaosd.evidence.wording.serving_summary import sum_up_serving
from chaosd.ledger.shown import Burst, FrozenPod, KeptConnection, Served, Shown
from tests.evidence.every_kill import DOOR, GOOD, KILLS, LAGGING, REQUESTS
from tests.outputs.stories import INTENTS, NOT_SERVED
from tests.outputs.witness_stories import SOUND, witnessed
from tests.support.intents import WEB
from tests.support.tables import named_rows

BLIP = KeptConnection(tries=50, failed=2, failures=Burst(1.0, 1.3, 2))


@pytest.mark.parametrize("name", ["cut", "cut, only Ready", "cut, broken", "cut, no packets"])
def test_a_cut_names_its_dependency_once(name):
    """The report lists the last cut from each dependency, one after the other."""
    for intent in (KILLS[name], witnessed(KILLS[name], SOUND)):
        assert sum_up_serving(intent)[1].count("the cut from dns") == 1


def test_an_unmeasured_cut_has_a_subject_after_the_witness():
    _, text = sum_up_serving(witnessed(KILLS["cut, no packets"], SOUND))
    assert "; it was not measured in the cut" in text


@named_rows(
    ("shown", "reason"),
    {
        "errors within the limit": (Shown(checks={WEB: NOT_SERVED}, kept=BLIP), "9 of 160"),
        "front door passed": (Shown(checks={WEB: NOT_SERVED}, front_door=DOOR), "9 of 160"),
        "front door failed": (Shown(checks={WEB: REQUESTS}, front_door=LAGGING), "104 of 550"),
    },
)
def test_a_failure_begins_with_the_view_that_failed(shown, reason):
    assessed = assess_intent(replace(GOOD, shown=shown)).workloads[WEB]
    assert describe_failure(assessed, "UTC").partition(": ")[2].startswith(reason)


def test_an_unmeasured_freeze_gives_the_limit_beside_its_failures():
    check = replace(REQUESTS, served=Served.NOT_MEASURED, why="the freeze ended early")
    shown = Shown(checks={WEB: check}, freeze=FrozenPod(25, 30, callers_failed=24))
    _, text = sum_up_serving(replace(INTENTS["freeze"], shown=shown))
    assert "test requests failed for 24 s (the limit is 30 s)" in text
