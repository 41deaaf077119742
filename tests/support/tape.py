"""A reporter that records every call."""

from dataclasses import dataclass, field
from typing import Any

from chaosd.evidence.traffic_findings import with_traffic_findings
from chaosd.kill.log_events import log_line_of
from chaosd.outputs.status import current_status
from chaosd.reasons import Reasons


class Changes:
    """Picks the observations whose status is worth building. A daemon builds one every second or
    so, which would be a quarter of what a simulation costs."""

    def __init__(self) -> None:
        self._last: object = None

    def has_news(self, context: Any) -> bool:
        """Whether the ledger, the configuration, the leader or the minute has changed."""
        version = context.store.last
        before = self._last
        self._last = (
            version and version.document,
            context.observer.ledger_error,
            context.loaded.fingerprint,
            context.leading,
            context.clock.boot() // 60,
        )
        return self._last != before


@dataclass
class Tape:
    """A Report that remembers what it was told, for one process."""

    attempts: list[tuple[str, str, Reasons]] = field(default_factory=list)
    results: list[tuple[str, str]] = field(default_factory=list)
    verdicts: list[tuple[str, str]] = field(default_factory=list)
    lines: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    _changes: Changes = field(default_factory=Changes)
    _status: Any = None
    _unbuilt: Any = None

    @property
    def last_status(self) -> Any:
        """The status of the last observation. If that had no news, it is built now."""
        if self._unbuilt:
            self._build_status()
        return self._status

    def attempted(
        self, policy: str, target: str, action_id: str, result: str, reasons: Reasons
    ) -> None:
        self.attempts.append((action_id, result, reasons))

    def stepped(self, intent: Any, what: str, **fields: object) -> None:
        self.lines.append(f"{intent.id} {what} {fields}")

    def showed(self, intent: Any, part: Any) -> None:
        event, fields = log_line_of(with_traffic_findings(part, intent.workload))
        self.stepped(intent, event, **fields)

    def settled(self, intent: Any) -> None:
        self.results.append((intent.id, str(intent.result)))

    def judged(self, intent: Any) -> None:
        self.verdicts.append((intent.id, str(intent.verdict)))

    def observed(self, context: Any) -> None:
        self._unbuilt = context
        if self._changes.has_news(context):
            self._build_status()

    def _build_status(self) -> None:
        self._status, self._unbuilt = current_status(self._unbuilt), None

    def noted(self, what: str, **fields: object) -> None:
        self.lines.append(f"{what} {fields}")

    def failed(self, what: object, error: BaseException) -> None:
        self.failures.append(f"{what}: {type(error).__name__} {error}")
