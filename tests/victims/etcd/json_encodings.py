"""The ways in which servers write the same text as JSON."""

import json
from collections.abc import Callable


def as_go_does(text: str) -> str:
    """https://pkg.go.dev/encoding/json#HTMLEscape"""
    reported = json.dumps(text, ensure_ascii=False)
    for item in "&<>":
        reported = reported.replace(item, f"\\u{ord(item):04x}")
    return reported


def by_numbers(text: str) -> str:
    """Each character by its number: as far from the text as JSON allows."""
    units = text.encode("utf-16-be").hex()
    return '"' + "".join(f"\\u{units[n : n + 4]}" for n in range(0, len(units), 4)) + '"'


WAYS: dict[str, Callable[[str], str]] = {
    "plain": lambda text: json.dumps(text, ensure_ascii=False),
    "ascii": json.dumps,
    "go": as_go_does,
    "slashes": lambda text: json.dumps(text).replace("/", "\\/"),
    "numbers": by_numbers,
}
