"""Decides whether a kill has tested the application, or only a container beside it.

A crash or a freeze hits one container of a pod. For example, nginx may pass a freeze that PHP-FPM
behind it would fail. So a pass counts for the application only if the fault hit the application.
Failures count whichever container was hit.

The functions take a workload's ``main`` check, which holds the kill's stored figures (``shown``).
Those name the ``container`` that was hit, and any ``alternative``: another container that may be
the real application. :func:`judge_hit` tells ``survival`` whether a pass is possible. An
:class:`Aim` tells the report whether a later pass can clear an earlier failure.
"""

from enum import Enum, auto

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.base import Check
from chaosd.evidence.coverage import BlindSpot, BlindSpotKind, Coverage
from chaosd.evidence.next_steps import Step
from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.proxied import HitRole


class Tested(Enum):
    """What a pass of one kill speaks for."""

    APPLICATION = auto()
    NAMED_SIDECAR = auto()
    """Only the container that the policy names. That is a survival, but not the application's."""
    WRONG_CONTAINER = auto()
    """Nothing that anybody asked about: the pod's first container is a sidecar."""
    UNCLEAR = auto()
    """The application, or else an unknown proxy in front of it."""

    @property
    def can_survive(self) -> bool:
        """Whether a kill that tested this can end in SURVIVED."""
        return self in (Tested.APPLICATION, Tested.NAMED_SIDECAR)


class Aim(Struct, frozen=True, gc=False):
    """What exactly a kill has hit, which can differ between two kills of the same kind."""

    tested: Tested = Tested.APPLICATION
    container: str | None = None
    """The one of several containers that it crashed or froze; None if it hit the whole pod."""
    is_partial_drain: bool = False
    """Whether it moved one pod of a workload, where a full drain may take several."""
    is_etcd_leader: bool = False
    """Whether it hit the leader of the cluster's own etcd. Only that causes an election."""
    is_without_drain: bool = False
    """Whether its machine went down with the pods on it. A drain tests how they stop instead."""

    def retests(self, earlier: Aim) -> bool:
        """Whether this kill's pass says anything about what an ``earlier`` kill found."""
        # A gentler or a different test can't clear a failure.
        if self.is_partial_drain and not earlier.is_partial_drain:
            return False
        if self.is_without_drain != earlier.is_without_drain:
            return False
        if earlier.is_etcd_leader and not self.is_etcd_leader:
            return False
        # This kill hit the whole pod, or the same container.
        if self.container in (None, earlier.container):
            return True
        # The containers differ. A sidecar's pass speaks only for that sidecar.
        if self.tested in (Tested.NAMED_SIDECAR, Tested.WRONG_CONTAINER):
            return False
        # The application's pass clears all but the failure of a sidecar that was hit on purpose.
        return earlier.tested is not Tested.NAMED_SIDECAR


_WHOLE_POD = Aim()
"""Shared, because a fleet's history has one for nearly every kill."""


def aim_of(main: Check) -> Aim:
    """Summarize what the kill with this main check has hit, to compare it with others."""
    if main.shown.partial_drain:
        return Aim(is_partial_drain=True)
    if main.shown.without_drain:
        return Aim(is_without_drain=True)
    if api := main.shown.kubernetes_api:
        return Aim(is_etcd_leader=api.role == "leader")
    hit = main.shown.container
    return Aim(judge_hit(main), hit.name) if hit else _WHOLE_POD


def judge_hit(main: Check) -> Tested:
    """Decide whether a kill has tested the application, a sidecar, or perhaps only a proxy."""
    # A kill of a leader is judged by its failover, which says more than a container's name.
    if main.kind.extent is Extent.LEADER:
        return Tested.APPLICATION
    hit, alternative = main.shown.container, main.shown.alternative
    if hit and hit.role is not HitRole.APPLICATION:
        return Tested.NAMED_SIDECAR if hit.role is HitRole.NAMED_SIDECAR else Tested.WRONG_CONTAINER
    # If the alternative is the real application, this kill could not have failed. A witness (the
    # owner's own client) removes that doubt for an eviction: that stops every container, and the
    # witness calls the real application.
    is_witnessed = hit is None and main.workload in main.shown.witnesses
    if alternative and alternative.is_untested and not is_witnessed:
        return Tested.UNCLEAR
    return Tested.APPLICATION


def with_untested_application(coverage: Coverage, main: Check) -> Coverage:
    """Add the application to what a result lists as not checked, unless the kill has tested it."""
    tested, hit, alternative = judge_hit(main), main.shown.container, main.shown.alternative
    if tested is Tested.UNCLEAR and alternative:
        what = "the right container"
        step = Step.NAME_APPLICATION.text(guess=f"{alternative.assumed} or {alternative.name}")
    elif tested is Tested.WRONG_CONTAINER and hit:
        what = "the application"
        step = Step.NAME_APPLICATION.text(guess=f"probably {hit.application}")
    elif tested is Tested.NAMED_SIDECAR and hit:
        what, step = "the application", Step.HIT_APPLICATION.text(container=hit.application)
    else:
        return coverage
    # This blind spot comes first, and replaces any other about callers.
    others = (spot for spot in coverage.blind_spots if spot.code is not BlindSpotKind.CALLERS)
    spot = BlindSpot(main.workload, BlindSpotKind.CALLERS, what, step)
    return replace(coverage, blind_spots=(spot, *others))


def describe_hit(main: Check) -> str | None:
    """Say in sentences that a kill may not have tested the application; None if it surely has."""
    hit, alternative = main.shown.container, main.shown.alternative
    if hit and judge_hit(main) is Tested.NAMED_SIDECAR:
        return (
            f"This result is only about container {hit.name}, which the policy names. The"
            f" application seems to be {hit.application}."
        )
    if hit and hit.name != hit.application:
        return (
            f"chaosd hit container {hit.name}, but the application seems to be {hit.application}."
        )
    if alternative is None:
        return None
    return (
        f"chaosd assumed that container {alternative.assumed} is the application. If it is"
        f" {alternative.name}, name that in the pod annotation {DEFAULT_CONTAINER}."
    )
