"""What ``chaosd try`` has in place of the daemon's log and metrics."""

from collections.abc import Callable
from typing import Any

from chaosd.kill.log_events import Operation


class FailureReport:
    """A :class:`chaosd.kill.context.Report` that passes on only failures, each once."""

    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._told: set[str] = set()

    def failed(self, what: str | Operation, error: BaseException) -> None:
        """Warn of a failed step. The next round repeats it."""
        if (name := str(what)) not in self._told:
            self._told.add(name)
            self._warn(f"trying again: {str(error) or type(error).__name__}")

    def _ignore(self, *_args: Any, **_fields: Any) -> None:
        """The command reads the progress from the ledger."""

    attempted = stepped = showed = settled = judged = observed = noted = _ignore
