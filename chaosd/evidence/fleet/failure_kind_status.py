"""A workload's status for one kind of failure: one cell of the status page's matrix.

That matrix has a row for each workload, and a ``Column`` for each kind of failure that chaosd
causes. Ten survived evictions say nothing about a crash, so each kind has its own status. For
example, web can be ``survived`` for evictions, ``failed`` for crashes and ``untested`` for freezes.
The page, the report and the metrics share these types, and the counts of a workload's kills decide
the value. ``ServiceStatus`` is the one status across all kinds.

A kill counts for 90 days, and only until the workload's *setup* changes: its probes, hooks,
resources and the like.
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
        """The column's name, such as "reboots without a drain"."""
        return nouns(self.action, without_drain=self.without_drain)[1]

    @property
    def id(self) -> str:
        """The column's name in URLs."""
        return f"{self.action}-withoutDrain" if self.without_drain else self.action

    @property
    def heading(self) -> str:
        """The column's name at the start of a line, with a capital. "etcd" gets none."""
        kind = self.kind
        return kind if self.action == FailureKind.KILL else kind[0].upper() + kind[1:]  # not "Etcd"


class FailureKindStatus(StrEnum):
    """A workload's status for one kind of failure, from its kills of that kind."""

    FAILED = "failed"
    """The workload did not survive at least one such kill."""
    UNMEASURED = "unmeasured"
    """The workload recovered each time, but whether it kept serving is unknown."""
    RECOVERED = "recovered"
    """The workload recovered and failed no check, but no check could show a survival."""
    CHANGED = "changed"
    """The workload's setup has changed since the last such kill, so none counts."""
    UNTESTED = "untested"
    SURVIVED = "survived"
    """The workload survived at least one such kill, and failed none."""


class Outdated(Struct, frozen=True, rename="camel"):
    """A kind of failure that a workload met only before its setup changed: a ``CHANGED`` cell."""

    action: FailureKind
    last: datetime
    """The time of the newest such kill."""
    last_kill: str
    """The id of that kill."""
    without_drain: bool = False

    @property
    def kind(self) -> str:
        """The kind of failure, such as "evictions"."""
        return self.column.kind

    @property
    def column(self) -> Column:
        """The report's column for this kind of failure."""
        return Column(self.action, self.without_drain)
