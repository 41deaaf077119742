"""The interface through which all outputs get the sentences for a check of a kill.

A *check* judges one view of a kill, and answers with figures and codes. Each workload that was hit
has one *main* check, such as chaosd's test requests to its Service. It may have *additional* ones,
such as requests through its load balancer, and a *witness*, the owner's own test client. Each check
has a subclass here that words it. Messages, the report and the status page all quote the same
clause, the ``cost``, so that they can't disagree:

    in a result:    9 of 160 test connections failed, over 1.6 s
    in the report:  did not keep serving: 9 of 160 test connections to Service web failed, ...

The second line is the ``outcome``, the cost ``in_full``, and any ``details``. A check that neither
passed nor failed is *not measured*, and gets a reason and a next step instead.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import dataclass
from typing import ClassVar

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.missing_check import explain_missing_check
from chaosd.evidence.next_steps import Step
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.ledger.shown import CheckCause
from chaosd.ledger.witnessed import Witnessed

REPEAT = "repeat the test, and fix that cause if it comes back"
"""The next step for a kill that wasn't measured, if chaosd knows no better one."""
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
"""What to do next, by the cause for which a check has no result."""


@dataclass(frozen=True)
class CheckWording[Main: Check](ABC):
    """Puts what a main check saw into words. Nothing here changes a result."""

    check: Main

    measures: ClassVar[str] = "serving"
    """What the check judges, in words that precede "not measured"."""
    tells_recovery: ClassVar[bool] = True
    """Whether a result adds the recovery time. Beside some figures, that would mislead."""
    needs_subject: ClassVar[bool] = False
    """Whether :attr:`missing_outcome` begins with a verb, so that it is no clause without "it"."""

    @abstractmethod
    def outcome(self, *, is_proof: bool) -> str:
        """Give the result in a phrase that follows the workload's name, such as "kept serving".

        ``is_proof``: the workload has survived, so the phrase may claim that users were served.
        """

    @abstractmethod
    def cost(self, *, in_full: bool = False) -> str:
        """Give the figures of a check that passed or failed, in a clause.

        ``in_full`` asks for the report's long form: other clauses stand around it, and there is
        room for names and counts.
        """

    @abstractmethod
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield the check's rows for the timeline on a kill's page, and what it could not see."""

    def details(self) -> Iterator[str]:
        """Yield clauses with further figures, which hold even without a result."""
        return iter(())

    @property
    def has_figures(self) -> bool:
        """Whether the check's figures are worth a place in the report, even after a pass."""
        return True

    def describe_recovery(self, seconds: str) -> str:
        """Say how long the recovery took, in a clause that follows the :meth:`cost`."""
        return f"it was Ready again in {seconds}"

    def first_aid(self, victim: str) -> str | None:
        """Say what to do at once about a pod (``namespace/name``) that failed; None if nothing."""
        return None

    # Beside other views of the same kill

    def cost_after_others(self, *, is_covered: bool) -> str | None:
        """Word the :meth:`cost` to follow that of additional checks; None if it adds nothing.

        ``is_covered``: the additional checks say enough, unless this check saw something wrong.
        """
        return f"Besides, {self.cost()}" if self.check.is_measured else None

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Word the :meth:`cost` to follow a witness's figures; None if those say as much."""
        return self.cost()

    @property
    def gap_beside_witness(self) -> str | None:
        """A clause for this check's missing result; None if a witness makes up for it."""
        return None

    # Without a result

    @property
    def no_result(self) -> str:
        """A clause on what is unknown. A result adds a colon and the reason."""
        return f"{self.measures} not measured"

    @property
    def why_unmeasured(self) -> str:
        """Why the check has no result."""
        check = self.check
        # A check that was never stored has no reason of its own.
        return check.result.why or explain_missing_check(check.kind, check.shown).why

    @property
    def missing_outcome(self) -> str:
        """The report's phrase in place of the :meth:`outcome` and the cost, with the reason."""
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
        # The check ran and gave a reason, but no step is known for that reason.
        if check.result.why:
            return None
        return explain_missing_check(check.kind, check.shown).step


@dataclass(frozen=True)
class AdditionalWording[Additional: AdditionalCheck](ABC):
    """Puts what an additional check saw into words. Nothing here changes a result."""

    check: Additional

    covers_main: ClassVar[bool] = True
    """Whether a result may leave out the main check's cost, if that check saw nothing wrong."""
    sees_failures: ClassVar[bool] = True
    """Whether the check can see that a request failed. If not, no output may say "did not keep
    serving" on its account."""

    @abstractmethod
    def cost(self, *, in_full: bool = False) -> str | None:
        """Give the check's figures in a clause; None if it has nothing to tell.

        ``in_full`` asks for the report's long form.
        """

    @abstractmethod
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield the check's rows for the timeline on a kill's page, and what it could not see."""

    @property
    def has_figures(self) -> bool:
        """Whether the check's figures are worth a place in the report, even after a pass."""
        return self.check.result.effect is not Effect.UNCHECKED

    @property
    def has_whole_cost(self) -> bool:
        """Whether a result that this check decided leaves out the main check's cost."""
        return False

    def describe_errors(self) -> str | None:
        """Count the check's failed requests, for a kill that is not measured; None if none did."""
        return None

    @property
    def step_to_measure(self) -> str | None:
        """What to do if this check leaves a kill without a result; None to repeat the test."""
        return None
