"""Fit a message to a service: split it at the service's limit, and keep its text literal.

Messages quote what tenants write, such as a pod's status. In a chat that must not notify everybody
or turn into a link, and suggested YAML must keep its indentation.
"""

import html
import re
from enum import Enum, auto

from msgspec import Struct

from chaosd.text import clipped, one_line

MAX_PARTS = 12
_CUT = "[Truncated. Run chaosd status and chaosd report.]"
_OVERHEAD = 24
"""Characters that each part needs for its number, its block and line breaks."""
_MIN_ROOM = 60
_BREAK = "\N{ZERO WIDTH SPACE}"
# Not the @ of image@sha256:... or of an e-mail address, which people may copy.
_MENTION = re.compile(r"(?<![A-Za-z0-9])@|@(?=everyone|here)|<(?=[!#]|users/|at |[a-z]{1,16}:)")
_INDENT = re.compile(r"^ +", re.MULTILINE)
_LINE_BREAK = re.compile(r"(?<=.)\n(?=.)")


class Markup(Enum):
    """How a service has to be given literal text."""

    RAW = auto()
    """Mail and webhooks show it as it is."""
    PLAIN = auto()
    """Apprise escapes it, but the service may act on mentions."""
    CARD = auto()
    """Like PLAIN, in the TextBlock of an Adaptive Card, whose Markdown has no code blocks."""
    FENCED = auto()
    """In a Markdown code block."""
    HTML = auto()
    """In a ``pre`` element."""


class Layout(Struct, frozen=True):
    """What a service accepts. ``limit`` is in characters, for title and text together."""

    markup: Markup
    limit: int
    has_title: bool = True


def split(title: str, text: str, layout: Layout) -> list[tuple[str, str]]:
    """Split a message into numbered parts that fit, between lines where that is possible."""
    most = min(200, layout.limit // 3)
    if len(title) > most:  # it may be the only place that names the workload
        text = f"{title}\n{text}"
    title = _defuse(clipped(title, most), layout.markup)
    room = max(layout.limit - len(title) - _OVERHEAD, _MIN_ROOM)
    texts: list[str] = []
    for line in text.split("\n"):
        safe = _defuse(one_line(line), layout.markup)
        for start in range(0, len(safe) or 1, room):
            piece = safe[start : start + room]
            if texts and len(texts[-1]) + len(piece) < room:
                texts[-1] += f"\n{piece}"
            else:
                texts.append(piece)
    texts = [part for part in texts if part.strip()] or [title]
    if len(texts) > MAX_PARTS:
        texts[MAX_PARTS - 1 :] = [_CUT]
    if len(texts) == 1:
        return [(title, texts[0])]
    return [(f"{title} ({number}/{len(texts)})", part) for number, part in enumerate(texts, 1)]


def mark_up(title: str, text: str, layout: Layout) -> tuple[str, str]:
    """Put a part into the block that keeps it literal."""
    if layout.markup in (Markup.RAW, Markup.PLAIN):
        return title, text
    if layout.markup is Markup.CARD:
        # Markdown drops a line's leading spaces, and joins lines unless they end in two spaces.
        text = _INDENT.sub(lambda indent: "\N{NO-BREAK SPACE}" * len(indent[0]), text)
        return title, _LINE_BREAK.sub("  \n", text)
    if not layout.has_title:
        text = f"{title}\n\n{text}"
        title = ""
    if layout.markup is Markup.HTML:
        return html.escape(title, quote=False), f"<pre>{html.escape(text, quote=False)}</pre>"
    return title, f"```\n{text}\n```"


def _defuse(line: str, markup: Markup) -> str:
    """Break up mentions, and whatever would end a code block, with an invisible character."""
    if markup is Markup.RAW:
        return line
    line = _MENTION.sub(rf"\g<0>{_BREAK}", line)
    has_block = markup in (Markup.FENCED, Markup.HTML)
    return re.sub("`(?=`)", f"`{_BREAK}", line) if has_block else line
