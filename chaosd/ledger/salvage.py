"""What can still be read of a damaged ledger.

Entries are found by the form of their names and values, not by their place in the document. So a
broken entry, or a broken start of a section, costs nothing but itself.
"""

import base64
import json
import re
import zlib
from collections.abc import Iterator
from contextlib import suppress
from datetime import date
from typing import Any

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger import rules
from chaosd.ledger.bounds import bound_intent, bound_ledger
from chaosd.ledger.broken import BrokenPod
from chaosd.ledger.ledger import (
    Halt,
    Intent,
    LastKill,
    Leader,
    Ledger,
    Resumed,
    Tally,
    workload_hash,
)
from chaosd.ledger.migrations import MIGRATIONS, Migrations
from chaosd.ledger.packing import MAX_UNPACKED_BYTES
from chaosd.ledger.turns import Turn
from chaosd.ledger.witnessed import Loss, LostCount

# Quotes inside strings are escaped, so nothing that somebody wrote into a reason matches these.
_INTENT = re.compile(r'"([0-9a-f]{20})"\s*:\s*(?={)')
_HALT = re.compile(r'"([^"\\/]{1,253})"\s*:\s*(?={\s*"(?:who|why|at|until)")')
_LAST_KILL = re.compile(r'"([0-9a-f]{12})"\s*:\s*(?=\[)')
_DAY = re.compile(r'"(\d{4}-\d\d-\d\d)"\s*:\s*(?={)')
_NOT_HALTED = re.compile(r'"halt"\s*:\s*null')
_PACKED = re.compile(r'"packedOutcomes"\s*:\s*"([A-Za-z0-9+/=]+)')
_SECTIONS = ("paused", "intents", "outcomes", "lastKills", "lastDryKills")
_MAX_LAST_KILL = 1000
"""Characters, however an editor has indented it."""
_DECODER = json.JSONDecoder()
_EMPTY_LEDGER = msgspec.to_builtins(Ledger())
_LOST_PACKED = "older outcomes in packedOutcomes"


class Salvage(Struct, frozen=True):
    """The readable part of a ledger, and what is known to be ``lost``.

    More can be missing, since an entry that is completely gone leaves no trace.
    """

    ledger: Ledger
    lost: tuple[str, ...] = ()


def salvage(text: str, migrations: Migrations = MIGRATIONS) -> Salvage:
    """Keep every entry of a damaged text that can be read.

    Requests, which last only a minute, placebo runs, failing checks and refusing hosts are left
    out.
    """
    reader = _Reader(text, migrations)
    halt, paused = reader.read_halts()
    intents = reader.read_intents()
    still_open = {key: intent for key, intent in intents.items() if intent.closed_at is None}
    last_kills, last_dry_kills = reader.read_last_kills()
    ledger = Ledger(
        version=migrations.format,
        revision=read_number(text, "revision") or 0,
        halt=halt,
        paused=paused,
        leader=reader.read_section("leader", Leader),
        intents=still_open,
        outcomes={key: intent for key, intent in intents.items() if key not in still_open},
        last_kills=last_kills,
        last_dry_kills=last_dry_kills,
        resumed=reader.read_section("resumed", Resumed),
        days=reader.read_days(),
        losses=reader.read_section("losses", dict[str, Loss]) or {},
        unblamed_losses=reader.read_section("unblamedLosses", dict[str, Loss]) or {},
        lost_counts=reader.read_section("lostCounts", dict[str, LostCount]) or {},
        broken=reader.read_section("broken", dict[str, BrokenPod]) or {},
        turns=reader.read_section("turns", dict[str, Turn]) or {},
    )
    forgiven = reader.read_section("forgiven", dict[str, int]) or {}
    with suppress(ValueError):
        ledger = replace(ledger, forgiven=msgspec.convert({"forgiven": forgiven}, Ledger).forgiven)
    withdrawn = {"withdrawn": reader.read_section("withdrawn", dict[str, list[int]]) or {}}
    with suppress(ValueError):
        ledger = replace(ledger, withdrawn=msgspec.convert(withdrawn, Ledger).withdrawn)
    reader.lost += [f"the start of {name}" for name in _SECTIONS if reader.find(name) is None]
    return Salvage(bound_ledger(ledger), tuple(dict.fromkeys(reader.lost)))


