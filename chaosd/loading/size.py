"""The limits of a YAML text, checked on its events, before any value is built.

PyYAML's own parser needs ten seconds for a large file, and a few aliases can stand for billions of
values. The check stops at the first event that is past a limit.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import yaml

MAX_FILE_BYTES = 1024 * 1024
"""The most that a ConfigMap can hold. It also limits the text that aliases expand to."""
_MAX_VALUES = 20_000
_MAX_DEPTH = 100

LARGER_THAN_CONFIG_MAP = f"larger than {MAX_FILE_BYTES // 1024} KiB (the limit of a ConfigMap)"
TOO_DEEP = f"nested more than {_MAX_DEPTH} levels deep: check the brackets and the indentation"


class TooLarge(Exception):
    """A text is past a limit, from this line on."""

    def __init__(self, message: str, line: int | None = None) -> None:
        super().__init__(message)
        self.line = line


@dataclass(slots=True)
class _Open:
    """A map or list that has begun, and the totals before it."""

    anchor: str | None
    is_map: bool
    values: int
    characters: int
    children: int = 0


def check_size(events: Iterable[Any]) -> None:
    """Count values, text and depth, with aliases expanded. Raises TooLarge."""
    values = characters = 0
    anchors: dict[str | None, tuple[int, int]] = {}
    parents = [_Open(None, False, 0, 0)]
    for event in events:
        if isinstance(event, yaml.CollectionEndEvent):
            ended = parents.pop()
            anchors[ended.anchor] = values - ended.values, characters - ended.characters
        if not isinstance(event, yaml.NodeEvent):
            continue
        line = event.start_mark.line + 1  # type: ignore[union-attr]
        parent = parents[-1]
        is_key = parent.is_map and parent.children % 2 == 0
        parent.children += 1
        if isinstance(event, yaml.ScalarEvent):
            anchors[event.anchor] = 1, len(event.value)
            values += not is_key
            characters += len(event.value)
        elif isinstance(event, yaml.CollectionStartEvent):
            is_map = isinstance(event, yaml.MappingStartEvent)
            parents.append(_Open(event.anchor, is_map, values, characters))
            values += 1
        elif any(event.anchor == outer.anchor for outer in parents):
            raise TooLarge(f"an anchor contains itself: remove *{event.anchor!s:.60}", line)
        else:
            more_values, more_characters = anchors.get(event.anchor, (1, 0))
            values += more_values
            characters += more_characters
        _check_totals(values, characters, len(parents) - 1, line)


def _check_totals(values: int, characters: int, depth: int, line: int) -> None:
    if values > _MAX_VALUES:
        raise TooLarge(f"more than {_MAX_VALUES:,} values with aliases expanded: write fewer", line)
    if characters > MAX_FILE_BYTES:
        raise TooLarge(f"{LARGER_THAN_CONFIG_MAP} with aliases expanded: write less", line)
    if depth > _MAX_DEPTH:
        raise TooLarge(TOO_DEEP, line)
