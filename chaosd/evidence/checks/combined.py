"""Holds all checks of one workload, and remembers which of them decided.

For example, the Service check has passed, but the front door has failed. The result is then a
failure, and the front door is the ``overruling`` check. ``measurement.weigh`` builds this.
"""

from msgspec import Struct

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.base import Check
from chaosd.ledger.shown import Served, ServiceCheck, Weakness


class CombinedChecks(Struct, frozen=True, gc=False):
    """The checks of one workload, without its witness.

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
