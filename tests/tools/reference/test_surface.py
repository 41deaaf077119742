"""Nothing disappears from the public surface, and the check would notice if it did."""

from __future__ import annotations

import inspect
import re
from pathlib import Path
from typing import Any

import pytest
from msgspec import Struct, defstruct

from chaosd.victims.target import Target
from tools.reference.files import DOCS
from tools.reference.surface import OBJECT, extended, offered, recorded
from tools.reference.surface.answers import shape_facts
from tools.reference.surface.inputs import schema_facts
from tools.reference.surface.python import PUBLIC, object_facts

pytestmark = pytest.mark.static


def test_everything_that_was_promised_is_still_there() -> None:
    promised = {line for line in recorded() if not line.startswith(OBJECT)}
    lost = "\n".join(sorted(promised - offered()))
    assert not lost, f"Programs rely on these. Keep them, or add an alias:\n{lost}"


def test_regenerating_keeps_what_the_code_has_lost(tmp_path: Path) -> None:
    file = tmp_path / "surface.txt"
    file.write_text("# a comment\nreason gone\n")
    file.write_text(extended(["reason new"], file))
    assert recorded(file) == {"reason gone", "reason new"}


class _Before(Struct):
    count: int = 0
    names: tuple[str, ...] = ()


@pytest.mark.parametrize(
    ("fields", "options", "lost"),
    [
        ({"count": int, "names": list[str], "more": str}, {}, []),
        ({"names": list[str]}, {}, [".count: integer"]),
        ({"count": float, "names": list[str]}, {}, [".count: integer"]),
        ({"count": int | None, "names": list[str]}, {}, [".count: integer"]),
        ({"count": int, "names": list[int]}, {}, [".names[]: string"]),
        ({"count": int, "names": list[str]}, {"rename": {"count": "n"}}, [".count: integer"]),
        (
            {"count": int, "names": list[str]},
            {"omit_defaults": True},
            [".count: integer", ".names: array"],
        ),
    ],
)
def test_json_may_only_get_more_fields(
    fields: dict[str, Any], options: dict[str, Any], lost: list[str]
) -> None:
    after = defstruct("After", [(name, kind, None) for name, kind in fields.items()], **options)
    difference = {*shape_facts("x", _Before)} - {*shape_facts("x", after)}
    assert sorted(difference) == [f"json x {line}" for line in lost]


_KEY = {"enum": ["a", "b"], "default": "a"}


@pytest.mark.parametrize(
    ("after", "lost"),
    [
        ({"properties": {"key": {"anyOf": [_KEY, {"type": "integer"}]}, "more": {}}}, []),
        ({"properties": {"key": {**_KEY, "enum": ["a"]}}}, ['accepts "b"']),
        ({"properties": {"key": {**_KEY, "default": "b"}}}, ['default "a"']),
        ({"properties": {"key": _KEY}, "required": ["key"]}, ["optional"]),
    ],
)
def test_a_key_may_only_accept_more(after: dict[str, Any], lost: list[str]) -> None:
    old, new = (
        {*schema_facts("config", schema, {}, defaults=True)}
        for schema in ({"properties": {"key": _KEY}}, after)
    )
    assert sorted(old - new) == [f"config .key: {line}" for line in lost]


def test_a_type_that_plug_ins_construct_may_only_gain_trailing_optional_fields() -> None:
    def facts(*fields: Any) -> set[str]:
        return {*object_facts("T", defstruct("T", fields))}

    before = facts(("a", int), ("b", int, 0))
    assert before <= facts(("a", int), ("b", int, 0), ("c", int, 0))
    assert before - facts(("a", int), ("c", int, 0), ("b", int, 0)) == {"T.b: position 2"}
    assert before - facts(("a", int), ("b", int)) == {"T: requires (a)"}


def test_the_types_that_a_target_takes_and_returns_are_public() -> None:
    methods = [value for value in vars(Target).values() if inspect.isfunction(value)]
    signatures = " ".join(str(inspect.get_annotations(method)) for method in methods)
    types = {*re.findall(r"\b[A-Z]\w+", signatures)} - {"Any", "Iterable", "None", "Sequence"}
    assert "Intent" in types
    assert types <= {name for names in PUBLIC.values() for name in names}


def test_the_page_names_the_public_python() -> None:
    page = (DOCS / "compatibility.md").read_text()
    rows = re.findall(r"^\| `(chaosd\.[\w.]+)` \| (.*) \|$", page, re.MULTILINE)
    named = {module: tuple(re.findall(r"`(\w+)`", cell)) for module, cell in rows}
    assert named == PUBLIC
