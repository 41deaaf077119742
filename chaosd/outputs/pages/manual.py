"""The manual that comes with chaosd: find its pages, link to them, and render them as HTML.

Messages cite it as ``docs/fixes.md#fix-the-caller``. It has no public address, so the status page
serves it.
"""

import re
from collections.abc import Mapping
from functools import cache
from itertools import pairwise
from pathlib import Path

lazy from markdown_it import MarkdownIt

_CITATION = re.compile(
    r"<(?P<tag>a|code|option|pre|summary|title)\b.*?</(?P=tag)>|<[^>]*>"  # these can have no link
    r"|(?<![\w/])docs/(?P<page>[-\w/]+\.md)(#[-\w]+)?",
    re.DOTALL,
)
_PICTURE = re.compile(r"<picture>.*?</picture>|<img [^>]*>", re.DOTALL)


def find_manual() -> Path:
    """Return the manual's folder: inside an installed package, or beside that of a checkout."""
    package = Path(__file__).parents[2]
    installed = package / "docs"
    return installed if installed.is_dir() else package.parent / "docs"


@cache
def _list_pages() -> Mapping[str, Path]:
    folder = find_manual()
    return {page.relative_to(folder).as_posix(): page for page in folder.rglob("*.md")}


def link_citations(html: str, root: str) -> str:
    """Link each page of the manual that ``html`` cites. ``root`` is the address of ``/``."""

    def link(match: re.Match[str]) -> str:
        is_page = match["page"] and match["page"] in _list_pages()
        return f'<a href="{root}{match[0]}">{match[0]}</a>' if is_page else match[0]

    return _CITATION.sub(link, html) if "docs/" in html else html


def render_manual(name: str) -> str | None:
    """Render a page such as ``fixes.md`` without its pictures; None if there is no such page."""
    page = _list_pages().get(name)
    if page is None:
        return None
    markdown = MarkdownIt().enable("table")
    tokens = markdown.parse(page.read_text(encoding="utf-8"))
    for token, content in pairwise(tokens):
        if token.type == "heading_open":  # GitHub's anchors, which the manual's links use
            words = "".join(child.content for child in content.children or ())
            token.attrSet("id", re.sub(r"[^-\w ]", "", words.lower()).replace(" ", "-"))
        token.attrs.pop("style", None)  # a column's alignment, which the page's policy forbids
    return _PICTURE.sub("", markdown.renderer.render(tokens, markdown.options, {}))
