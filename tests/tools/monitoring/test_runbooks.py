"""The commands and links in the runbooks are valid."""

import re
import shlex
from collections.abc import Iterator
from typing import Any

import pytest
from typer.main import get_command

from chaosd.cli.main import app
from tests.tools.monitoring.expressions import DASHBOARDS, dashboard, panels
from tests.tools.monitoring.rules import alerts
from tools.monitoring.files import ROOT

RUNBOOKS = sorted((ROOT / "docs" / "runbooks").glob("*.md"))
PAGES = (ROOT / "docs" / "monitoring.md",)


def texts() -> Iterator[tuple[str, str]]:
    """Everything with commands in it, by where it stands."""
    for path in (*RUNBOOKS, *PAGES):
        yield path.name, path.read_text()
    for path in DASHBOARDS:
        yield path.name, dashboard(path)["description"]
    for panel in panels():
        yield panel["title"], panel["description"]
    for name, rule in alerts().items():
        yield name, rule["annotations"]["description"]


def commands(text: str) -> set[str]:
    """The commands of chaosd in a text, in code or as lines of their own."""
    spans = re.findall(r"`([^`]+)`", re.sub(r"```.*?```", "", text, flags=re.DOTALL))
    blocks = re.findall(r"```sh\n(.*?)```", text, re.DOTALL)
    lines = [*spans, *(line for block in blocks for line in block.splitlines())]
    flat = (re.sub(r"^(kubectl .*? --|command) ", "", " ".join(line.split())) for line in lines)
    return {line for line in flat if re.match(r"chaosd [a-z]", line)}


@pytest.mark.parametrize("text", [text for _, text in texts()], ids=[place for place, _ in texts()])
def test_runbook_commands_are_valid(text: str) -> None:
    """Each parses as it stands there, in capitals for what to put in."""
    group: Any = get_command(app)
    for line in commands(text):
        words = shlex.split(line.partition(" | ")[0])[1:]
        top = group.make_context("chaosd", list(words))
        name, command, rest = group.resolve_command(top, words)
        if hasattr(command, "commands"):
            name, command, rest = command.resolve_command(top, rest)
        command.make_context(name, list(rest), parent=top)


@pytest.mark.parametrize("path", RUNBOOKS, ids=lambda path: path.stem)
def test_each_runbook_can_be_followed_at_night(path: Any) -> None:
    """It begins with its name, says how bad it is, has numbered steps with commands, and an end."""
    text = path.read_text()
    assert text.startswith(f"# {path.stem}\n")
    assert "**Impact:**" in text
    assert "**Resolved when**" in text
    assert re.search(r"^1\. ", text, re.MULTILINE)
    assert commands(text) or "kubectl" in text


def test_every_runbook_that_a_panel_names_exists() -> None:
    """So do descriptions."""
    named = {name for _, text in texts() for name in re.findall(r"docs/(runbooks/\w+\.md)", text)}
    assert named
    assert [name for name in named if not (ROOT / "docs" / name).is_file()] == []
