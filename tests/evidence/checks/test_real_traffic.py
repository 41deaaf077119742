"""What the figures of real traffic do to a result, beside the stored conclusions of 0.4.0."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.fleet.weekly_kills import list_checks_with_tries
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.weakness_table import FAILS
from chaosd.evidence.wording.history_answer import judge_kill
from chaosd.ledger.bounds import MAX_TEXT_BYTES, bound_shown
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Served, Shown
from chaosd.ledger.store import decode, encode
from chaosd.ledger.traffic import MAX_SOURCES, Counted, SourceCounts
from chaosd.outputs.pages.story import story_of_intent
from tests.evidence.every_kill import KILLS
from tests.evidence.outputs import later, ledger_of, outputs, record_of
from tests.stored import stored
from tests.support.intents import WEB
from tests.support.traffic import counted


def of_last_release(name: str) -> Intent:
    (intent,) = decode(stored(f"ledger-4-c90c51eb-{name}.json")).all_intents()
    return intent


def with_figures(intent: Intent) -> Intent:
    """The same kill, with nothing but what its samplers saw."""
    checks = {
        name: replace(check, served=Served.YES, why="", cause=None)
        for name, check in intent.shown.checks.items()
    }
    traffic = dict.fromkeys(intent.shown.real_errors, counted(30))
    shown = replace(intent.shown, weaknesses=(), real_errors={}, checks=checks, traffic=traffic)
    (read,) = decode(encode(ledger_of(replace(intent, shown=shown)))).all_intents()
    return read


@pytest.mark.parametrize("name", ["errors", "doubted", "unused"])
def test_figures_give_the_same_results_as_stored_conclusions(name: str) -> None:
    old = of_last_release(name)
    new = with_figures(old)
    assert new.shown != old.shown
    assert outputs(new) == outputs(old)
    was, now = record_of(old), record_of(new)
    codes = [[weakness.code for _, weakness in assess(kill).weaknesses] for kill in (was, now)]
    assert codes[0] == codes[1]
    assert list_checks_with_tries(now, now.workloads) == list_checks_with_tries(was, was.workloads)


@pytest.mark.parametrize("name", ["errors", "doubted", "unused"])
def test_the_json_of_one_kill_has_the_same_figures_as_the_history(name: str) -> None:
    intent = with_figures(of_last_release(name))
    told = story_of_intent(intent, later(intent)).kill
    assert told is not None
    listed = judge_kill(record_of(intent)).shown
    assert (told.shown.checks, told.shown.weaknesses) == (listed.checks, listed.weaknesses)


def test_a_weakness_without_figures_still_doubts_the_kill() -> None:
    kill = KILLS["good"]
    (weakness,) = of_last_release("errors").shown.weaknesses
    intent = replace(kill, shown=replace(kill.shown, weaknesses=(weakness,)))
    assert assess_intent(kill).outcome is not Outcome.UNMEASURED
    assert assess_intent(intent).outcome is Outcome.UNMEASURED
    assert assess(record_of(intent)).outcome is Outcome.UNMEASURED


def test_errors_beside_another_kill_doubt_a_pass_but_are_no_weakness() -> None:
    kill = KILLS["good"]
    traffic = {WEB: replace(counted(90), has_other_kill=True)}
    assessed = assess_intent(replace(kill, shown=replace(kill.shown, traffic=traffic)))
    assert (assessed.outcome, assessed.weaknesses) == (Outcome.UNMEASURED, [])
    assert "a second test" in assessed.workloads[WEB].shown.unknown[FAILS]


def test_the_figures_are_bounded() -> None:
    figures = Counted((SourceCounts("Traefik", why="x" * 100_000),) * 100)
    bounded = bound_shown(Shown(traffic={WEB: figures, "odd": figures}), WEB).traffic
    assert [*bounded] == [WEB]
    assert [len(each.why or "") for each in bounded[WEB].sources] == [MAX_TEXT_BYTES] * MAX_SOURCES
