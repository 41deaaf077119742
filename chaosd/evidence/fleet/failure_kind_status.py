"""A workload's status for one kind of failure: one cell of the status page's matrix.

Ten survived evictions say nothing about a crash, so each kind has its own status. For example, web
can be ``survived`` for evictions, ``failed`` for crashes and ``untested`` for freezes. The page,
the report and the metrics share these values. ``ServiceStatus`` is the one status across all kinds.
"""

from datetime import datetime
from enum import StrEnum
from typing import NamedTuple

from msgspec import Struct

from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind


class Column(NamedTuple):
    """A kind of failure as the report counts it. Reboots with and without a drain are two."""

    action: FailureKind
    without_drain: bool = False

    @property
    def kind(self) -> str:
        """Its name, such as "reboots without a drain"."""
        return nouns(self.action, without_drain=self.without_drain)[1]

    @property
    def heading(self) -> str:
        """Its name at the start of a line."""
        kind = self.kind
        return kind if self.action == FailureKind.KILL else kind[0].upper() + kind[1:]  # not "Etcd"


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
    without_drain: bool = False

    @property
    def kind(self) -> str:
        """The kind of failure, such as "evictions"."""
        return self.column.kind

    @property
    def column(self) -> Column:
        """Where the report shows it."""
        return Column(self.action, self.without_drain)
