"""A workload's status for one kind of failure: one cell of the status page's matrix.

Ten survived evictions say nothing about a crash, so each kind has its own status. For example, web
can be ``survived`` for evictions, ``failed`` for crashes and ``untested`` for freezes. The page,
the report and the metrics share these values. ``ServiceStatus`` is the one status across all kinds.
"""

from __future__ import annotations

from datetime import datetime
from enum import StrEnum

from msgspec import Struct

from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind


class FailureKindStatus(StrEnum):
    """A workload's status for one kind of failure, from its kills of that kind."""

    FAILED = "failed"
    """It did not survive at least one of them."""
    UNMEASURED = "unmeasured"
    """It recovered each time, but whether it kept serving is unknown."""
    RECOVERED = "recovered"
    """It recovered and failed no check, but none of them could show a survival."""
    CHANGED = "changed"
    """Its setup has changed since the last one, so none counts."""
    UNTESTED = "untested"
    SURVIVED = "survived"


class Outdated(Struct, frozen=True, rename="camel"):
    """A kind of failure that a workload met only before its setup changed.

    ``last_kill`` is the id of the newest such kill, and ``last`` its time.
    """

    action: FailureKind
    last: datetime
    last_kill: str

    @property
    def kind(self) -> str:
        """The kind of failure, such as "evictions"."""
        return nouns(self.action)[1]
