"""docs/reasons.md, from the rows of ``Code`` and the template beside this file."""

import textwrap
from pathlib import Path

from chaosd.reasons import Code, Lasts, Table, facts_of_reason


def markdown() -> str:
    """The whole page."""
    # The planner reads no earlier kills.
    rows = (row for row in map(facts_of_reason, Code) if not row.awaits_fix)
    permanent = ", ".join(f"`{row.code}`" for row in rows if row.lasts is Lasts.UNTIL_FIXED)
    tables = {table.name.lower(): _lines(table) for table in Table}
    template = Path(__file__).with_suffix(".md").read_text("utf-8")
    return template.format(permanent=textwrap.fill(permanent, 119), **tables)


def _lines(table: Table) -> str:
    """Codes with the same meaning share a line."""
    by_meaning: dict[str, list[str]] = {}
    for code in Code:
        if meaning := facts_of_reason(code).meanings.get(table):
            by_meaning.setdefault(meaning, []).append(f"`{code}`")
    return "\n".join(f"| {', '.join(codes)} | {meaning} |" for meaning, codes in by_meaning.items())
