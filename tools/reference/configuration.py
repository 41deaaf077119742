"""Builds docs/configuration.md from the template beside this file and the model's keys."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

from chaosd.loading import schema
from chaosd.loading.document import read
from chaosd.loading.schema import Json, keys

TITLES = {
    "windows": "`windows`, `policies[].windows`",
    "windows.allow[]": "`windows.allow[]`, `windows.deny[]`",
    "limits": "`limits`, `policies[].limits`",
    "etcd[].backup.headers[]": "`headers[]`",
    "etcd[].tls": "`tls`",
}
"""The titles of the groups that several keys share."""
_GROUPS_WITH_ROWS = ("allow", "deny")
"""These share their section but differ in meaning. Other groups are only linked."""


def markdown() -> str:
    """The reference page, docs/configuration.md."""
    page = Path(__file__).with_suffix(".md").read_text(encoding="utf-8")
    sections = [_section("The file", "", schema.about())]
    sections += [_section(_title(path), path, group) for path, group in groups()]
    return page.replace("{keys}", "\n\n".join(sections))


def groups() -> Iterator[tuple[str, Json]]:
    """The path of every group of keys, like ``policies[].select``, each group once."""
    seen: list[Json] = []

    def walk(prefix: str, group: Json) -> Iterator[tuple[str, Json]]:
        for name, key_schema in keys(group).items():
            if keys(key_schema) and keys(key_schema) not in seen:
                seen.append(keys(key_schema))
                path = f"{prefix}{name}" + ("[]" if "items" in key_schema else "")
                yield path, key_schema.get("items", key_schema)
                yield from walk(f"{path}.", key_schema)

    return walk("", schema.about())


def _title(path: str) -> str:
    return TITLES.get(path, f"`{path}`")


def _section(title: str, path: str, node: Json) -> str:
    # The global limits have defaults, those of policies have none.
    defaults = keys(schema.about()).get(path, {}).get("default") or {}
    required = node.get("required", ())
    rows, links = [], []
    for name, key_schema in keys(node).items():
        if keys(key_schema) and name not in _GROUPS_WITH_ROWS:
            links.append(_link(name, key_schema) + (" (**required**)" if name in required else ""))
            continue
        default = _default(defaults.get(name, key_schema.get("default")))
        default = default.replace("|", r"\|")  # even in code, it would end the cell
        note = "**Required.** " if name in required else ""
        meaning = " ".join(key_schema["description"].split())
        rows.append([f"`{name}`", _type(key_schema), default, note + meaning])
    table = _table(rows)
    parts = [f"## {title}", node.get("group") or node["description"], table]
    if links:
        parts.append(f"More keys: {', '.join(links)}.")
    return "\n\n".join(parts)


def _table(rows: list[list[str]]) -> str:
    """The table of keys, without the columns that are empty."""
    lines = [["Key", "Type", "Default", "Meaning"], ["---"] * 4, *rows]
    used = [column for column in range(4) if any(row[column] for row in rows)]
    return "\n".join(f"| {' | '.join(line[column] for column in used)} |" for line in lines)


def _link(name: str, group: Json) -> str:
    """A link to the section of a key that has keys of its own."""
    path = next(path for path, other in groups() if keys(other) == keys(group))
    anchor = re.sub("[^a-z0-9 -]", "", _title(path).lower()).replace(" ", "-")
    return f"[`{name}`](#{anchor})"


def _type(node: Json) -> str:
    if node["type"] == "array":
        if node.get("words"):
            return f"list, or `{node['words'][0]}`"
        if keys(node):
            return "list"
        item = node["items"]
        return f"list of {_type(item)}" + ("" if "enum" in item else "s")
    if node["type"] == "boolean":
        return "boolean"
    if "enum" in node:
        return ", ".join(f"`{choice}`" for choice in node["enum"])
    return str(node["title"])


def _default(value: object) -> str:
    if value in (None, "", []):
        return ""
    if isinstance(value, str) and read(value).value == value:  # it needs no quotes
        return f"`{value}`"
    text = json.dumps(value)
    return f"`{text.replace(chr(34), '') if isinstance(value, list) else text}`"
