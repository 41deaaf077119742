"""What guards need of the leader to store their findings. ``chaosd.kill.context`` provides it."""

from collections.abc import Mapping
from typing import Protocol

from chaosd.ledger.ledger import Intent, Ledger
from chaosd.ledger.rules import Change
from chaosd.ledger.store import LedgerStore
from chaosd.ledger.witnessed import Witnessed


class Log(Protocol):
    """The log of the process."""

    def noted(self, what: str, **fields: object) -> None:
        """Log an event that belongs to no intent."""


class Recorder(Protocol):
    """Changes the ledger as its leader. A write that fails is reported, and never raises."""

    @property
    def store(self) -> LedgerStore:
        """The ledger, for reading."""

    @property
    def report(self) -> Log:
        """The log."""

    def try_change(self, doing: str, change: Change) -> Ledger | None:
        """Change the ledger. Returns None if that is refused or fails."""

    def witnessed(self, intent: Intent, results: Mapping[str, Witnessed], change: Change) -> None:
        """Make the ``change`` that stores the results of a kill's witnesses, and log them."""
