"""docs/weaknesses.md, from the table of weaknesses."""

from collections.abc import Iterable
from pathlib import Path

from chaosd.evidence.weakness_table import WEAKNESSES, Explains, FixPlace, Retest, WeaknessFacts


def markdown() -> str:
    """The whole page."""
    rows = WEAKNESSES.values()
    return (Path(__file__).with_suffix(".md").read_text("utf-8")).format(
        rows="\n".join(map(_line, rows)),
        by_pass=_codes(row for row in rows if row.retest is Retest.PASSES),
        by_own_rule=_codes(row for row in rows if row.retest is Retest.FOLLOWS_OWN_RULE),
        in_release=_codes(row for row in rows if row.fix_place is FixPlace.RELEASE),
        in_rollouts=_codes(row for row in rows if row.is_in_rollouts),
        causes=_codes(row for row in rows if row.explains is not Explains.NOTHING),
    )


def _line(row: WeaknessFacts) -> str:
    return f"| `{row.code}` | **[{row.problem}.]({row.page})** {row.meaning} |"


def _codes(rows: Iterable[WeaknessFacts]) -> str:
    return ", ".join(f"`{row.code}`" for row in rows)
