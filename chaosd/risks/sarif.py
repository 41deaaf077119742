"""Findings as SARIF 2.1.0, which code scanning shows on a pull request.

https://docs.github.com/en/code-security/reference/code-scanning/sarif-files/sarif-support

Each finding points at the field that causes it, or at the nearest key above. Its path is relative
to the Git root.
"""

import hashlib
import os
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache
from importlib.metadata import version
from pathlib import Path
from typing import Any
from urllib.parse import quote

from chaosd.findings import Coverage, Finding
from chaosd.risks.advice import FieldFinding
from chaosd.risks.baseline import Comparison, Place, parse_place
from chaosd.risks.files.fields import find_lines
from chaosd.risks.files.folders import STDIN
from chaosd.risks.rules import RULES
from chaosd.risks.scan import format_remedy
from chaosd.text import one_line

MAX_RESULTS = 25_000
"""GitHub rejects a run with more."""

_SCHEMA = "https://json.schemastore.org/sarif-2.1.0.json"
_ERRORS = frozenset(
    {
        "webhook-blocks-pods",
        "certificate-expires",
        "budget-never-allows",
        "two-budgets",
        "broken-pods",
        "fits-nowhere",
    }
)
"""The rules about what stops a drain or the whole cluster. The others are warnings."""


def build_log(
    findings: Sequence[Finding], coverage: Coverage, comparison: Comparison | None
) -> dict[str, Any]:
    """Build the log of one run.

    Findings of the baseline are in it too: code scanning closes every alert that a run omits.
    It names no category, because that would override the one of the upload step.
    """
    gaps = [f"{rule} was skipped: {why}" for rule, why in coverage.skipped_rules.items()]
    gaps += coverage.unjudged
    if not coverage.workloads + coverage.other_objects:
        gaps.append("Nothing was judged.")
    if len(findings) > MAX_RESULTS:
        gaps.append(f"Only the worst {MAX_RESULTS:,} of {len(findings):,} findings are listed.")
    driver = {"name": "chaosd", "version": version("chaosd"), "rules": list(map(_rule, RULES))}
    notifications = [{"level": "warning", "message": _message(gap)} for gap in gaps]
    run = {
        "tool": {"driver": driver},
        "invocations": [{"executionSuccessful": True, "toolExecutionNotifications": notifications}],
        "results": list(_results(findings[:MAX_RESULTS], comparison)),
    }
    return {"$schema": _SCHEMA, "version": "2.1.0", "runs": [run]}


def _level(rule: str) -> str:
    return "error" if rule in _ERRORS else "warning"


def _rule(name: str) -> dict[str, Any]:
    why = RULES[name].why
    accept = f"To accept the risk, add {name} to the annotation chaosd.io/ignore-risks."
    return {
        "id": name,
        "shortDescription": {"text": why},
        "fullDescription": {"text": why},
        "help": {"text": f"{why} {accept}"},
        "defaultConfiguration": {"level": _level(name)},
        "properties": {"tags": ["reliability"]},
    }


def _results(findings: Sequence[Finding], comparison: Comparison | None) -> Iterator[Any]:
    root = _find_repository()
    to_uri = cache(lambda file: _to_uri(file, root))
    indexes = {name: number for number, name in enumerate(RULES)}
    new = {id(finding) for finding in comparison.new} if comparison else set()
    seen: Counter[str] = Counter()
    lines = find_lines(finding.field for finding in findings if isinstance(finding, FieldFinding))
    for finding in findings:
        file, line = parse_place(finding.place) or Place(STDIN, 1)
        uri = to_uri(file)
        digest = hashlib.sha256(f"{finding.rule}\n{finding.about}\n{uri}".encode()).hexdigest()[:16]
        seen[digest] += 1
        # A pull request shows an alert only if all its lines were edited, so it gets just one.
        if isinstance(finding, FieldFinding):
            file, line = lines.get(finding.field, (file, line))
        location = {"artifactLocation": {"uri": to_uri(file)}, "region": {"startLine": line}}
        state = "new" if id(finding) in new else "unchanged"
        yield {
            "ruleId": finding.rule,
            "ruleIndex": indexes[finding.rule],
            "level": _level(finding.rule),
            "message": _message(_describe(finding)),
            "locations": [{"physicalLocation": location}],
            "partialFingerprints": {"primaryLocationLineHash": f"{digest}:{seen[digest]}"},
            **({"baselineState": state} if comparison else {}),
        }


def _describe(finding: Finding) -> str:
    lines = [f"{finding.about}: {finding.what}."]
    if finding.check:
        lines.append(f"check: {finding.check}")
    lines += format_remedy(finding.change, finding.create, finding.run)
    return "\n".join(map(one_line, lines))


def _message(text: str) -> dict[str, str]:
    """Escape placeholders and links (sections 3.11.5 and 3.11.6), so that names stay text."""
    escaped = text.replace("\\", "\\\\").replace("](", "\\](")
    return {"text": escaped.replace("{", "{{").replace("}", "}}")}


def _find_repository() -> Path:
    """The top of the Git checkout that the command runs in, or else the current folder."""
    current = Path.cwd()
    folders = (current, *current.parents)
    return next((folder for folder in folders if os.path.exists(folder / ".git")), current)


def _to_uri(file: str, root: Path) -> str:
    """Code scanning wants a path from the top of the repository, with links resolved."""
    if not os.path.exists(file):
        return quote(file)
    path = Path(file).resolve()
    if not path.is_relative_to(root):
        return path.as_uri()
    return quote(os.fsencode(path.relative_to(root).as_posix()))
