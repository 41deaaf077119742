"""Spellings of an earlier release that still work. docs/compatibility.md lists them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from chaosd.config.types import KeyPath
from chaosd.loading.document import Document, read, render_path

_ALWAYS = "always"
_TEXT_KEYS = frozenset(
    {("cluster",), ("seed",), ("optIn", "label"), ("optIn", "value"), ("helper", "namespace")}
)
"""Keys whose variables release 8e440519 took as they were, without reading them as YAML."""


def read_variable(path: KeyPath, text: str) -> Document:
    """Read the variable for the key at ``path``. ``CHAOSD_SEED=42`` needs no quotes."""
    document = read(text)
    is_other_type = not isinstance(document.value, str | None)
    if path in _TEXT_KEYS and text.isprintable() and (document.problems or is_other_type):
        return Document(text)
    return document


def respell(keys: dict[str, Any]) -> list[str]:
    """Replace old spellings in ``keys`` by today's. Returns a hint for each."""
    hints = []
    for path, windows in find_windows(keys):
        rules = windows.get("allow")
        if isinstance(rules, list) and _ALWAYS in rules:
            windows["allow"] = _ALWAYS
            key = render_path((*path, "allow"))
            hints.append(f"{key}: [always] is an old spelling; write allow: always")
    return hints


def accept_in_schema(schema: dict[str, Any]) -> None:
    """Let the JSON schema accept the old spellings too, because Helm checks values against it."""
    for choice in schema["$defs"]["WindowKeys"]["properties"]["allow"]["anyOf"]:
        if "items" in choice:
            choice["items"] = {"anyOf": [choice["items"], {"const": _ALWAYS, "deprecated": True}]}


def find_windows(keys: dict[str, Any]) -> Iterator[tuple[KeyPath, dict[str, Any]]]:
    """Yield the global windows and those of each policy. Their types aren't validated yet."""
    owners: list[tuple[KeyPath, object]] = [((), keys)]
    if isinstance(policies := keys.get("policies"), list):
        owners += [(("policies", number), policy) for number, policy in enumerate(policies)]
    for path, owner in owners:
        if isinstance(owner, dict) and isinstance(windows := owner.get("windows"), dict):
            yield (*path, "windows"), windows
