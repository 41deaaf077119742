"""Format text for people: times, counts, tables and wrapped lines."""

import re
import textwrap
from collections.abc import Iterable, Sequence
from datetime import datetime
from enum import StrEnum
from typing import override
from zoneinfo import ZoneInfo

MAX_LINES = 100
"""How long a text about the whole cluster may be."""


class OpenEnum(StrEnum):
    """A string enum that accepts any value, so that plug-ins can add their own.

    Iteration lists only the declared members.
    """

    @classmethod
    @override
    def _missing_(cls, value: object) -> OpenEnum | None:
        if not isinstance(value, str):
            return None
        value = str(value)  # msgspec rejects an enum that has a member of another one as a value
        word = str.__new__(cls, value)
        word._name_ = word._value_ = value
        # Cache it, so that `is` works as it does for declared members.
        known = cls._value2member_map_.setdefault(value, word)
        return known if isinstance(known, cls) else None


def closest_match(misspelled: str, known: Iterable[str]) -> str | None:
    """Return the only known word that differs by one typo at most, or None.

    Case, ``_``, ``-`` and spaces don't count. Words that are merely similar often mean the
    opposite: ``maxAge`` is not ``minAge``.
    """
    typed = _squeeze(misspelled)
    words = {word: _squeeze(word) for word in known}
    same = [word for word, squeezed in words.items() if squeezed == typed]
    matches = same or [word for word, squeezed in words.items() if _is_typo(typed, squeezed)]
    return matches[0] if len(matches) == 1 else None


def _squeeze(word: str) -> str:
    return word.lower().replace("_", "").replace("-", "").replace(" ", "")


def _is_typo(typed: str, word: str) -> bool:
    """Whether one letter was added, dropped, swapped with the next, or replaced (not the first)."""
    if abs(len(typed) - len(word)) > 1 or len(typed) < 3:
        return False
    pairs = enumerate(zip(typed, word, strict=False))
    at = next((index for index, (a, b) in pairs if a != b), min(len(typed), len(word)))
    rest = typed[at:]
    expected = word[at:]
    if not (rest[:1] + expected[:1]).isalpha():  # another digit or sign is another meaning
        return False
    return (
        rest[1:] == expected
        or rest == expected[1:]
        or rest[1:2] + rest[:1] + rest[2:] == expected
        or (at > 0 and rest[1:] == expected[1:])
    )


def several(count: int, singular: str, many: str = "") -> str:
    """Format a count with its noun: ``1 kill``, ``3 kills``."""
    return f"{count:,} {singular if count == 1 else many or singular + 's'}"


def listed(names: Sequence[str]) -> str:
    """Join the first five names, and count the rest."""
    first = ", ".join(names[:5])
    return f"{first} and {len(names) - 5} more" if len(names) > 5 else first


def clipped(text: str, most: int = 60) -> str:
    """Put untrusted text on one line, and cut it to ``most`` characters with an ellipsis."""
    return one_line(text[:most]) + ("..." if len(text) > most else "")


_COMMAND = re.compile(r"(?:[\w ]++:)? ++(?:kubectl |helm |chaosd (?!.*[\w)]\.(?: |$)))")
"""A sentence can begin with "chaosd" too, but it has a full stop."""
_LAST_COMMAND = re.compile(r"(?<=:) (?=(?:kubectl|helm) |chaosd [a-z]+ \S+$)")
_LABEL = re.compile(r" *+(?:\w++ ){0,2}\S++")
"""A line of up to three words, such as "Get the patch:"."""
_GAP = "  "
_MIN_LAST_COLUMN = 30
_UNPRINTABLE = re.compile(r"[^\S ]+|[\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]+")
"""Line breaks, control characters, overrides of the writing direction, and what UTF-8 lacks."""
_RAW_IN_JSON = re.compile(r"[\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
"""Those of them that JSON allows in a string."""


def escape_controls(json_text: str) -> str:
    """Return the same JSON with every control character escaped, so a terminal can't act on it."""
    return _RAW_IN_JSON.sub(lambda match: f"\\u{ord(match[0]):04x}", json_text)


def local(at: datetime, zone: str) -> str:
    """Format a time in ``zone``, with the zone's name."""
    return f"{at.astimezone(ZoneInfo(zone)):%a %Y-%m-%d %H:%M:%S} {zone}"


def one_line(text: str) -> str:
    """Replace line breaks and control characters by spaces, so a terminal can't act on them."""
    return _UNPRINTABLE.sub(" ", text)


def wrap(line: str, width: int) -> list[str]:
    """Wrap a line to ``width``, with a hanging indent.

    A command is never broken, whether it follows a label or ends the line, so it can be copied.
    """
    if _COMMAND.match(line) or len(line) <= width:
        return [line]
    indent = line[: len(line) - len(line.lstrip())]
    text, *command = _LAST_COMMAND.split(line.strip(), maxsplit=1)
    lines = _fold(text, width, indent, "  ")
    if command and _LABEL.fullmatch(lines[-1]) and len(f"{lines[-1]} {command[0]}") <= width:
        lines[-1] += f" {command.pop()}"  # its label would be alone on a line
    return [*lines, *(f"{indent}  {part}" for part in command)]


def _fold(text: str, width: int, indent: str = "", hanging: str = "") -> list[str]:
    """Wrap only at spaces, so names aren't split. Later lines get the ``hanging`` indent."""
    return textwrap.wrap(
        text,
        width,
        initial_indent=indent,
        subsequent_indent=indent + hanging,
        break_long_words=False,
        break_on_hyphens=False,
    )


def table_lines(
    headers: Sequence[str], rows: Iterable[Sequence[str]], width: int = 120
) -> list[str]:
    """Format a table as lines. Empty columns are left out, and no rows give no lines.

    Only the last column is wrapped, so names are never split.
    """
    columns = [
        (header, *column)
        for header, column in zip(headers, zip(*rows, strict=True), strict=False)
        if any(column)
    ]
    if not columns:
        return []
    *others, last = [list(map(one_line, column)) for column in columns]
    widths = [max(map(len, column)) for column in others]
    offset = sum(widths) + len(_GAP) * len(widths)
    lines = []
    for *cells, text in zip(*others, last, strict=True):
        row = "".join(
            cell.ljust(cell_width) + _GAP for cell, cell_width in zip(cells, widths, strict=True)
        )
        first, *more = _fold(text, max(width - offset, _MIN_LAST_COLUMN)) or [""]
        lines += [(row + first).rstrip(), *(" " * offset + part for part in more)]
    return lines


def as_sentence(text: str) -> str:
    """Give a phrase a capital and a full stop. A name at its start keeps its spelling."""
    word = text.partition(" ")[0]
    is_word = word.removesuffix(",").isalpha() and word not in ("chaosd", "etcd", "gRPC")
    first = text[:1].upper() if is_word else text[:1]
    return f"{first}{text[1:].removesuffix('.')}{'' if text.endswith('?') else '.'}"
