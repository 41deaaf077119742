"""The references of results list the values that chaosd really gives for a kill."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from chaosd.cli.verdict import EXIT_CODES, PipelineOutcome, judge_answer
from chaosd.evidence.assessment import Caveat
from chaosd.evidence.coverage import Blind
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import KillResult
from chaosd.evidence.wording.account import Word, tell_intent
from chaosd.evidence.wording.conclusion import CONCLUDED_OUTCOMES
from chaosd.ledger.ledger import Result, Verdict
from chaosd.ledger.shown import Served
from tests.evidence.every_kill import KILLS, NOW
from tests.evidence.outputs import answer_of

DOCS = Path(__file__).parents[2] / "docs"


def rows_of(page: str, header: str) -> list[list[str]]:
    """The cells of the table that begins with this header."""
    table = (DOCS / page).read_text().partition(f"\n{header}")[2].partition("\n\n")[0]
    return [line.strip("| ").split(" | ") for line in table.splitlines()[2:]]


def codes_in(cell: str) -> set[str]:
    return set(re.findall(r"`(\w+)`", cell))


def test_the_table_has_the_values_of_each_enum() -> None:
    rows = rows_of("output.md", "| Word | Question | Values |")
    assert {word: codes_in(values) for word, _, values, _ in rows} == {
        "status": set(Result),
        "result": set(KillResult),
        "verdict": {verdict.word for verdict in Verdict},
        "served": set(Served),
        "outcome": set(Outcome),
        "outcome in gauges": {outcome.in_gauges for outcome in Outcome},
        "outcome of a test": set(CONCLUDED_OUTCOMES),
        "outcome in a pipeline": set(PipelineOutcome),
    }


def test_every_caveat_is_explained() -> None:
    rows = rows_of("result-reference.md", "| Caveat | Means |")
    assert {code for row in rows for code in codes_in(row[0])} == set(Caveat)


def test_every_blind_spot_is_explained() -> None:
    rows = rows_of("result-reference.md", "| Not checked | `code` |")
    assert {code for row in rows for code in codes_in(row[1])} == set(Blind)


def test_every_word_has_the_outcome_and_exit_code_of_its_kills() -> None:
    rows = rows_of("result-reference.md", "| Word | Outcome | Exit code |")
    assert sorted(row[0].lower() for row in rows) == sorted(Word)
    states = (judge_answer(answer_of(kill), NOW, has_service_check=True) for kill in KILLS.values())
    assert {(word, outcome, int(code)) for word, outcome, code, _ in rows} == {
        (state.account.word.upper(), f"`{state.result}`", EXIT_CODES[state.outcome])
        for state in states
        if not state.assessment.caveats
    }


@pytest.mark.parametrize(
    ("page", "kill", "lines"),
    [
        ("../README.md", "dropped", 3),
        ("results.md", "dropped", 3),
        ("fixes.md", "freeze", 2),
    ],
)
def test_the_examples_are_real_accounts(page: str, kill: str, lines: int) -> None:
    account = tell_intent(KILLS[kill])
    example = "\n  ".join((account.headline, *account.body)[:lines])
    unwrapped = (DOCS / page).read_text().replace("\n    ", " ")
    assert f"```text\n{example}\n```" in unwrapped
