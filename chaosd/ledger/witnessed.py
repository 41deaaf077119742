"""What the ledger and the history store of a witness: numbers, and never its words.

A witness is the owner's own client of a workload (docs/witness.md). Field names are the
stored JSON keys.
"""

from datetime import datetime
from typing import Annotated

from msgspec import Meta, Struct

from chaosd.text import OpenEnum

DEFAULT_TOLERANCE = 45.0
"""Seconds of outage that an owner accepts, unless the witness says otherwise."""
MAX_NUMBER = 10**15
"""No number of a witness is larger. Up to here, floats still count exactly."""
MAX_OUTAGES = 5
"""How many separate outages the record of one kill has. Later ones extend the last."""

_Count = Annotated[int, Meta(ge=0, le=MAX_NUMBER)]
_Seconds = Annotated[float, Meta(ge=0, le=MAX_NUMBER)]


class Counters(Struct, frozen=True, rename="camel", omit_defaults=True):
    """One reading of a witness's metrics. None stands for a metric that it doesn't have."""

    ok: _Count
    outage: _Seconds
    failed: _Count = 0
    unknown: _Count = 0
    lost: _Count | None = None
    checks: _Count | None = None
    safe: bool | None = None
    synchronous: bool | None = None
    tolerance: _Seconds = DEFAULT_TOLERANCE
    started: _Seconds | None = None
    """When its process started, in Unix seconds by its own clock."""


class Baseline(Struct, frozen=True, rename="camel", omit_defaults=True):
    """A witness as it was right before its workload was hit. Any leader can go on from here."""

    uid: str
    """Of the witness's pod."""
    counters: Counters
    restarts: _Count = 0
    """Of the witness's container."""
    is_abrupt: bool = False
    """Whether the workload's pods get less time to shut down than they ask for."""
    is_revisable: bool = False
    """True from the kill's result until the witness has been read at the kill's deadline."""
    is_evicted: bool = False
    """Whether a drain moves all its pods off the node, so that none goes down with the machine."""


class WitnessFault(OpenEnum):
    """Why a witness can't say how a kill ended. What it showed until then stands."""

    MISSING = "missing"
    """No single Ready pod is the workload's witness."""
    SILENT = "silent"
    """It didn't answer in time."""
    GARBLED = "garbled"
    """Its answer broke the contract: too large, a metric missing, or a counter that fell."""
    RESTARTED = "restarted"
    """Its process or its pod was replaced, so it has forgotten its writes."""
    UNWATCHED = "unwatched"
    """chaosd was away until it was too late to tell this kill from later trouble."""
    LATE = "late"
    """It wasn't read at the kill's deadline, and had counted a loss by the next reading."""
    CHANGED = "changed"
    """It counted a loss after the kill's result, but somebody else had stopped pods by then."""
    UNFINISHED = "unfinished"
    """A drain ended before it evicted the old primary, so there may have been no switchover."""


class Witnessed(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What a witness showed of one workload during one kill."""

    ok: _Count = 0
    """Operations that were acknowledged."""
    failed: _Count = 0
    unknown: _Count = 0
    """Operations without an answer. They are neither acknowledged nor lost."""
    outage: _Seconds = 0.0
    """Seconds without a success, in all."""
    tolerance: _Seconds = DEFAULT_TOLERANCE
    """The outage that the owner accepted before the kill."""
    is_down: bool = False
    """Whether operations still failed at the last reading, so that ``outage`` is a lower bound."""
    lost: _Count | None = None
    """Acknowledged writes that a read-back didn't find; None if the witness checks no data."""
    is_read_back: bool = False
    """Whether a read-back began after the recovery, and finished. Without one, a ``lost`` of 0
    proves nothing."""
    checks_replicas: bool = False
    """Whether the witness has the metric ``safe``."""
    synchronous: bool | None = None
    """Whether writes were on a replica before they were acknowledged; None if it doesn't say."""
    fault: WitnessFault | None = None
    """Why the figures are incomplete; None if the witness was read to the end."""
    is_final: bool = False
    """False until it has a result. A loss or too long an outage is stored at once."""
    outages: tuple[tuple[float, float], ...] = ()
    """From when to when operations failed, in seconds since the intent was reserved."""
    lost_at: float | None = None
    """When the first loss was seen, in the same seconds."""
    revised_at: Annotated[float, Meta(ge=0, le=10**9)] | None = None
    """When a loss changed the result after ``is_final``, in the same seconds."""
    is_safe: bool | None = None
    """The metric ``safe`` at the last reading. An earlier release stored none."""
    was_unsafe: bool = False
    """Whether ``safe`` was 0 at any reading."""
    outage_while_stopping: _Seconds = 0.0
    """How much of ``outage`` had passed when the evicted pod was last seen shutting down."""

    @property
    def has_failures(self) -> bool:
        """Whether any operation failed or got no answer."""
        return bool(self.outage or self.failed or self.unknown)

    @property
    def is_beyond_tolerance(self) -> bool:
        """Whether the outage was longer than the owner accepts."""
        return self.outage > self.tolerance


class Loss(Struct, frozen=True, rename="camel"):
    """A workload lost acknowledged writes, and nobody has forgiven that yet."""

    at: Annotated[datetime, Meta(tz=True)]
    """When the loss was first seen."""
    writes: _Count


class LostCount(Struct, frozen=True, rename="camel", omit_defaults=True):
    """A witness's last ``lost_total``, with what shows whether it has restarted since."""

    uid: str
    """Of the witness's pod. Workloads with the same one share their witness."""
    at: Annotated[datetime, Meta(tz=True)]
    lost: _Count = 0
    started: _Seconds | None = None
    restarts: _Count = 0
    ok: _Count = 0
