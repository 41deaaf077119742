"""Finds the lines of the fields that cause findings. Only SARIF needs them, so files are reread."""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from chaosd.risks.advice import FieldPlace
from chaosd.risks.baseline import Place, parse_place
from chaosd.risks.files.documents import Unreadable
from chaosd.risks.files.files import Contents, dig, read_file, read_manifests


def find_lines(fields: Iterable[FieldPlace]) -> dict[FieldPlace, Place]:
    """The line of each field, or of the nearest key above it. Those from a pipe are left out."""
    wanted: dict[str, dict[int, set[FieldPlace]]] = {}
    for field in fields:
        if place := parse_place(field.place):
            wanted.setdefault(place.file, {}).setdefault(place.line, set()).add(field)
    places = {}
    for file in filter(os.path.isfile, wanted):
        with suppress(Unreadable):
            text = read_file(Path(file))
            for value, _, document in read_manifests(file, text, Contents(), notes_lines=True):
                for field in wanted[file].pop(document.line, ()):
                    line = document.line_of(list(_existing_steps(value, field.path)))
                    places[field] = Place(file, line)
    return places


def _existing_steps(value: Any, path: Iterable[str]) -> Iterator[str]:
    """As much of a path as the manifest has, with indexes for the names of list items."""
    for step in path:
        if isinstance(value, dict) and step in value:
            yield step
            value = value[step]
        elif isinstance(value, list) and step in (names := [dig(it, "name") for it in value]):
            yield str(names.index(step))
            value = value[names.index(step)]
        else:
            if isinstance(value, dict) and "name" in value:
                yield "name"
            return
