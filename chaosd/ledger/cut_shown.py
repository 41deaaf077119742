"""What the records of a cut say. Times are in seconds since its intent was reserved."""

from msgspec import Struct


class CutOff(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What a cut did. It is known even if nothing was measured."""

    dependency: str
    packets: int | None = None
    """How many were dropped; None until the helper has reported that."""
    is_complete: bool = False
    """Whether it lasted for all of its hold."""
    well_by: float | None = None
    """When the pod had to be well again; None until the cut is over."""


class CutPod(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What became of a pod that was cut off."""

    well_by: float
    """When it had to be well again. A restart makes that later than the cut alone does."""
    well_after: float | None = None
    """How many seconds after the end of the cut it was well; None if that was not seen."""
    restarts: int = 0
    restarted_at: float | None = None
    """When the first restart was seen."""
    unready: tuple[float, float] | None = None
    """When it was first and last seen to have lost its readiness."""
    requests: int = 0
    """How many requests for the owner's path it had during the cut."""
    hung: int = 0
    """How many of these took too long."""
    failed_fast: int = 0
