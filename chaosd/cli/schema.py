"""``chaosd schema``."""

from __future__ import annotations

import json
from importlib import resources

import typer

from chaosd.cli import aliases
from chaosd.cli.manual import find_manual
from chaosd.cli.output import Failed, say
from chaosd.loading.schema import json_schema

_WRITTEN_FILES = {
    "json": "chaosd.schema.json",
    "configuration": "configuration.md",
    "metrics": "metrics.md",
}


def schema(page: aliases.Page = "json", write: aliases.Write = None) -> None:
    """Print the JSON schema of the configuration, for editors."""
    aliases.hint_at_page(page)
    if write is None:
        typer.echo(_read_page(page), nl=False)
        return
    for name, file in _WRITTEN_FILES.items():
        text = _read_page(name)
        try:
            (write / file).write_text(text, encoding="utf-8")
        except OSError as error:
            raise Failed(f"can't write {write / file}: {error.strerror}") from None
        say(f"wrote {write / file}")


def _read_page(page: str) -> str:
    if page == "json":
        return json.dumps(json_schema(), indent=2, ensure_ascii=False) + "\n"
    if page == "values":
        return (resources.files("chaosd.cli") / "pages" / "values.schema.json").read_text("utf-8")
    return (find_manual() / _WRITTEN_FILES[page]).read_text("utf-8")
