"""Ledgers of earlier releases, converted to today's format: one pure step for each format.

Formats 2 and 3 are siblings. The release that wrote 3 came first, and the next one went back to 2.
Neither read the other's, so both lead to 4. Later formats count upwards from there.
"""

from collections.abc import Callable, Mapping
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger.ledger import CAUSE_UNKNOWN, VERSION, Ledger, Result, Verdict
from chaosd.ledger.turns import Turn, take_turn, with_kill

type Json = Mapping[str, Any]


def _from_2(document: Json) -> Json:
    """Format 4 keeps the cause of a ``notRecovered`` apart from what was seen last."""
    sections = {
        name: {key: _with_cause(intent) for key, intent in document[name].items()}
        for name in ("intents", "outcomes")
    }
    return {**document, **sections, "version": 4}


def _from_3(document: Json) -> Json:
    """Format 3 is format 2 with the kills per day, which format 4 has too.

    It also named the process behind each step, report and request (``holder``, ``term``, ``told``,
    ``verdictTold``, ``takenBy``). Nothing needs that any more, so it is not read.
    """
    return _from_2(document)


def _with_cause(intent: Json) -> Json:
    if intent.get("verdict") != Verdict.NOT_RECOVERED:
        return intent
    if intent.get("closedAt"):  # what was seen last is how it healed
        return {**intent, "cause": CAUSE_UNKNOWN, "seen": CAUSE_UNKNOWN}
    return {**intent, "cause": intent.get("seen", "")}


def with_turns(ledger: Ledger) -> Ledger:
    """Derive the ``turns``, which earlier releases don't store, from the kills of the last day."""
    turns: dict[str, Turn] = {}
    for intent in sorted(ledger.all_intents(), key=lambda intent: intent.reserved_at):
        turns = take_turn(turns, intent.policy)
        if intent.result is Result.KILLED and intent.settled_at:
            turns = with_kill(turns, intent.policy, intent.settled_at)
    return replace(ledger, turns=turns)


class Migrations(Struct, frozen=True):
    """The ``steps`` that lead to a ``format``, by the format that each step reads.

    A step gets all outcomes unpacked. From a damaged text it gets a ledger with a single intent or
    outcome, and the other entries of that text are read without any step.
    """

    format: int
    steps: Mapping[int, Callable[[Json], Json]]

    def migrate(self, document: Json) -> Json:
        """The ledger's JSON in the newest format. Raises ValueError if it is damaged."""
        while (version := document["version"]) < self.format:
            if version not in self.steps:
                raise ValueError(f"there never was a version {version}")
            try:
                document = self.steps[version](document)
            except (KeyError, TypeError, AttributeError) as error:
                raise ValueError(f"it is not a ledger of version {version}: {error}") from error
        return document


# Format 1 was never released. Format 2 only added to it.
MIGRATIONS = Migrations(VERSION, {1: _from_2, 2: _from_2, 3: _from_3})
