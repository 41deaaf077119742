"""Joins the words of a workload's checks, because one kill can have several views.

An eviction may pass at the Service and fail at the load balancer. The reader then gets the failure
first: "41 of 300 test requests through Ingress web failed, over 9.0 s".
"""

from collections.abc import Iterator

from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.checks.combined import CombinedChecks
from chaosd.evidence.wording.checks.table import wording_of, wording_of_additional
from chaosd.ledger.shown import Served
from chaosd.ledger.witnessed import Witnessed


def list_figures(check: Check) -> Iterator[str]:
    """Yield all figures of one main check, as clauses."""
    wording = wording_of(check)
    if check.is_measured:
        yield wording.cost(in_full=True)
    yield from wording.details()


class CombinedWording:
    """The words for a main check and its additional ones, without the witness.

    The methods mean what those of ``CheckWording`` do.
    """

    def __init__(self, checks: CombinedChecks) -> None:
        self._checks = checks
        self.main = wording_of(checks.main)
        self._additional = [wording_of_additional(check) for check in checks.additional]
        self._overruling = next(
            (each for each in self._additional if each.check is checks.overruling), None
        )

    def cost(self) -> str:
        """Say what callers saw. The additional checks are closer to them, so they come first."""
        costs = "; ".join(filter(None, (each.cost() for each in self._additional)))
        if not costs:
            return self.main.cost()
        if self._overruling and self._overruling.has_whole_cost:
            return costs
        is_covered = any(each.covers_main and each.cost() for each in self._additional)
        return ". ".join(filter(None, (costs, self.main.cost_after_others(is_covered=is_covered))))

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Return the cost, unless the witness's figures say as much."""
        if any(check.result.failed or check.result.seconds for check in self._checks.additional):
            return self.cost()
        return self.main.cost_beside_witness(witnessed)

    def list_figures(self) -> list[str]:
        """List the figures of all checks as clauses, those of the additional ones first."""
        return [*self._list_additional(), *list_figures(self._checks.main)]

    def describe(self, *, is_proof: bool) -> str:
        """Give the outcome and all figures, in a phrase that follows the workload's name."""
        checks = self._checks
        of_main = list(list_figures(checks.main))
        if checks.result.served is Served.NO and checks.with_effect(Effect.FAILS):
            return f"{self._failure}: {self.explain_failure()}"
        if checks.overruling and checks.overruling.result.effect is Effect.DOUBTS:
            doubt = f"{self.main.measures} not measured: {self.why_unmeasured}"
            return "; ".join((doubt, *self._list_additional(skip_overruling=True), *of_main))
        figures = (*of_main, *self._list_additional())
        if checks.main.is_measured:
            return f"{self.main.outcome(is_proof=is_proof)}: {'; '.join(figures)}"
        return "; ".join((self.main.missing_outcome, *figures))

    def describe_beside_witness(self) -> str:
        """Give the outcome and all figures in a clause, for checks that did not pass."""
        checks = self._checks
        needs_subject = checks.is_measured or (self.main.needs_subject and not checks.overruling)
        return ("it " if needs_subject else "") + self.describe(is_proof=False)

    def explain_failure(self) -> str:
        """Give all figures, beginning with those of the main check if only that has failed."""
        if self._checks.with_effect(Effect.FAILS):
            return "; ".join(self.list_figures())
        return "; ".join((*list_figures(self._checks.main), *self._list_additional()))

    @property
    def _failure(self) -> str:
        is_seen = self._checks.main.result.served is Served.NO or any(
            each.sees_failures and each.check.result.effect is Effect.FAILS
            for each in self._additional
        )
        return "did not keep serving" if is_seen else "failed its check"

    def _list_additional(self, *, skip_overruling: bool = False) -> Iterator[str]:
        skipped = self._overruling if skip_overruling else None
        costs = (each.cost(in_full=True) for each in self._additional if each is not skipped)
        return filter(None, costs)

    @property
    def has_figures(self) -> bool:
        """Whether any check's figures are worth a place in the report, even after a pass."""
        return self.main.has_figures or any(each.has_figures for each in self._additional)

    @property
    def why_unmeasured(self) -> str:
        """Why there is no result. Failed tries are named even if nothing decides."""
        why = self._checks.result.why if self._overruling else None
        errors = filter(None, (each.describe_errors() for each in self._additional))
        return (why or self.main.why_unmeasured) + "".join(f" ({text})" for text in errors)

    @property
    def step_to_measure(self) -> str | None:
        """What would give a result; None if chaosd knows nothing better than to repeat the test."""
        return (self._overruling or self.main).step_to_measure

    @property
    def gap_beside_witness(self) -> str | None:
        """A clause for a missing result, if a witness can't make up for that."""
        return self._overruling.cost() if self._overruling else self.main.gap_beside_witness
