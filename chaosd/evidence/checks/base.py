"""The interface of a kill's *main check*, which lets one rule judge every kind of failure.

An eviction passes if its Service kept answering, and the kill of a leader if another pod took over
in time. So each kind of failure has a subclass of :class:`Check`, and shared code never asks which.

A check sends nothing. It is built from the measurements that *samplers* took during the kill and
stored (``Shown``), and answers three questions:

1. Did the workload pass? That is a ``ServiceCheck``, whatever was measured, such as
   ``ServiceCheck(Served.NO, tries=160, failed=9, seconds=1.6)``.
2. Could it have failed? Otherwise a pass proves nothing.
3. What went untested? These are the *blind spots* in its ``coverage``.

It also says what it counts for beside a *witness*, the owner's own client of the workload. The
words for all this are in ``chaosd.evidence.wording.checks``.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cached_property
from typing import ClassVar

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.coverage import Basis, BlindSpot, BlindSpotKind, Coverage
from chaosd.evidence.weakness_table import NOT_SERVED
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import CheckCause, Moments, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed

STORE_TIME = timedelta(seconds=90)
"""This long after a sampler could have ended, its result is stored, if there is one."""


class BesideWitness(Struct, frozen=True, gc=False):
    """What a check counts for if the workload also has a witness, the owner's own test client."""

    blind_spots: tuple[BlindSpot, ...]
    """The check's blind spots, without those that the witness has seen."""
    is_replaced: bool = False
    """Whether the witness of a workload with data decides, and the check is only reported."""
    defers_to_witness: bool = False
    """Whether that holds without data too, because the check could not have decided."""
    is_proof: bool = False
    """Whether a witness that saw nothing wrong is enough to have survived."""


@dataclass(frozen=True)
class Check(ABC):
    """Judges what one kill did to one workload. It is pure."""

    workload: str
    """``namespace/Kind/name``."""
    kind: FailureKind
    shown: Shown
    """The kill's measurements. They have weaknesses only if it was aimed at this workload."""
    keeps_data: bool
    """Whether the workload is a StatefulSet, or mounts a PersistentVolumeClaim."""
    outages: Mapping[str, int | None] = field(default_factory=dict)
    """The workloads that lost all their pods with a dead node, and after how many seconds each had
    recovered, if it did."""

    failure_code: ClassVar[str] = NOT_SERVED
    """The code of a failure for which :attr:`failure` has no fix."""
    histogram: ClassVar[str | None] = None
    """The metric that gets :attr:`seconds`."""

    @abstractmethod
    def judge(self) -> ServiceCheck:
        """Decide whether the workload passed, by this check's own samples."""

    @property
    @abstractmethod
    def could_have_failed(self) -> bool:
        """Whether a workload that can't take this kill would have got another result."""

    @property
    def has_met_failure(self) -> bool:
        """Whether the workload had to do what this check is about, such as elect a new leader.

        Without that, it can't have survived.
        """
        return True

    @property
    @abstractmethod
    def coverage(self) -> Coverage:
        """How the check measured, and its blind spots. The caller adds that of unchecked data."""

    @cached_property
    def result(self) -> ServiceCheck:
        """Whether the workload passed: the answer of :meth:`judge`, computed once."""
        return self.judge()

    @property
    def basis(self) -> Basis:
        """What the result rests on, such as test requests, or only the Service's endpoints."""
        return self.coverage.basis

    @property
    def is_outage_expected(self) -> bool:
        """Whether the kill took all pods, or happened to hit a primary that had to be replaced."""
        return self.kind.extent is Extent.ALL or self.result.is_failover

    @property
    def is_measured(self) -> bool:
        """Whether the check has a result: the workload either passed or failed."""
        return self.result.served in (Served.YES, Served.NO)

    @property
    def subject(self) -> str | None:
        """The dependency that the workload was cut off from, if any. Each has its own evidence."""
        return None

    @property
    def failure(self) -> Weakness | None:
        """The weakness of a workload that failed, if the check knows its fix. It isn't stored."""
        return None

    @property
    def seconds(self) -> float | None:
        """The value for :attr:`histogram`; None if it was not measured."""
        return None

    @property
    def moments(self) -> Moments:
        """When the samples of this workload showed what."""
        return self.shown.moments.get(self.workload, Moments())

    def over_limit_at(self, tolerated: float) -> float | None:
        """Return when a failed check passed its limit, in seconds since the kill began.

        A failure that came before somebody else's change, such as a rollout, can't be excused by
        it. The witness of a workload with data has ``tolerated`` so many seconds more. Returns None
        if the time is unknown.
        """
        at = self.moments.over_limit
        if tolerated and at is not None:
            return self.moments.failing_from(at + tolerated)
        return at

    def has_weakness(self, code: str) -> bool:
        """Whether the kill showed this weakness of the workload."""
        return any(weakness.code == code for weakness in self.shown.weaknesses)

    def beside(self, witnessed: Witnessed) -> BesideWitness:
        """Say what the check counts for beside a witness that saw this."""
        # A witness is itself a caller, so callers no longer went untested.
        spots = self.coverage.blind_spots
        return BesideWitness(
            tuple(spot for spot in spots if spot.code is not BlindSpotKind.CALLERS)
        )

    @classmethod
    def is_stored(cls, shown: Shown) -> bool:
        """Whether a kill's measurements already have what this check judges."""
        return shown.has_service_check

    @classmethod
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime | None:
        """Return by when this check's measurement is stored; None if there will be none.

        ``judged_at`` is when chaosd decided whether the pods had recovered. ``is_sampled`` says
        whether the kill's policy starts a sampler.
        """
        return max(judged_at, intent.recover_by) + STORE_TIME if is_sampled else None


def not_measured(result: ServiceCheck, why: str, cause: CheckCause | None = None) -> ServiceCheck:
    """Turn a result into "not measured", and say why. Its figures stay."""
    return replace(result, served=Served.NOT_MEASURED, why=why, cause=cause)
