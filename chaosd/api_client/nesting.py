"""Make JSON readable that is nested more deeply than Python decodes.

The API server takes 10,000 levels, in a custom spec or in managedFields. A decoder descends even
into the fields that it skips, so one such object would fail every list that it is in.
"""

import re

_MAX_DEPTH = 100
"""Far deeper than any field that chaosd reads."""
_UP_TO_BRACKET = re.compile(rb'(?:[^"\[\]{}]++|"(?:[^"\\]++|\\.)*+")*+(?:([\[{])|[\]}])')


def without_deep_values(body: bytes) -> bytes:
    """Replace each list or map that is nested too deeply by null, in linear time."""
    kept = bytearray()
    depth = position = kept_from = 0
    while bracket := _UP_TO_BRACKET.match(body, position):
        position = bracket.end()
        if bracket[1]:
            if depth == _MAX_DEPTH:
                kept += body[kept_from : position - 1] + b"null"
                kept_from = len(body)
            depth += 1
        else:
            depth -= 1
            if depth == _MAX_DEPTH:
                kept_from = position
    return bytes(kept + body[kept_from:])
