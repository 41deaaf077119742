"""The older outcomes of a large ledger, compressed so that a day of kills fits its ConfigMap.

Nothing is left out, so limits and evidence don't depend on how many kills there were. What people
look for in the text stays readable: halts, open intents and the newest outcomes.
"""

from __future__ import annotations

import base64
import json
import zlib
from functools import lru_cache

import msgspec
from msgspec.structs import replace

from chaosd.ledger.ledger import Intent, Ledger

MAX_UNPACKED_BYTES = 12 * 1024 * 1024
"""Bounds the memory that a ledger takes. Outcomes beyond it stay plain, and so fill the ledger."""
_NEWEST_PLAIN = 20
# Created on import: msgspec may crash if two threads decode a type for the first time at once.
_OUTCOMES = msgspec.json.Decoder(list[Intent])


def pack(ledger: Ledger) -> Ledger:
    """The ledger as it is stored, with its older ``outcomes`` moved to ``packed_outcomes``."""
    outcomes = list(ledger.outcomes.values())  # in the order in which they were closed
    encoded: list[bytes] = []
    size = len(b"[]")
    for outcome in outcomes[:-_NEWEST_PLAIN]:
        raw = to_json(outcome)
        size += len(raw) + len(b",")
        if size > MAX_UNPACKED_BYTES:
            break
        encoded.append(raw)
    if not encoded:
        return ledger
    return replace(
        ledger,
        outcomes={outcome.id: outcome for outcome in outcomes[len(encoded) :]},
        packed_outcomes=_compress(b"[" + b",".join(encoded) + b"]"),
    )


def unpack(stored: Ledger) -> Ledger:
    """The ledger with all of its ``outcomes``. Raises ValueError if the packed ones are damaged."""
    if not stored.packed_outcomes:
        return stored
    decompressor = zlib.decompressobj()
    try:
        compressed = base64.b64decode(stored.packed_outcomes, validate=True)
        raw = decompressor.decompress(compressed, MAX_UNPACKED_BYTES)
    except (ValueError, zlib.error) as error:
        raise ValueError(f"packedOutcomes can't be unpacked: {error}") from error
    if not decompressor.eof:
        raise ValueError("packedOutcomes is cut off, or too long")
    older = {outcome.id: outcome for outcome in _OUTCOMES.decode(raw)}
    return replace(stored, outcomes=older | stored.outcomes, packed_outcomes="")


def to_json(value: msgspec.Struct) -> bytes:
    """Encode as compact JSON. Lone surrogates, which a terminal can pass in, become "?"."""
    try:
        return msgspec.json.encode(value)
    except UnicodeEncodeError:
        text = json.dumps(msgspec.to_builtins(value), ensure_ascii=False)
        return text.encode(errors="replace")


@lru_cache(maxsize=1)  # most writes leave the older outcomes as they are
def _compress(raw: bytes) -> str:
    return base64.b64encode(zlib.compress(raw)).decode()
