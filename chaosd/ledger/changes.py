"""What somebody else did to a workload during a kill, as the ledger and the history store it."""

from msgspec import Struct

from chaosd.text import OpenEnum


class ChangeKind(OpenEnum):
    """What was done to a workload. Each of the first four also deletes pods."""

    DELETED = "deleted"
    RECREATED = "recreated"
    ROLLOUT = "rollout"
    SCALED_DOWN = "scaledDown"
    POD_DELETED = "podDeleted"


MAX_CHANGES = len(ChangeKind)
"""A record has only the first change of each kind."""


class Change(Struct, frozen=True, rename="camel", omit_defaults=True):
    """One change, which came between two reads. Times are seconds since the kill began."""

    kind: ChangeKind
    after: float
    """When the workload was last read without the change."""
    by: float
    """When it was first read with it."""
    pod: str | None = None
    """The name of the pod that was deleted."""
    took_replacement: bool = False
    """Whether a scale-down left no new pod to test in place of an evicted one."""
