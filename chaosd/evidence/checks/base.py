"""The interface of a kill's main check. Shared code asks it, and never which check it is."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cached_property
from typing import ClassVar

from msgspec.structs import replace

from chaosd.evidence.codes import NOT_SERVED
from chaosd.evidence.coverage import Blind, BlindSpot, Coverage
from chaosd.evidence.missing_check import explain_missing_check
from chaosd.evidence.steps import Step
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import CheckCause, Moments, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed

STORE_TIME = timedelta(seconds=90)
"""This long after a sampler could have ended, its result is stored, if there is one."""
REPEAT = "repeat the test, and fix that cause if it comes back"
CHECK_CPU = "check chaosd's CPU request and the API server's latency, and repeat the test"


@dataclass(frozen=True)
class Check(ABC):
    """Judges and describes what one kill did to one workload. It is pure.

    ``shown`` has weaknesses only if the kill was aimed at this workload.
    """

    workload: str
    kind: FailureKind
    shown: Shown
    keeps_data: bool

    measures: ClassVar[str] = "serving"
    """What it judges, to precede "not measured"."""
    failure_code: ClassVar[str] = NOT_SERVED
    """The code of a failure for which :attr:`failure` has no fix."""
    histogram: ClassVar[str | None] = None
    """The metric that gets :attr:`seconds`."""
    tells_recovery: ClassVar[bool] = True
    """Whether the account adds the recovery time. Beside some figures, it would mislead."""

    @abstractmethod
    def judge(self) -> ServiceCheck:
        """Whether the workload passed, by this check's own samples."""

    @property
    @abstractmethod
    def is_proof(self) -> bool:
        """Whether passing is enough to have survived."""

    @property
    @abstractmethod
    def coverage(self) -> Coverage:
        """How it measured, and what that can't see. The caller adds unchecked data."""

    @abstractmethod
    def describe(self, *, is_proof: bool) -> str:
        """Describe the result and all figures, in a phrase that follows the workload's name."""

    @abstractmethod
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield what it saw when, and what it could not see."""

    @cached_property
    def result(self) -> ServiceCheck:
        """What :meth:`judge` says."""
        return self.judge()

    @property
    def is_measured(self) -> bool:
        """Whether the workload passed or failed."""
        return self.result.served in (Served.YES, Served.NO)

    @property
    def no_result(self) -> str:
        """What is unknown without a result, in a clause that the reason follows."""
        return f"{self.measures} not measured"

    @property
    def why_unmeasured(self) -> str:
        """Why it has no result."""
        return self.result.why or explain_missing_check(self.kind, self.shown).why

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
    def has_figures(self) -> bool:
        """Whether its description is worth a place in the report, even after a pass."""
        return True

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

    def cost(self) -> str:
        """Say in one short clause what callers saw. It is called only if there is a result."""
        return f"it {self.describe(is_proof=self.is_proof)}"

    def describe_recovery(self, seconds: str) -> str:
        """Say how long the recovery took, in a clause that follows its :meth:`cost`."""
        return f"it was Ready again in {seconds}"

    def cost_after_others(self, *, is_covered: bool) -> str | None:
        """Its :meth:`cost` as a sentence after that of additional checks, if it adds anything.

        ``is_covered``: they say enough, unless this check saw something wrong.
        """
        return f"Besides, {self.cost()}" if self.is_measured else None

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Its :meth:`cost`, unless the witness's figures say as much."""
        return self.cost()

    @property
    def gap_beside_witness(self) -> str | None:
        """A clause for a check that has no result, if a witness can't make up for that."""
        return None

    @property
    def step_to_measure(self) -> str:
        """What to do if it has no result."""
        if self.result.cause is CheckCause.TURNED_OFF:
            return "turn the check on, and repeat the test"
        if self.result.cause is CheckCause.NETWORK_POLICY:
            return Step.ADMIT_CHAOSD.text(workload=self.workload)
        if self.result.cause is CheckCause.UNREACHABLE:
            return "check that NetworkPolicies let chaosd reach its pods, and repeat the test"
        if self.result.cause is CheckCause.LATE_KUBELET:
            return "check the load on the pod's node, and repeat the test"
        if self.result.was_slow:
            return CHECK_CPU
        if self.result.why:
            return REPEAT
        return explain_missing_check(self.kind, self.shown).step

    def first_aid(self, victim: str) -> str | None:
        """What to do at once about the ``namespace/name`` of a pod that failed, if anything."""
        return None

    def describe_failure(self, kill: str) -> str:
        """Describe a failure in a phrase that follows "it".

        ``kill`` is like "the crash on 3 May".
        """
        return f"did not survive {kill}. It {self.describe(is_proof=False)}"

    def remarks(self) -> Iterator[str]:
        """Yield its figures as clauses, for when another check or a witness decides."""
        if self.is_measured:
            yield f"it {self.describe(is_proof=False)}"

    def describe_beside_witness(self) -> str:
        """Describe in a clause a check that counts beside a witness, and did not pass."""
        subject = "it " if self.is_measured else ""
        return subject + self.describe(is_proof=False)

    def is_replaced_by(self, witnessed: Witnessed) -> bool:
        """Whether the witness of a workload with data decides, and this check is only reported."""
        return False

    def is_proven_by(self, witnessed: Witnessed) -> bool:
        """Whether a witness that saw nothing wrong is enough to have survived."""
        return False

    def blind_spots_beside(self, witnessed: Witnessed) -> Iterable[BlindSpot]:
        """Its blind spots, without those that this witness has seen. A witness is a caller."""
        return (spot for spot in self.coverage.blind_spots if spot.code is not Blind.CALLERS)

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
