"""A reporter that records every call."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from chaosd.reasons import Reasons
from chaosd.report.status import current_status


@dataclass
class Tape:
    """A Report that remembers what it was told, for one process."""

    attempts: list[tuple[str, str, Reasons]] = field(default_factory=list)
    results: list[tuple[str, str]] = field(default_factory=list)
    verdicts: list[tuple[str, str]] = field(default_factory=list)
    lines: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    last_status: Any = None

    def attempted(
        self, policy: str, target: str, action_id: str, result: str, reasons: Reasons
    ) -> None:
        self.attempts.append((action_id, result, reasons))

    def stepped(self, intent: Any, what: str, **fields: object) -> None:
        self.lines.append(f"{intent.id} {what} {fields}")

    def settled(self, intent: Any) -> None:
        self.results.append((intent.id, str(intent.result)))

    def judged(self, intent: Any) -> None:
        self.verdicts.append((intent.id, str(intent.verdict)))

    def observed(self, context: Any) -> None:
        self.last_status = current_status(context)

    def noted(self, what: str, **fields: object) -> None:
        self.lines.append(f"{what} {fields}")

    def failed(self, what: object, error: BaseException) -> None:
        self.failures.append(f"{what}: {type(error).__name__} {error}")
