"""docs/reasons.md, and the tables of reasons in two other pages, from the rows of ``Code``."""

from __future__ import annotations

import re
import textwrap
from pathlib import Path

from chaosd.reasons import Code, Table, facts_of_reason

_ROWS = re.compile(r"^(\| Reason \| Meaning \|\n\| --- \| --- \|\n)(?:\|.*\n)*", re.MULTILINE)


def markdown() -> str:
    """The whole page."""
    permanent = ", ".join(f"`{code}`" for code in Code if facts_of_reason(code).permanent)
    tables = {table.name.lower(): _lines(table) for table in Table}
    template = Path(__file__).with_suffix(".md").read_text("utf-8")
    return template.format(permanent=textwrap.fill(permanent, 119), **tables)


def with_table(page: Path, table: Table) -> str:
    """Return a page with its table of reasons replaced. The rest of it is written directly."""
    text, count = _ROWS.subn(lambda match: f"{match[1]}{_lines(table)}\n", page.read_text("utf-8"))
    if count != 1:
        raise ValueError(f"{page} must have one table with the columns Reason and Meaning")
    return text


def _lines(table: Table) -> str:
    """Codes with the same meaning share a line."""
    by_meaning: dict[str, list[str]] = {}
    for code in Code:
        if meaning := facts_of_reason(code).meanings.get(table):
            by_meaning.setdefault(meaning, []).append(f"`{code}`")
    return "\n".join(f"| {', '.join(codes)} | {meaning} |" for meaning, codes in by_meaning.items())
