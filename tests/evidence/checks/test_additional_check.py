"""An additional check needs only its own classes, and rows in tables.

The trial check judges how long a queue of orders stood still.
"""

from contextlib import ExitStack

import pytest
from msgspec.structs import replace

from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.table import ADDITIONAL_CHECKS
from chaosd.evidence.coverage import BlindSpot, BlindSpotKind
from chaosd.evidence.timeline.rows import seen_row
from chaosd.evidence.weakness_table import WEAKNESSES, facts_of_weakness
from chaosd.evidence.wording.checks.base import AdditionalWording
from chaosd.evidence.wording.checks.table import ADDITIONAL_WORDINGS
from chaosd.ledger.shown import Weakness
from chaosd.outputs.pages.story import story_of_intent
from tests.evidence.every_kill import KILLS
from tests.evidence.outputs import (
    FAILED,
    RECOVERED,
    SURVIVED,
    UNMEASURED,
    gauge_labels,
    later,
    outputs,
    texts_of,
)
from tests.outputs.witness_stories import SOUND, witnessed

STALLS = "queueStalls"
COST = "orders waited for 44 s"
EVICTION_AND_FREEZE = pytest.mark.parametrize("kill", ["good", "frozen"])


class QueueCheck(AdditionalCheck):
    effect: Effect

    @classmethod
    def applies_to(cls, main):
        return main.kind in ("evict", "freeze")

    @property
    def result(self):
        fix = Weakness(STALLS, COST, "Shorten the consumers' lease.")
        return AdditionalResult(self.effect, seconds=44, fix=fix, why=COST)

    def add_blind_spots(self, coverage):
        spot = BlindSpot(self.main.workload, BlindSpotKind.CALLERS, "other queues")
        return replace(coverage, blind_spots=(*coverage.blind_spots, spot))


class QueueWording(AdditionalWording):
    step_to_measure = "read the queue"

    def cost(self, *, in_full=False):
        return COST

    def timeline(self, context):
        yield seen_row("queue", "Orders moved again", 44)


@pytest.fixture
def add_check():
    def add(effect):
        check = type("Trial", (QueueCheck,), {"effect": effect})
        ADDITIONAL_CHECKS.append(check)
        ADDITIONAL_WORDINGS[check] = QueueWording
        rows.callback(ADDITIONAL_WORDINGS.pop, check)
        rows.callback(ADDITIONAL_CHECKS.pop)

    with ExitStack() as rows:
        WEAKNESSES[STALLS] = replace(facts_of_weakness(STALLS), fix="Keep the queue moving")
        rows.callback(WEAKNESSES.pop, STALLS)
        yield add


@EVICTION_AND_FREEZE
@pytest.mark.parametrize(
    ("effect", "expected"),
    [
        (Effect.FAILS, FAILED),
        (Effect.DOUBTS, UNMEASURED),
        (Effect.WITHHOLDS_PASS, RECOVERED),
        (Effect.PASSES, SURVIVED),
    ],
)
def test_it_shows_in_every_output(add_check, kill, effect, expected):
    intent = KILLS[kill]
    assert outputs(intent) == SURVIVED
    add_check(effect)
    assert outputs(intent) == expected
    assert [name for name, text in texts_of(intent).items() if COST not in text.lower()] == []


@EVICTION_AND_FREEZE
def test_its_fix_blind_spot_and_timeline_are_shown(add_check, kill):
    add_check(Effect.FAILS)
    intent = KILLS[kill]
    story = story_of_intent(intent, later(intent))
    assert story.account.next_step.startswith("Fix: keep the queue moving.")
    assert "other queues not checked" in story.coverage
    assert "Orders moved again" in [row.label for row in story.timeline]
    assert gauge_labels(intent)["weakness"] == STALLS


@pytest.mark.parametrize("effect", Effect)
@pytest.mark.parametrize("kill", ["dropped", "front door lags", "long outage"])
def test_it_never_undoes_a_failure(add_check, kill, effect):
    add_check(effect)
    assert outputs(KILLS[kill]) == FAILED


def test_its_pass_does_not_make_up_for_a_missing_main_check(add_check):
    add_check(Effect.PASSES)
    assert outputs(KILLS["unmeasured"]) == UNMEASURED


def test_it_is_told_beside_the_front_door(add_check):
    add_check(Effect.FAILS)
    intent = KILLS["front door"]
    assert outputs(intent) == FAILED
    assert f"through Ingress web failed; {COST}" in texts_of(intent)["event"]


@pytest.mark.parametrize(
    ("effect", "tolerance", "expected"),
    [
        (Effect.FAILS, 44, SURVIVED),
        (Effect.FAILS, 43, FAILED),
        (Effect.DOUBTS, 43, UNMEASURED),
        (Effect.WITHHOLDS_PASS, 43, SURVIVED),
    ],
)
def test_beside_a_stores_witness_only_long_failures_count(add_check, effect, tolerance, expected):
    add_check(effect)
    assert outputs(witnessed(KILLS["good"], replace(SOUND, tolerance=tolerance))) == expected
