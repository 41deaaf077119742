"""The references of results list the values that chaosd really gives for a kill."""

import re
from pathlib import Path

import pytest

from chaosd.cli.verdict import judge_answer
from chaosd.evidence.assessment import Caveat
from chaosd.evidence.coverage import BlindSpotKind
from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.evidence.result import CODES, KillResult
from chaosd.evidence.wording.account import WORDS, tell_intent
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
    rows = rows_of("output.md", "| Field | Question | Values |")
    assert {field.strip("`"): codes_in(values) for field, _, values, _ in rows} == {
        "killResult": set(),  # it links to the table of results, which is tested below
        "result": set(Result),
        "verdict": {verdict.word for verdict in Verdict},
        "served": set(Served),
        "status": set(ServiceStatus),
    }


def test_every_caveat_is_explained() -> None:
    rows = rows_of("result-reference.md", "| Caveat | Means |")
    assert {code for row in rows for code in codes_in(row[0])} == set(Caveat)


def test_every_blind_spot_is_explained() -> None:
    rows = rows_of("result-reference.md", "| Not checked | `code` |")
    assert {code for row in rows for code in codes_in(row[1])} == set(BlindSpotKind)


def test_every_result_has_its_documented_codes() -> None:
    rows = rows_of("result-reference.md", "| Word | `killResult` | `outcome` | Event | Exit code |")
    assert CODES.keys() == set(KillResult)
    assert [[cell.strip("`") for cell in row] for row in rows] == [
        [
            WORDS[result][0].upper(),
            result,
            row.outcome,
            row.event or "none",
            str(row.ending.exit_code),
        ]
        for result, row in CODES.items()
    ]


def test_every_ending_of_a_pipeline_is_documented() -> None:
    rows = rows_of("result-reference.md", "| Exit code | `verdict.outcome` | In JUnit |")
    documented = {
        (code.partition(",")[0], outcome, junit.strip("`"))
        for code, outcomes, junit in rows
        for outcome in codes_in(outcomes)
    }
    endings = (row.choose_ending(is_strict=it) for row in CODES.values() for it in (True, False))
    assert documented == {
        (str(code), outcome, junit or "passed") for outcome, code, junit in endings
    }


def test_a_pipeline_prints_the_word_of_its_result() -> None:
    states = [judge_answer(answer_of(kill), NOW, has_service_check=True) for kill in KILLS.values()]
    assert {state.result for state in states} == set(KillResult)
    for state in states:
        assert state.account.headline.startswith(f"{WORDS[state.result][0].upper()}  ")


@pytest.mark.parametrize(
    ("page", "kill", "lines"),
    [
        ("../README.md", "dropped", 3),
        ("results.md", "dropped", 3),
    ],
)
def test_the_examples_are_real_accounts(page: str, kill: str, lines: int) -> None:
    account = tell_intent(KILLS[kill])
    example = "\n  ".join((account.headline, *account.body)[:lines])
    unwrapped = (DOCS / page).read_text().replace("\n    ", " ")
    assert f"```text\n{example}\n```" in unwrapped
