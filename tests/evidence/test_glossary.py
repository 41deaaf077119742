"""The glossary lists the values that chaosd really gives for a kill."""

from __future__ import annotations

import re
from pathlib import Path

from chaosd.cli.verdict import Outcome as PipelineOutcome
from chaosd.evidence.assessment import Caveat
from chaosd.evidence.conclusion import Ending
from chaosd.evidence.trials import Outcome
from chaosd.ledger.ledger import Result, Verdict
from chaosd.ledger.shown import Served

DOCS = Path(__file__).parents[2] / "docs"


def rows_of(page: str, header: str) -> list[list[str]]:
    """The cells of the table that begins with this header."""
    table = (DOCS / page).read_text().partition(f"\n{header}")[2].partition("\n\n")[0]
    return [line.strip("| ").split(" | ") for line in table.splitlines()[2:]]


def codes_in(cell: str) -> set[str]:
    return set(re.findall(r"`(\w+)`", cell))


def test_the_table_has_the_values_of_each_enum() -> None:
    rows = rows_of("glossary.md", "| Word | Question | Values |")
    assert {word: codes_in(values) for word, _, values, _ in rows} == {
        "result": set(Result),
        "verdict": {verdict.word for verdict in Verdict},
        "served": set(Served),
        "outcome": set(Outcome),
        "outcome in gauges": {outcome.in_gauges for outcome in Outcome},
        "outcome of a test": set(Ending),
        "outcome in a pipeline": set(PipelineOutcome),
    }


def test_every_caveat_is_explained() -> None:
    rows = rows_of("evidence.md", "| Caveat | Means |")
    assert {code for row in rows for code in codes_in(row[0])} == set(Caveat)
