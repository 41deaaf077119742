"""What a kill's main check has to answer, so that one rule can judge every kind of failure.

An eviction passes if its Service kept answering, and the kill of a leader if another pod took over
in time. Shared code asks a :class:`Check`, and never which one it is. A check answers with figures
and codes, such as ``ServiceCheck(Served.NO, tries=160, failed=9, seconds=1.6)``. The words for them
are in ``chaosd.evidence.wording.checks``.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cached_property
from typing import ClassVar

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.codes import NOT_SERVED
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage
from chaosd.ledger.failure_kind import FailureKind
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
    defers: bool = False
    """Whether that holds without data too, because the check could not have decided."""
    is_proof: bool = False
    """Whether a witness that saw nothing wrong is enough to have survived."""


@dataclass(frozen=True)
class Check(ABC):
    """Judges what one kill did to one workload. It is pure.

    ``shown`` has weaknesses only if the kill was aimed at this workload.
    """

    workload: str
    kind: FailureKind
    shown: Shown
    keeps_data: bool
    outages: Mapping[str, int | None] = field(default_factory=dict)
    """The workloads that lost all their pods with a dead node, and after how many seconds each had
    recovered, if it did."""

    failure_code: ClassVar[str] = NOT_SERVED
    """The code of a failure for which :attr:`failure` has no fix."""
    histogram: ClassVar[str | None] = None
    """The metric that gets :attr:`seconds`."""

    @abstractmethod
    def judge(self) -> ServiceCheck:
        """Whether the workload passed, by this check's own samples."""

    @property
    @abstractmethod
    def could_have_failed(self) -> bool:
        """Whether a workload that can't take this kill would have got another result."""

    @property
    def has_met_failure(self) -> bool:
        """Whether the workload had to do what this check is about. Without that, it can't pass."""
        return True

    @property
    @abstractmethod
    def coverage(self) -> Coverage:
        """How it measured, and what that can't see. The caller adds unchecked data."""

    @cached_property
    def result(self) -> ServiceCheck:
        """What :meth:`judge` says."""
        return self.judge()

    @property
    def basis(self) -> Basis:
        """What the result rests on."""
        return self.coverage.basis

    @property
    def is_measured(self) -> bool:
        """Whether the workload passed or failed."""
        return self.result.served in (Served.YES, Served.NO)

    @property
    def subject(self) -> str | None:
        """The dependency that the workload had to do without. Evidence is kept apart by it."""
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

        A store's witness has ``tolerated`` so many seconds more. None if the time is unknown.
        """
        at = self.moments.over_limit
        return self.moments.failing_from(at + tolerated) if tolerated and at is not None else at

    def has_weakness(self, code: str) -> bool:
        """Whether the kill showed this weakness of the workload."""
        return any(weakness.code == code for weakness in self.shown.weaknesses)

    def beside(self, witnessed: Witnessed) -> BesideWitness:
        """Say what the check counts for beside this witness. A witness is a caller."""
        spots = self.coverage.blind_spots
        return BesideWitness(tuple(spot for spot in spots if spot.code is not Blind.CALLERS))

    @classmethod
    def is_stored(cls, shown: Shown) -> bool:
        """Whether its samples have been evaluated."""
        return shown.has_service_check

    @classmethod
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime | None:
        """When its result is stored at the latest; None if there will be none.

        ``judged_at`` is the time of the verdict. ``is_sampled``: the policy starts a sampler.
        """
        return max(judged_at, intent.recover_by) + STORE_TIME if is_sampled else None


def not_measured(result: ServiceCheck, why: str, cause: CheckCause | None = None) -> ServiceCheck:
    """Keep the figures of a result, and say why they decide nothing."""
    return replace(result, served=Served.NOT_MEASURED, why=why, cause=cause)
