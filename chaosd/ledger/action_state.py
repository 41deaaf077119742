"""What an intent records about a freeze or a cut, about several pods, and about its victim's role.

Field names are the stored JSON keys.
"""

from datetime import datetime
from typing import Annotated

from msgspec import Meta, Struct

from chaosd.text import OpenEnum

_Time = Annotated[datetime, Meta(tz=True)]
_Seconds = Annotated[float, Meta(ge=0, le=1_000_000_000)]


class Thaw(OpenEnum):
    """How a freeze ended."""

    HELD = "held"
    """The helper resumed the processes when the hold was over."""
    EARLY = "early"
    """The helper resumed them sooner, because its pod was deleted."""
    SECOND_HELPER = "secondHelper"
    """The first helper confirmed no thaw, so another one resumed them."""
    UNSEEN = "unseen"
    """Nobody saw the thaw. After the hold, another helper found no process stopped."""
    GONE = "gone"
    """The container ended while it was frozen, for instance by its liveness probe."""
    EVICTED = "evicted"
    """No helper could resume them, so chaosd evicted the pod."""
    NOT_FROZEN = "notFrozen"
    """The helper stopped nothing."""


class Freeze(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The freeze of the container that the intent's ``victim`` names, for the intent's ``hold``."""

    tolerance: _Seconds
    """For how many seconds callers may fail."""
    due_at: _Time
    """When the helper resumes the processes at the latest, by its own clock."""
    frozen_at: _Time | None = None
    """When the processes were stopped; None until that is known."""
    ending_at: _Time | None = None
    """When chaosd began to end it, early or because the helper confirmed no thaw."""
    thawed_at: _Time | None = None
    """When they ran again or ended, at the latest; None while they may be frozen."""
    thaw: Thaw | None = None
    """How it ended. It is set together with ``thawed_at``."""
    detail: str = ""
    """How it ended, for people. Until then, why it was called off."""
    was_pending: bool = False
    """Whether the first helper was still Pending when chaosd began to end it."""
    probe: str | None = None
    """The name of the failing probe for which it was called off."""

    @property
    def ended_by_probe(self) -> str | None:
        """The probe that cut it short; None while it lasts, or if it ended by itself."""
        return None if self.thaw in (None, Thaw.HELD, Thaw.GONE, Thaw.NOT_FROZEN) else self.probe

    @property
    def until(self) -> datetime:
        """When it should be over."""
        return min(self.due_at, self.ending_at or self.due_at)

    @property
    def seconds(self) -> float | None:
        """How long the container was frozen; None unless both ends are known."""
        if self.frozen_at is None or self.thawed_at is None:
            return None
        return max(0.0, (self.thawed_at - self.frozen_at).total_seconds())


class CutAim(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What a pod is cut off from, and what its helper needs to know for that."""

    dependency: str
    """The entry in the owner's annotation."""
    peers: tuple[str, ...] = ()
    """Its addresses and ports. These and the next two are dropped when the intent closes."""
    pod_ip: str = ""
    container_id: str = ""
    """Only old cuts have it, in place of their victim's ``identity``."""


class Cut(Freeze, frozen=True, kw_only=True):
    """The cut of the intent's ``victim``. It goes through the states of a freeze.

    ``frozen_at`` and ``thawed_at`` are when it began and ended. ``tolerance`` is for how many
    seconds after its end the pod may still fail.
    """

    aim: CutAim
    packets: Annotated[int, Meta(ge=0)] | None = None
    """How many were dropped; None unless the helper has reported that."""


class Group(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The pods that a policy's ``take`` was to take down together, one in each step."""

    pods: Annotated[int, Meta(ge=1, le=1_000_000_000)]
    """How many were planned. ``Intent.pods_taken`` says which were taken."""
    is_all: bool = False
    """Whether that is every pod of the workload."""
    is_outage: bool = False
    """Whether they are all, or more than a budget allows. That needs the owner's consent."""
    is_apart: bool = False
    """Whether a replacement was Ready before the last pod went, so not all were down together."""


class Role(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The role for which a pod was chosen, and how its workload's leader is found."""

    is_leader: bool
    """Whether the victim led. Otherwise it was a follower."""
    leader: str = ""
    """The name of the pod that led."""
    lease: str | None = None
    """The Lease, as ``leader.lease`` would name it; None if labels mark the leader."""
    lease_seconds: _Seconds | None = None
    """The Lease's ``leaseDurationSeconds``."""
    holder: str | None = None
    """The Lease's ``holderIdentity`` before the kill."""
    labels: str | None = None
    """The selector that only the leader matches; None if a Lease names it."""
    transitions: int | None = None
    """The Lease's ``leaseTransitions`` before the kill."""
    tolerance: _Seconds = 30.0
    """The policy's tolerance: how long a failover may take where there is no Lease."""
