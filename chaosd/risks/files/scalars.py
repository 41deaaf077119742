"""The scalars of YAML as kubectl reads them: YAML 1.1 without base 60, and dates stay text.

The source is resolve.go in go.yaml.in/yaml/v2.
"""

import re
from typing import Any

type Scalar = str | int | float | bool | None

WORDS: dict[str, Scalar] = {
    **dict.fromkeys("y Y yes Yes YES true True TRUE on On ON".split(), True),
    **dict.fromkeys("n N no No NO false False FALSE off Off OFF".split(), False),
    **dict.fromkeys(("", "~", "null", "Null", "NULL")),
}
NUMBER_STARTS = frozenset("+-.0123456789")
_MAX_NUMBER_LENGTH = 70
_OCTAL = re.compile(r"[-+]?0[0-7]+")
_INTEGER = re.compile(r"[-+]?(?:0|[1-9][0-9]*|0[xX][0-9a-fA-F]+|0[oO][0-7]+|0[bB][01]+)")
_FLOAT = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]{1,2})?")
_RESOLVED_TAGS = frozenset(f"tag:yaml.org,2002:{name}" for name in ("bool", "int", "float", "null"))


def read_scalar(event: Any) -> Scalar:
    """Return the value of a ScalarEvent."""
    text: str = event.value
    if not event.implicit[0] and event.tag not in _RESOLVED_TAGS:
        return text
    if text in WORDS:
        return WORDS[text]
    if text[0] in NUMBER_STARTS and len(text) <= _MAX_NUMBER_LENGTH:
        return _read_number(text)
    return text


def _read_number(text: str) -> Scalar:
    """Return the number that a text stands for, or else the text."""
    digits = text.replace("_", "")
    if _INTEGER.fullmatch(digits):
        return int(digits, 0)
    if _OCTAL.fullmatch(digits):
        return int(digits, 8)
    return float(digits) if _FLOAT.fullmatch(digits) else text
