"""The hand-written pages are complete, and their links work."""

import re
from pathlib import Path

from chaosd.reasons import Code, facts_of_reason
from tools.site.build import reachable

DOCS = Path(__file__).parents[3] / "docs"


def test_every_reason_is_explained() -> None:
    """In a generated table of docs/reasons.md."""
    page = (DOCS / "reasons.md").read_text()
    cells = re.findall(r"^\| (`.*?) \|", page, re.MULTILINE)
    explained = {word for cell in cells for word in re.findall(r"`(\w+)`", cell)}
    missing = [
        str(code) for code in Code if code not in explained or not facts_of_reason(code).meanings
    ]
    assert not missing, f"give {missing} a text in `meanings`, and run `make docs`"


def test_every_link_names_a_file_and_every_page_is_linked() -> None:
    """It covers what `make site` follows: also pictures, CONTRIBUTING.md and the navigation."""
    _, problems = reachable()
    assert problems == []
