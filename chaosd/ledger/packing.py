"""The older outcomes of a large ledger, compressed so that a day of kills fits its ConfigMap.

Nothing is left out, so limits and evidence don't depend on how many kills there were. What people
look for in the text stays readable: halts, open intents and the newest outcomes.
"""

import base64
import json
import zlib
from collections.abc import Mapping
from functools import lru_cache

import msgspec
from msgspec.structs import replace

from chaosd.ledger.ledger import Ledger

MAX_UNPACKED_BYTES = 12 * 1024 * 1024
"""Bounds the memory that a ledger takes. Outcomes beyond it stay plain, and so fill the ledger."""
_NEWEST_PLAIN = 20


class _Named(msgspec.Struct):
    """An outcome in any format."""

    id: str


# Created on import: msgspec may crash if two threads decode a type for the first time at once.
_NAMES = msgspec.json.Decoder(list[_Named])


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


def unpack(sections: Mapping[str, msgspec.Raw]) -> bytes:
    """Join the sections of a stored ledger to its JSON, with the packed outcomes in ``outcomes``.

    The outcomes stay text, because they may be of an earlier format. Raises ValueError if the
    packed ones are damaged.
    """
    plain = dict(sections)
    packed = msgspec.json.decode(plain.pop("packedOutcomes", b'""'), type=str)
    if not packed:
        return msgspec.json.encode(plain)
    raw = _decompress(packed)
    ids = (outcome.id for outcome in _NAMES.decode(raw))
    older = dict(zip(ids, msgspec.json.decode(raw, type=list[msgspec.Raw]), strict=True))
    newer = msgspec.json.decode(plain["outcomes"], type=dict[str, msgspec.Raw])
    return msgspec.json.encode({**plain, "outcomes": older | newer})


def _decompress(packed: str) -> bytes:
    decompressor = zlib.decompressobj()
    try:
        raw = decompressor.decompress(base64.b64decode(packed, validate=True), MAX_UNPACKED_BYTES)
    except (ValueError, zlib.error) as error:
        raise ValueError(f"packedOutcomes can't be unpacked: {error}") from error
    if not decompressor.eof:
        raise ValueError("packedOutcomes is cut off, or too long")
    return raw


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
