"""The kinds of failure. Evidence is counted for each kind, and never added up."""

from enum import StrEnum
from functools import cached_property

from chaosd.actions import ACTIONS, facts_of
from chaosd.config.model import Action
from chaosd.text import OpenEnum


class Extent(StrEnum):
    """What a failure takes from a workload. The value is the suffix of the kind's name."""

    ONE = ""
    """Any one pod, or a victim that is no pod."""
    LEADER = "Leader"
    SEVERAL = "Several"
    ALL = "All"


class FailureKind(OpenEnum):
    """An action, and what it took from the workload. A plug-in's action is a kind of its own.

    The history stores this name as a kill's action. A new kind needs no new format, because an
    unknown one is read as a plug-in's action.
    """

    EVICT = "evict"
    CRASH = "crash"
    FREEZE = "freeze"
    CUT = "cut"
    DRAIN = "drain"
    REBOOT = "reboot"
    TERMINATE = "terminate"
    KILL = "kill"
    MOVE_LEADER = "moveLeader"
    EVICT_LEADER = "evictLeader"
    CRASH_LEADER = "crashLeader"
    FREEZE_LEADER = "freezeLeader"
    EVICT_SEVERAL = "evictSeveral"
    EVICT_ALL = "evictAll"

    @classmethod
    def of(cls, action: str, extent: Extent = Extent.ONE) -> FailureKind:
        """Return the kind of an action with an extent."""
        return cls(action + extent)

    @cached_property
    def extent(self) -> Extent:
        """What it takes from a workload."""
        return _EXTENTS.get(self, Extent.ONE)

    @cached_property
    def costs_an_outage(self) -> bool:
        """Whether even a sound workload fails its callers. Its Service check then isn't judged."""
        return self.extent in (Extent.LEADER, Extent.ALL)

    @property
    def excuses_any_outage(self) -> bool:
        """Whether even a sound workload may be down for longer than its witness tolerates."""
        return self.extent is Extent.ALL or facts_of(self.action).isolates

    @cached_property
    def action(self) -> Action:
        """The action that causes it."""
        return Action(self.removesuffix(self.extent))


_EXTENTS = {
    kind: extent
    for kind in FailureKind
    for extent in Extent
    if kind.endswith(extent) and kind.removesuffix(extent) in ACTIONS
}
"""Only declared kinds have an extent: a plug-in's action may end in "All" by chance."""
