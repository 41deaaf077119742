"""Describe a main check and its additional ones together. ``weigh`` has decided their result."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.base import Check
from chaosd.ledger.shown import Served, ServiceCheck, Weakness
from chaosd.ledger.witnessed import Witnessed


class CombinedChecks(Struct, frozen=True, gc=False):
    """The checks of one workload, without its witness. The methods mean what those of Check do.

    ``result`` comes from the main check, or else from the ``overruling`` additional one.
    """

    main: Check
    result: ServiceCheck
    additional: tuple[AdditionalCheck, ...] = ()
    overruling: AdditionalCheck | None = None

    def with_effect(self, effect: Effect) -> list[AdditionalCheck]:
        """Return the additional checks that have this effect."""
        return [check for check in self.additional if check.result.effect is effect]

    @property
    def is_measured(self) -> bool:
        """Whether the workload passed or failed."""
        return self.result.served in (Served.YES, Served.NO)

    @property
    def failures(self) -> tuple[Weakness, ...]:
        """The weakness of each check that failed and knows its fix."""
        own = self.main.failure if self.main.result.served is Served.NO else None
        fixes = (check.result.fix for check in self.with_effect(Effect.FAILS))
        return tuple(filter(None, (own, *fixes)))

    @property
    def why_unmeasured(self) -> str:
        """Why there is no result. Failed tries are named even if nothing decides."""
        why = self.result.why if self.overruling else None
        errors = filter(None, (check.describe_errors() for check in self.additional))
        return (why or self.main.why_unmeasured) + "".join(f" ({text})" for text in errors)

    @property
    def step_to_measure(self) -> str:
        """What to do if there is no result."""
        return self.overruling.result.step if self.overruling else self.main.step_to_measure

    @property
    def gap_beside_witness(self) -> str | None:
        """A clause for a missing result, if a witness can't make up for that."""
        return self.overruling.cost() if self.overruling else self.main.gap_beside_witness

    def cost(self) -> str:
        """Say what callers saw. The additional checks are closer to them, so they come first."""
        costs = "; ".join(filter(None, (check.cost() for check in self.additional)))
        if not costs:
            return self.main.cost()
        if self.overruling and self.overruling.has_whole_cost:
            return costs
        is_covered = any(check.covers_main and check.cost() for check in self.additional)
        return ". ".join(filter(None, (costs, self.main.cost_after_others(is_covered=is_covered))))

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Return the cost, unless the witness's figures say as much."""
        if any(check.result.failed or check.result.seconds for check in self.additional):
            return self.cost()
        return self.main.cost_beside_witness(witnessed)

    @property
    def _failure(self) -> str:
        failing = (check for check in self.additional if check.result.effect is Effect.FAILS)
        is_seen = self.main.result.served is Served.NO or any(
            each.sees_failures for each in failing
        )
        return "did not keep serving" if is_seen else "failed its check"

    def describe(self, *, is_proof: bool) -> str:
        """Give the result with all its figures, in a phrase that follows the workload's name."""
        if self.result.served is Served.NO and self.with_effect(Effect.FAILS):
            return f"{self._failure}: {'; '.join(self.remarks())}"
        if self.overruling and self.overruling.result.effect is Effect.DOUBTS:
            doubt = f"{self.main.measures} not measured: {self.why_unmeasured}"
            return "; ".join((doubt, *self._figures(but=self.overruling), *self.main.remarks()))
        return "; ".join((self.main.describe(is_proof=is_proof), *self._figures()))

    def describe_beside_witness(self) -> str:
        """Give a clause for checks that count beside a witness, and did not pass."""
        if self.overruling or self.with_effect(Effect.FAILS):
            return ("it " if self.is_measured else "") + self.describe(is_proof=False)
        return "; ".join((self.main.describe_beside_witness(), *self._figures()))

    def describe_failure(self, kill: str) -> str:
        """Describe a failure in a phrase that follows "it".

        ``kill`` is like "the crash on 3 May".
        """
        if self.with_effect(Effect.FAILS) or any(check.covers_main for check in self.additional):
            return f"{self._failure} during {kill}: {'; '.join(self.remarks())}"
        return self.main.describe_failure(kill)

    def remarks(self) -> Iterator[str]:
        """Yield the figures of all checks, as clauses."""
        yield from self._figures()
        yield from self.main.remarks()

    def _figures(self, but: AdditionalCheck | None = None) -> Iterator[str]:
        return filter(None, (check.describe() for check in self.additional if check is not but))
