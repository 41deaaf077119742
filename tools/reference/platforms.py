"""The table of docs/platforms.md. The rest of that page is written directly."""

from __future__ import annotations

import re

from chaosd.victims.platforms import PLATFORMS, Feature

_TABLE = re.compile(r"^\| Platform \|.*\n(\|.*\n)*", re.MULTILINE)


def with_table(page: str) -> str:
    """Replace the page's table of platforms with what chaosd knows."""
    rows = [["Platform", *(feature.text for feature in Feature)], ["---"] * (1 + len(Feature))]
    for platform in PLATFORMS:
        cells = ("; ".join(map(str, platform.entries(feature))) for feature in Feature)
        rows.append([platform.name, *cells])
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    page, count = _TABLE.subn(lambda _: table, page)
    if count != 1:
        raise ValueError("docs/platforms.md must have one table that begins with Platform")
    return page
