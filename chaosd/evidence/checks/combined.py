"""Holds all checks of one workload in one kill, and remembers which of them decided.

The *main* check belongs to the kind of failure, and usually judges test requests to the workload's
Service. *Additional* checks look elsewhere, and can overrule it. For example, the Service kept
answering, but requests through the load balancer failed. The result is then a failure, and the load
balancer's check is the ``overruling`` one.

:func:`chaosd.evidence.measurement.weigh` decides that, and builds this value. The wording reads it
to describe the check that decided, and the assessment to list the weaknesses.
"""

from msgspec import Struct

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.base import Check
from chaosd.ledger.shown import Served, ServiceCheck, Weakness


class CombinedChecks(Struct, frozen=True, gc=False):
    """The checks of one workload, without its witness (the owner's own client)."""

    main: Check
    result: ServiceCheck
    """Whether the workload passed: the main check's answer, unless another one overruled it."""
    additional: tuple[AdditionalCheck, ...] = ()
    overruling: AdditionalCheck | None = None
    """The additional check that last changed ``result``; None if the main check's stands."""

    def with_effect(self, effect: Effect) -> list[AdditionalCheck]:
        """Return the additional checks that have this effect."""
        return [check for check in self.additional if check.result.effect is effect]

    @property
    def is_measured(self) -> bool:
        """Whether the checks have a result: the workload either passed or failed."""
        return self.result.served in (Served.YES, Served.NO)

    @property
    def failures(self) -> tuple[Weakness, ...]:
        """The weakness of each check that failed and knows its fix, the main check's first."""
        weaknesses = [self.main.failure] if self.main.result.served is Served.NO else []
        weaknesses += [check.result.fix for check in self.with_effect(Effect.FAILS)]
        return tuple(weakness for weakness in weaknesses if weakness)
