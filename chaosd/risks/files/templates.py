"""Helm charts and other templates. They aren't rendered, but their text shows what they hold."""

import re
import shlex
from collections.abc import Iterable
from pathlib import Path

from chaosd.risks.files.files import KNOWN_KINDS, UnreadPart, show_path
from chaosd.risks.files.reach import PLACEHOLDER, autoscaler_reach, budget_reach

CHART_FILE = "Chart.yaml"

_KIND = re.compile(rb"""\bkind["']? *: *["']?(\w+)""")


def is_template(text: bytes) -> bool:
    """Whether a text that is no valid manifest has placeholders, which would explain that."""
    return PLACEHOLDER.search(text) is not None


def mentions_known_kind(text: bytes) -> bool:
    """Whether a text names a kind that the rules know, at any level."""
    return not KNOWN_KINDS.isdisjoint(kind.decode() for kind in _KIND.findall(text))


def unread_template(path: Path, text: bytes) -> UnreadPart:
    """Describe a template that is not in a chart."""
    name = show_path(path)
    advice = "Render it, and pipe the result into `chaosd risks -f -`."
    explanation = f"{name} was not judged, because it is a template. {advice}"
    return _describe(name, explanation, text)


def unread_chart(folder: Path, texts: Iterable[bytes]) -> UnreadPart:
    """Describe a chart, from the texts of its Chart.yaml and its templates."""
    name = show_path(folder)
    source = name if folder.is_absolute() or name.startswith(".") else f"./{name}"
    command = f"helm template {shlex.quote(source)} | chaosd risks -f -"
    explanation = f"The templates of the chart {name} were not judged. Run: {command}"
    return _describe(name, explanation, b"\n---\n".join(texts))


def _describe(name: str, explanation: str, text: bytes) -> UnreadPart:
    return UnreadPart(name, explanation, budget_reach(text), autoscaler_reach(text))