def open_intents(text: str) -> dict[str, Intent]:
    """Extract the open intents that can still be read from the text of an unusable ledger."""
    intents = _Reader(text, MIGRATIONS).read_plain_intents()
    return {intent.id: bound_intent(intent) for intent in intents if intent.closed_at is None}


def read_number(text: str, name: str) -> int | None:
    """The ``version`` or ``revision`` of a ledger's text, damaged or not."""
    match = re.search(rf'"{name}"\s*:\s*(\d{{1,15}})', text)
    return int(match[1]) if match else None


def merge(ledger: Ledger, earlier: Ledger) -> Ledger:
    """Add the pauses, limits and cooldowns that an ``earlier`` ledger knew.

    Its open intents are not added: they were taken over when ``ledger`` began, and may have ended
    since.
    """
    outcomes = {key: old for key, old in earlier.outcomes.items() if ledger.find(key) is None}
    for policy, pause in earlier.paused.items():
        ledger = rules.halt(ledger, pause, policy)
    return replace(
        ledger,
        outcomes=outcomes | ledger.outcomes,
        last_kills=earlier.last_kills | ledger.last_kills,
        last_dry_kills=earlier.last_dry_kills | ledger.last_dry_kills,
        gap_days=earlier.gap_days | ledger.gap_days,
        forgiven=earlier.forgiven | ledger.forgiven,
        withdrawn=earlier.withdrawn | ledger.withdrawn,
        days=earlier.days | ledger.days,
        turns=earlier.turns | ledger.turns,
        losses=earlier.losses | ledger.losses,
        unblamed_losses=earlier.unblamed_losses | ledger.unblamed_losses,
        lost_counts=earlier.lost_counts | ledger.lost_counts,
        broken=earlier.broken | ledger.broken,
    )


def start_orphaned_cooldowns(ledger: Ledger) -> Ledger:
    """Let a cooldown begin at the kill if the intent that would have seen the recovery is lost."""
    watched = {workload_hash(name) for intent in ledger.intents.values() for name in intent.struck}
    last_kills = {
        key: kill if key in watched else LastKill(kill.at, max(kill.healed, 0))
        for key, kill in ledger.last_kills.items()
    }
    return replace(ledger, last_kills=last_kills)


