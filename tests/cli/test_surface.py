"""Commands and routes really answer with the JSON that the public surface describes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

from tests.cli.backups import Desk
from tests.cli.held_nodes import holding
from tests.cli.shop import FILE, WEB, Shop, leading
from tests.daemon.served import served
from tools.reference.surface.answers import SHAPES, Field, fields

_PYTHON: Mapping[str, tuple[type, ...]] = {
    **dict.fromkeys(("string", "time", "date", "duration"), (str,)),
    "integer": (int,),
    "number": (int, float),
    "boolean": (bool,),
    "null": (type(None),),
    "array": (list,),
    "object": (dict,),
}
COMMANDS = {
    "status": ("status", 0),
    "explain": ("explain", 0),
    "history": ("history", 0),
    "report": ("report", 0),
    "risks": ("risks", 1),
    "risks --zone": ("risks --zone each", 1),
    "blockers": ("blockers", 1),
    "check": ("check", 0),
    "check --cluster": ("check --cluster", 0),
    "windows": ("windows", 0),
    "plan": ("plan --days 1", 0),
    "halt": ("halt", 0),
    "resume": ("resume", 0),
    "undo": ("undo", 0),
    "undo --all": ("undo --all", 0),
    "forgive": (f"forgive {WEB}", 0),
    "attempt": (f"attempt web --target {WEB}", 0),
    "attempt --verdict": (f"attempt web --target {WEB} --verdict --timeout 1", 4),
    "attempt --no-wait": ("attempt web --no-wait", 0),
    "try": (f"try {WEB}", 1),
    "message": ("message", 1),
    "ledger show": ("ledger show", 0),
    "ledger init": ("ledger init", 0),
    "ledger repair": ("ledger repair --yes", 0),
    "undo --stray": ("undo --stray", 0),
}
"""The command line that gives each answer, and its exit code."""
ROUTES = {
    **{name: name for name in SHAPES if name.startswith("/")},
    "/api/v1/explain": f"/api/v1/explain?target={WEB}",
    "/api/v1 error": "/api/v1/history?at=never",
}


def differences(value: object, described: Mapping[str, Field], path: str = "") -> Iterator[str]:
    """Where an answer has another type than described, or lacks a field."""
    field = described.get(path)
    if field is None or "any" in field.types:
        return
    if not any(type(value) in _PYTHON[name] for name in field.types):
        yield f"{path} is {value!r}, not {' or '.join(field.types)}"
    elif isinstance(value, list):
        for index, item in enumerate(value):
            step = "[]" if f"{path}[]" in described else f"[{index}]"
            yield from differences(item, described, path + step)
    elif isinstance(value, dict):
        for inner in described.values():
            parent, _, key = inner.path.rpartition(".")
            is_member = parent == path and key.isalnum()
            if is_member and not inner.optional and key not in value:
                yield f"{inner.path} is missing"
        for key, item in value.items():
            step = ".*" if f"{path}.*" in described else f".{key}"
            yield from differences(item, described, path + step)


def compare(name: str, answer: object) -> list[str]:
    return list(differences(answer, {field.path: field for field in fields(SHAPES[name])}))


def test_every_answer_is_compared() -> None:
    assert {*COMMANDS, *ROUTES, "check-backup"} == {*SHAPES}


def test_the_check_of_a_backup_answers_as_described(tmp_path: Path) -> None:
    assert compare("check-backup", Desk(tmp_path).fail()) == []


def test_a_missing_field_and_another_type_are_noticed() -> None:
    assert compare("message", {"answers": [1]}) == [
        ".to is missing",
        ".answers[] is 1, not string",
    ]


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_answers_as_described(shop: Shop, name: str) -> None:
    line, code = COMMANDS[name]
    words = [*line.split(), "--output", "json"]
    if not name.startswith(("risks", "try")):  # they read no configuration
        words += ["--file", str(shop.file)]
    if name == "message":
        addresses = shop.folder / "addresses"
        addresses.mkdir()
        (addresses / "platform").write_text("no address")
        shop.file.write_text(f"{FILE}messages: {{addresses: {addresses}}}\n")

    if name.startswith("attempt"):
        with leading(shop):
            answer = shop.say(*words)
    else:
        shop.write(shop.unrecovered()) if name == "forgive" else holding(shop)
        if name == "ledger repair":
            shop.write("{")
        shop.annotate("a release")
        answer = shop.say(*words)

    assert answer.code == code, answer
    assert compare(name, answer.json) == []


@pytest.mark.slow
def test_the_routes_answer_as_described(tmp_path: Path) -> None:
    with served(tmp_path) as daemon:
        daemon.ready()
        (kill, *_) = daemon.until(lambda: daemon.json("kills")["kills"], "a kill")
        routes = ROUTES | {"/api/v1/kill": f"/api/v1/kill?id={kill['intent']}"}
        answers = {name: daemon.get(route) for name, route in routes.items()}
    assert [name for name in answers if not answers[name].is_success] == ["/api/v1 error"]
    assert [line for name in answers for line in compare(name, answers[name].json())] == []
