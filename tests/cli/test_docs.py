"""The documentation of the commands matches the commands."""

import re
import shlex
from contextlib import chdir
from pathlib import Path
from typing import Any

import pytest
from typer.main import get_command

from chaosd.cli.main import app
from tests.cli.support import EXAMPLES, ROOT
from tests.support.releases import LATEST, check_out
from tools.site.build import MOVED_PAGES

PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
CLI = (ROOT / "docs" / "cli.md").read_text()
GIVEN = re.compile(r"^\s*(?:#\s+|\$ )?(chaosd (?:[a-z]).*?)(?:\s{2,}#.*)?$")
LINK = re.compile(r"\]\((?!https?:)([^)]+)\)")


COMMANDS: dict[str, Any] = dict(get_command(app).commands)  # type: ignore[attr-defined]
COMMANDS |= {f"ledger {name}": inner for name, inner in COMMANDS.pop("ledger").commands.items()}
EVERYWHERE = {"--file", "--kubeconfig", "--context", "--namespace", "--output", "--help"}
EVERYWHERE.add("--all-namespaces")


@pytest.mark.parametrize("name", COMMANDS)
def test_the_page_names_every_command_and_option(name: str) -> None:
    """Those that many commands share are named once, at the top."""
    section = next(
        (part for part in CLI.split("\n### ") if f"`chaosd {name}" in part.splitlines()[0]), ""
    )
    assert section, f"chaosd {name} is not in docs/cli.md"
    options = {
        text
        for option in COMMANDS[name].params
        for text in option.opts
        if text.startswith("--") and text not in EVERYWHERE and not option.hidden
    }
    if name != "sandbox":
        assert [text for text in sorted(options) if text not in section] == []
    assert [text for text in EVERYWHERE if text not in CLI] == []


WITHOUT_ONE = ("probes", "schema", "risks", "check-backup", "witness", "try")


@pytest.mark.parametrize("name", [name for name in COMMANDS if name not in WITHOUT_ONE])
def test_every_command_takes_a_configuration(name: str) -> None:
    """By the same option, so that nobody has to remember which."""
    options = [option.opts for option in COMMANDS[name].params]
    assert ["--file", "-f"] in options


def quoted(path: Path) -> list[str]:
    """The lines of a file that give a command."""
    text = path.read_text()
    if path.suffix == ".md":
        fenced = re.findall(r"^\s*```(\w*)\n(.*?)^\s*```", text, re.DOTALL | re.MULTILINE)
        text = "\n".join(body for language, body in fenced if language in ("", "sh", "console"))
    return [match[1] for line in text.splitlines() if (match := GIVEN.match(line))]


@pytest.mark.parametrize("path", [*PAGES, *EXAMPLES], ids=lambda path: path.name)
def test_quoted_commands_are_valid(path: Path) -> None:
    """Each parses as it stands there, beside the example that it names."""
    group: Any = get_command(app)
    with chdir(EXAMPLES[0].parent):
        for line in quoted(path):
            words = shlex.split(line.partition(" > ")[0], comments=True)[1:]
            top = group.make_context("chaosd", list(words))
            name, command, rest = group.resolve_command(top, words)
            if hasattr(command, "commands"):
                name, command, rest = command.resolve_command(top, rest)
            command.make_context(name, list(rest), parent=top)


def is_broken(link: str, page: Path) -> bool:
    name, _, anchor = link.partition("#")
    target = page.parent / name if name else page
    if not anchor or not target.exists():
        return not target.exists()
    text = target.read_text()
    headings = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    slugs = [re.sub(r"[^a-z0-9 -]", "", heading.lower()).replace(" ", "-") for heading in headings]
    return anchor not in slugs and f'<a id="{anchor}">' not in text


@pytest.mark.parametrize("path", PAGES, ids=lambda path: path.name)
def test_no_link_is_broken(path: Path) -> None:
    assert [link for link in LINK.findall(path.read_text()) if is_broken(link, path)] == []


def test_links_to_the_pages_of_the_last_release_still_work(tmp_path: Path) -> None:
    """The site redirects a page that has moved. Alerts name their runbooks, so those can't."""
    released = check_out(LATEST, tmp_path, "docs") / "docs"
    pages = [page.relative_to(released).as_posix() for page in released.rglob("*.md")]
    assert [page for page in MOVED_PAGES if page.startswith("runbooks/") or page not in pages] == []
    links = [MOVED_PAGES.get(page, page) for page in pages]
    assert [link for link in links if is_broken(link, ROOT / "docs" / "README.md")] == []