class _Reader:
    """Reads entries from one text, and collects the names of those that it can't."""

    def __init__(self, text: str, migrations: Migrations) -> None:
        self.text = text
        self.lost: list[str] = []
        self._migrations = migrations
        self._version = read_number(text, "version") or migrations.format

    def find(self, section: str) -> int | None:
        """Where the value of a section begins."""
        match = re.search(rf'"{section}"\s*:\s*', self.text)
        return match.end() if match else None

    def read_section[T](self, section: str, kind: type[T]) -> T | None:
        position = self.find(section)
        return None if position is None else _read_value(self.text, position, kind)

    def read_halts(self) -> tuple[Halt | None, dict[str, Halt]]:
        """The halt of everything, and the pauses by policy."""
        halt: Halt | None = None
        paused: dict[str, Halt] = {}
        for match in _HALT.finditer(self.text):
            name = match[1]
            # A policy can have the name of a section. The section comes first.
            is_halt = name == "halt" and match.end() == self.find("halt")
            stop = _read_value(self.text, match.end(), Halt)
            if is_halt:
                halt = stop
            elif stop:
                paused[name] = stop
            elif name != "resumed":
                self.lost.append(f"the pause of policy {name}")
        if halt is None and not _NOT_HALTED.search(self.text):
            self.lost.append("whether it was halted")
        return halt, paused

    def read_intents(self) -> dict[str, Intent]:
        """Open and closed intents by id. One that is there twice counts as open."""
        intents = {intent.id: intent for intent in self._read_packed()}
        for intent in self.read_plain_intents():
            if intent.id not in intents or intent.closed_at is None:
                intents[intent.id] = intent
        return intents

    def read_plain_intents(self) -> Iterator[Intent]:
        """The intents and outcomes that aren't packed, without placebo runs."""
        for match in _INTENT.finditer(self.text):
            intent = self._to_intent(_read_value(self.text, match.end(), dict[str, Any]))
            if intent is None:
                self.lost.append(f"intent {match[1]}")
            elif not intent.placebo:
                yield intent

    def read_last_kills(self) -> tuple[dict[str, LastKill], dict[str, LastKill]]:
        """Read the last real kills and dry runs. An entry of unknown section counts as both."""
        real: dict[str, LastKill] = {}
        dry: dict[str, LastKill] = {}
        real_start = self.find("lastKills")
        dry_start = self.find("lastDryKills")
        for match in _LAST_KILL.finditer(self.text):
            # An error of ``json`` counts the lines before it, and there can be 40,000 entries.
            kill = _read_value(self.text[match.end() : match.end() + _MAX_LAST_KILL], 0, LastKill)
            if kill is None:
                self.lost.append(f"last kill {match[1]}")
                continue
            sections = [real, dry]
            if real_start is not None and dry_start is not None:
                in_first = match.start() < max(real_start, dry_start)
                sections = [real if in_first == (real_start < dry_start) else dry]
            for kills in sections:
                kills[match[1]] = max(kills.get(match[1], kill), kill, key=lambda last: last.at)
        return real, dry

    def read_days(self) -> dict[date, Tally]:
        days: dict[date, Tally] = {}
        for match in _DAY.finditer(self.text):
            if tally := _read_value(self.text, match.end(), Tally):
                with suppress(ValueError):
                    days[date.fromisoformat(match[1])] = tally
            else:
                self.lost.append(f"the number of kills on {match[1]}")
        return days

    def _read_packed(self) -> Iterator[Intent]:
        """The compressed outcomes of a large ledger, up to where they are cut off."""
        match = _PACKED.search(self.text)
        if match is None:
            return
        decompressor = zlib.decompressobj()
        outcomes = ""
        with suppress(ValueError, zlib.error):
            compressed = base64.b64decode(match[1][: len(match[1]) // 4 * 4])
            raw = decompressor.decompress(compressed, MAX_UNPACKED_BYTES)
            outcomes = raw.decode(errors="replace")
        if not decompressor.eof:
            self.lost.append(_LOST_PACKED)
        end = 0
        with suppress(ValueError, RecursionError):
            while True:
                start = end + 1  # after [ or ,
                end = _DECODER.raw_decode(outcomes, start)[1]
                if intent := self._to_intent(_decode(outcomes[start:end], dict[str, Any])):
                    yield intent
                else:
                    self.lost.append(_LOST_PACKED)

    def _to_intent(self, entry: dict[str, Any] | None) -> Intent | None:
        """An intent in today's format, from its JSON in the format of this text."""
        if entry is None:
            return None
        section = "outcomes" if entry.get("closedAt") else "intents"
        document = {**_EMPTY_LEDGER, "version": self._version, section: {"": entry}}
        try:
            return msgspec.convert(self._migrations.migrate(document)[section][""], Intent)
        except ValueError:
            return None


def _read_value[T](text: str, position: int, kind: type[T]) -> T | None:
    try:
        end = _DECODER.raw_decode(text, position)[1]
    except ValueError, RecursionError:
        return None
    return _decode(text[position:end], kind)


def _decode[T](text: str, kind: type[T]) -> T | None:
    """Decode as strictly as a whole ledger: ``json`` accepts NaN, which can't be stored again."""
    try:
        return msgspec.json.decode(text, type=kind)
    except ValueError, RecursionError:
        return None
