"""What programs can rely on (docs/compatibility.md), as lines of tools/reference/surface.txt.

Each line is one fact, so a change that only adds keeps every line, and any other change loses one.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from pathlib import Path

from tools.reference.surface import answers, inputs, names, python

FILE = Path(__file__).parent.with_name("surface.txt")
OBJECT = "object "
"""How the lines about the chart's objects begin. Only Helm can tell them: see `objects`."""
_HEAD = """\
# The public surface of chaosd: see docs/compatibility.md. `make docs` adds lines and never removes
# one. A line that a release had must stay true.
"""


@cache
def offered() -> frozenset[str]:
    """What the code offers now, without the chart's objects."""
    return frozenset({*inputs.facts(), *answers.facts(), *names.facts(), *python.facts()})


def recorded(file: Path = FILE) -> set[str]:
    """What was promised so far."""
    lines = file.read_text(encoding="utf-8").splitlines()
    return {line for line in lines if line and not line.startswith("#")}


def extended(facts: Iterable[str], file: Path = FILE) -> str:
    """The file's text with these facts added. Nothing is dropped, so it can't hide a removal."""
    return _HEAD + "".join(f"{line}\n" for line in sorted({*recorded(file), *facts}))
