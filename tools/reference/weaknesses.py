"""docs/weaknesses.md, from the table of weaknesses."""

from __future__ import annotations

from pathlib import Path

from chaosd.evidence.codes import WEAKNESSES, Explains, FixPlace, Retest, WeaknessFacts

_RETESTS = {
    Retest.RULES_IT_OUT: "a kill that rules it out",
    Retest.PASSES: "a pass of the same kind",
    Retest.FOLLOWS_OWN_RULE: "[its own rule]({page})",
}


def markdown() -> str:
    """The whole page."""
    rows = WEAKNESSES.values()
    return (Path(__file__).with_suffix(".md").read_text("utf-8")).format(
        rows="\n".join(map(_line, rows)),
        in_release=", ".join(f"`{row.code}`" for row in rows if row.fix_place is FixPlace.RELEASE),
        causes=", ".join(f"`{row.code}`" for row in rows if row.explains is not Explains.NOTHING),
    )


def _line(row: WeaknessFacts) -> str:
    problem = f"**{row.problem}.** {row.meaning}"
    retest = _RETESTS[row.retest].format(page=row.page)
    return f"| `{row.code}` | {problem} | [{row.fix}]({row.page}) | {retest} |"
