"""The interface of an *additional check*: a further view of a kill. No one check sees all harm.

A kill's *main* check usually judges test requests to the workload's Service. But, for example, an
eviction passes there, while the load balancer still sends requests to the old pod. The check of the
load balancer then has the effect ``FAILS``, and the kill is NOT SURVIVED.

Each additional check says only what it saw in the kill's stored measurements, and
:func:`chaosd.evidence.measurement.weigh` combines them. There, a *witness* can excuse it. That is
the owner's own client of the workload, which also says how long an outage the owner tolerates.
"""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from enum import Enum, auto
from typing import ClassVar

from msgspec import Struct

from chaosd.evidence.checks.base import Check
from chaosd.evidence.coverage import BlindSpotKind, Coverage
from chaosd.ledger.shown import Method, Weakness
from chaosd.ledger.witnessed import Witnessed


class Effect(Enum):
    """What an additional check does to a kill's outcome. It never undoes a failure.

    The witness of a workload with data overrides it, unless it saw harm for more ``seconds`` than
    the witness tolerates.
    """

    FAILS = auto()
    """NOT SURVIVED: it saw harm beyond the limit."""
    DOUBTS = auto()
    """At best NOT MEASURED: callers failed, and the kill may be the cause."""
    SUSPECTS = auto()
    """At best RECOVERED: it saw harm beyond the limit, which may not be the workload's failure."""
    WITHHOLDS_PASS = auto()
    """At best RECOVERED: it could not show a survival."""
    PASSES = auto()
    """It saw nothing wrong, which is only reported."""
    UNCHECKED = auto()
    """It has no result, which is only reported."""


class AdditionalResult(Struct, frozen=True, gc=False):
    """What an additional check saw. ``weigh`` combines it with the other results."""

    effect: Effect
    seconds: float = 0.0
    """For how long callers failed. At 0, the witness of a workload with data excuses anything."""
    tries: int = 0
    """How many test requests it made. ``failed`` counts those that failed."""
    failed: int = 0
    method: Method | None = None
    """What its tries were, if it made any."""
    fix: Weakness | None = None
    """The weakness behind a failure, with its fix. None if the measurements already have one."""
    why: str = ""
    """Why it doubts, or has no result."""
    is_required: bool = False
    """Whether the kill is measured exactly if this check is, as with the URL of ``chaosd try``."""


@dataclass(frozen=True)
class AdditionalCheck(ABC):
    """Judges one more view of a kill. It is pure.

    The ``main`` check has the workload, the kind of failure and the stored measurements.
    """

    main: Check

    covers: ClassVar[BlindSpotKind | None] = None
    """The *blind spot* of the main check (what that leaves untested) that this check tests."""

    @classmethod
    @abstractmethod
    def applies_to(cls, main: Check) -> bool:
        """Whether a kill with this main check gets it."""

    @property
    @abstractmethod
    def result(self) -> AdditionalResult:
        """What this check saw, whatever the other checks say."""

    @property
    def over_limit_at(self) -> float | None:
        """When the harm that the check saw passed its limit, in seconds since the kill began.

        If that is unknown, any change by somebody else may explain the harm.
        """
        return None

    def is_excused_by(self, witnessed: Witnessed | None) -> bool:
        """Whether the workload keeps data, and its witness tolerates what this check saw."""
        if witnessed is None or not self.main.keeps_data:
            return False
        return self.result.seconds <= witnessed.tolerance

    def is_cleared_by(self, later: Check, witnessed: Witnessed | None) -> bool:
        """Whether a later kill that passed shows that the harm which this check saw is fixed.

        ``later`` and ``witnessed`` are that kill's main check and witness.
        """
        return True

    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        """Add what this check can't see to the other checks' account of what was tested."""
        return coverage
