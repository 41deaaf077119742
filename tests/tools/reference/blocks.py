"""The fenced code blocks of a Markdown page."""

import re
import textwrap
from dataclasses import dataclass
from pathlib import Path

_FENCED = re.compile(r"^ *```(\w*)[^\n]*\n(.*?)^ *```", re.DOTALL | re.MULTILINE)


@dataclass(frozen=True)
class Block:
    page: Path
    line: int
    language: str
    text: str


def read_blocks(page: Path) -> list[Block]:
    text = page.read_text()
    return [
        Block(page, text.count("\n", 0, match.start()) + 1, match[1], textwrap.dedent(match[2]))
        for match in _FENCED.finditer(text)
    ]
