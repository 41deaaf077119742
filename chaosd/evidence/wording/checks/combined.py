"""Joins the sentences of all checks of one workload in one kill, because the checks can disagree.

The *main* check is usually chaosd's test requests to the Service. *Additional* checks see other
things, such as the load balancer or real traffic, and one of them may *overrule* the main check's
result. ``CombinedChecks`` has already decided that. This module only chooses which clauses to give,
and in which order, for a kill's short result and for the report's long form.

For example, an eviction passes at the Service and fails at the load balancer. The reader then gets
the failure first: "41 of 300 test requests through Ingress web failed, over 9.0 s". The callers of
this module add the figures of a *witness*, the owner's own test client.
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
    """The sentences for a workload's main check and its additional ones."""

    def __init__(self, checks: CombinedChecks) -> None:
        self._checks = checks
        self.main = wording_of(checks.main)
        self._additional = [wording_of_additional(check) for check in checks.additional]
        self._overruling = next(
            (wording for wording in self._additional if wording.check is checks.overruling), None
        )

    def cost(self) -> str:
        """Give the figures of the checks for a kill's short result."""
        costs = "; ".join(filter(None, (wording.cost() for wording in self._additional)))
        if not costs:
            return self.main.cost()
        if self._overruling and self._overruling.has_whole_cost:
            return costs
        is_covered = any(wording.covers_main and wording.cost() for wording in self._additional)
        main_cost = self.main.cost_after_others(is_covered=is_covered)
        # The additional checks are closer to real clients, so they come first.
        return f"{costs}. {main_cost}" if main_cost else costs

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Word the :meth:`cost` to follow a witness's figures; None if those say as much."""
        if any(check.result.failed or check.result.seconds for check in self._checks.additional):
            return self.cost()
        return self.main.cost_beside_witness(witnessed)

    def list_figures(self) -> list[str]:
        """List the figures of all checks as clauses, those of the additional ones first."""
        return [*self._list_additional(), *list_figures(self._checks.main)]

    def describe(self, *, is_proof: bool) -> str:
        """Give the outcome and all figures, in a phrase that follows the workload's name.

        ``is_proof``: the workload has survived, so the phrase may claim that users were served.
        """
        checks = self._checks
        if checks.result.served is Served.NO and checks.with_effect(Effect.FAILS):
            # A check that reads only sockets can fail a kill without seeing a request fail.
            has_failed_requests = checks.main.result.served is Served.NO or any(
                wording.sees_failures and wording.check.result.effect is Effect.FAILS
                for wording in self._additional
            )
            outcome = "did not keep serving" if has_failed_requests else "failed its check"
            return f"{outcome}: {self.explain_failure()}"
        main_figures = list(list_figures(checks.main))
        if checks.overruling and checks.overruling.result.effect is Effect.DOUBTS:
            # The reason already speaks for the check that doubts, so that check isn't listed again.
            doubt = f"{self.main.measures} not measured: {self.why_unmeasured}"
            return "; ".join((doubt, *self._list_additional(skip_overruling=True), *main_figures))
        figures = (*main_figures, *self._list_additional())
        if checks.main.is_measured:
            return f"{self.main.outcome(is_proof=is_proof)}: {'; '.join(figures)}"
        return "; ".join((self.main.missing_outcome, *figures))

    def describe_beside_witness(self) -> str:
        """Describe checks that did not pass, in a whole clause to follow a witness's figures."""
        checks = self._checks
        # "did not keep serving" needs a subject in front. "serving not measured" doesn't.
        needs_subject = checks.is_measured or (self.main.needs_subject and not checks.overruling)
        return ("it " if needs_subject else "") + self.describe(is_proof=False)

    def explain_failure(self) -> str:
        """Give all figures of a failed kill. The main check's come first if only it has failed."""
        if self._checks.with_effect(Effect.FAILS):
            return "; ".join(self.list_figures())
        return "; ".join((*list_figures(self._checks.main), *self._list_additional()))

    def _list_additional(self, *, skip_overruling: bool = False) -> Iterator[str]:
        """Yield the long form of each additional check that has something to tell."""
        skipped = self._overruling if skip_overruling else None
        costs = (
            wording.cost(in_full=True) for wording in self._additional if wording is not skipped
        )
        return filter(None, costs)

    @property
    def has_figures(self) -> bool:
        """Whether any check's figures are worth a place in the report, even after a pass."""
        return self.main.has_figures or any(wording.has_figures for wording in self._additional)

    @property
    def why_unmeasured(self) -> str:
        """Why the checks have no result. Failed requests are named even if they decide nothing."""
        why = self._checks.result.why if self._overruling else None
        errors = filter(None, (wording.describe_errors() for wording in self._additional))
        return (why or self.main.why_unmeasured) + "".join(f" ({text})" for text in errors)

    @property
    def step_to_measure(self) -> str | None:
        """What would give a result; None if chaosd knows nothing better than to repeat the test."""
        return (self._overruling or self.main).step_to_measure

    @property
    def gap_beside_witness(self) -> str | None:
        """A clause for a missing result, if a witness can't make up for that."""
        return self._overruling.cost() if self._overruling else self.main.gap_beside_witness
