"""Compare and shorten suggested fixes, which are stored as lines of YAML or as a sentence."""

from __future__ import annotations

import re
from collections.abc import Iterable

ANY_CONTAINER = "CONTAINER"
"""Stands for names that differ. No container can have it, so such a patch can't add one."""
_CONTAINER = re.compile(r"^( *- name: ).*$", re.MULTILINE)
MANIFEST_PATH = ("spec:", "template:", "containers:")


def is_patch(remedy: str | None) -> bool:
    """Whether a fix is lines for a manifest. A sentence has only one."""
    return "\n" in (remedy or "")


def for_any_container(remedy: str | None) -> str:
    """A fix without the name of its first container."""
    return _CONTAINER.sub(rf"\1{ANY_CONTAINER}", remedy or "", 1)


def common_remedy(remedies: Iterable[str | None]) -> str | None:
    """The fix that all have, if they differ in nothing but the name of one container."""
    distinct = set(remedies)
    if len(distinct) > 1:
        distinct = set(map(for_any_container, distinct))
    return (distinct.pop() or None) if len(distinct) == 1 else None


def patch_settings(patch: str) -> list[str]:
    """The lines of a patch without the path to them. A nested block is joined into one.

    There are none if it changes several containers, since their names would be missing.
    """
    if len(_CONTAINER.findall(patch)) > 1:
        return []
    lines = (line.strip() for line in _CONTAINER.sub("", patch).split("\n"))
    settings = [line for line in lines if line and line not in MANIFEST_PATH]
    for index, line in enumerate(settings):
        if line.endswith(":"):
            return [*settings[:index], f"{line} {{{', '.join(settings[index + 1 :])}}}"]
    return settings
