"""What the wording of a check has to provide, so that all outputs can quote it.

A check decides with figures and codes. People read those in chat messages, the report and the
status page. All of them quote one clause, the ``cost``, so that they can't disagree:

    in a result:    9 of 160 test connections failed, over 1.6 s
    in the report:  did not keep serving: 9 of 160 test connections to Service web failed, ...

The second line is the ``outcome``, the cost ``in_full``, and any ``details``.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import dataclass
from typing import ClassVar

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.missing_check import explain_missing_check
from chaosd.evidence.steps import Step
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.ledger.shown import CheckCause
from chaosd.ledger.witnessed import Witnessed

REPEAT = "repeat the test, and fix that cause if it comes back"
CHECK_CPU = "check chaosd's CPU request and the API server's latency, and repeat the test"
_STEPS: dict[CheckCause | None, str] = {
    CheckCause.TURNED_OFF: "turn the check on, and repeat the test",
    CheckCause.UNREACHABLE: (
        "check that NetworkPolicies let chaosd reach its pods, and repeat the test"
    ),
    CheckCause.SLOW_PODS: (
        "check the load of its pods and of their dependencies at that time, before you repeat the"
        " test"
    ),
    CheckCause.NOISE: (
        "repeat the test, or name a path that fails less often in chaosd.io/check-path"
    ),
    CheckCause.LATE_KUBELET: "check the load on the pod's node, and repeat the test",
}


@dataclass(frozen=True)
class CheckWording[Main: Check](ABC):
    """Puts what a main check saw into words. Nothing here changes a result."""

    check: Main

    measures: ClassVar[str] = "serving"
    """What the check judges, to precede "not measured"."""
    tells_recovery: ClassVar[bool] = True
    """Whether a result adds the recovery time. Beside some figures, it would mislead."""
    needs_subject: ClassVar[bool] = False
    """Whether :attr:`missing_outcome` begins with a verb, so that it is no clause without "it"."""

    @abstractmethod
    def outcome(self, *, is_proof: bool) -> str:
        """Say that it passed or failed, in a phrase that follows the workload's name."""

    @abstractmethod
    def cost(self, *, in_full: bool = False) -> str:
        """Give the figures of a check that has a result, in a clause.

        ``in_full``: other clauses stand around it, and there is room for names and counts.
        """

    @abstractmethod
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield what the check saw when, and what it could not see."""

    def details(self) -> Iterator[str]:
        """Yield clauses with further figures, which hold even without a result."""
        return iter(())

    @property
    def has_figures(self) -> bool:
        """Whether its figures are worth a place in the report, even after a pass."""
        return True

    def describe_recovery(self, seconds: str) -> str:
        """Say how long the recovery took, in a clause that follows its :meth:`cost`."""
        return f"it was Ready again in {seconds}"

    def first_aid(self, victim: str) -> str | None:
        """What to do at once about the ``namespace/name`` of a pod that failed, if anything."""
        return None

    # Beside other views of the same kill

    def cost_after_others(self, *, is_covered: bool) -> str | None:
        """Its :meth:`cost` as a sentence after that of additional checks, if it adds anything.

        ``is_covered``: they say enough, unless this check saw something wrong.
        """
        return f"Besides, {self.cost()}" if self.check.is_measured else None

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Its :meth:`cost`, unless the witness's figures say as much."""
        return self.cost()

    @property
    def gap_beside_witness(self) -> str | None:
        """A clause for a check that has no result, if a witness can't make up for that."""
        return None

    # Without a result

    @property
    def no_result(self) -> str:
        """What is unknown, in a clause that the reason follows."""
        return f"{self.measures} not measured"

    @property
    def why_unmeasured(self) -> str:
        """Why the check has no result."""
        check = self.check
        return check.result.why or explain_missing_check(check.kind, check.shown).why

    @property
    def missing_outcome(self) -> str:
        """What stands in place of the :meth:`outcome` and the cost."""
        return f"{self.measures} not measured: {self.why_unmeasured}"

    @property
    def step_to_measure(self) -> str | None:
        """What would give a result; None if chaosd knows nothing better than to repeat the test."""
        check = self.check
        if check.result.cause is CheckCause.NETWORK_POLICY:
            return Step.ADMIT_CHAOSD.text(workload=check.workload)
        if step := _STEPS.get(check.result.cause):
            return step
        if check.result.was_slow:
            return CHECK_CPU
        return None if check.result.why else explain_missing_check(check.kind, check.shown).step


@dataclass(frozen=True)
class AdditionalWording[Additional: AdditionalCheck](ABC):
    """Puts what an additional check saw into words. Nothing here changes a result."""

    check: Additional

    covers_main: ClassVar[bool] = True
    """Whether its cost says enough if the main check saw nothing wrong."""
    sees_failures: ClassVar[bool] = True
    """Whether it can see that a request failed. If not, no output may say so on its account."""

    @abstractmethod
    def cost(self, *, in_full: bool = False) -> str | None:
        """Give its figures in a clause, as :meth:`CheckWording.cost` does; None if it has none."""

    @abstractmethod
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield what the check saw when, and what it could not see."""

    @property
    def has_figures(self) -> bool:
        """Whether its figures are worth a place in the report, even after a pass."""
        return self.check.result.effect is not Effect.UNCHECKED

    @property
    def has_whole_cost(self) -> bool:
        """Whether the main check's cost would add nothing to its own."""
        return False

    def describe_errors(self) -> str | None:
        """Name its failed tries for a kill that is not measured; None if there were none."""
        return None

    @property
    def step_to_measure(self) -> str | None:
        """What to do if it leaves a kill without a result; None to repeat the test."""
        return None
