"""Withholds a pass if real users got errors, although chaosd's test requests didn't.

For example, the health check answers throughout an eviction, but the gateway's metrics count 300
errors in that minute. The kill is then NOT MEASURED.
"""

from __future__ import annotations

from functools import cached_property

from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.codes import FAILS, KEEPS_FAILING
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.shown import Served
from chaosd.ledger.witnessed import Witnessed


class RealTrafficCheck(AdditionalCheck):
    """Doubts a pass if real requests failed. Metrics count errors but don't time them.

    So they never fail a kill: single lost requests are survivable.
    """

    @classmethod
    def applies_to(cls, main: Check) -> bool:
        if _describe_errors(main) is None:
            return False
        # Without a witness, these kills have no pass to doubt.
        is_outage_expected = main.kind.extent is Extent.ALL or main.result.is_failover
        return main.workload in main.shown.witnesses or not is_outage_expected

    @cached_property
    def result(self) -> AdditionalResult:
        return AdditionalResult(Effect.DOUBTS, why=_describe_errors(self.main) or "")

    def is_excused_by(self, witnessed: Witnessed | None) -> bool:
        """Whether an earlier release counted the errors, and an outage may explain them all.

        Those releases made no allowance for the outage that a store's witness saw.
        """
        main = self.main
        if main.workload in main.shown.real_errors or not (witnessed and witnessed.outage):
            return False
        if main.kind.extent is Extent.ALL or main.result.is_failover:
            return main.keeps_data
        return main.keeps_data and main.result.served is Served.NO


def _describe_errors(main: Check) -> str | None:
    if main.has_weakness(KEEPS_FAILING):
        return "real traffic had more errors than this kill explains"
    if main.has_weakness(FAILS):
        return "real traffic had errors, and the metrics don't show for how long"
    errors = main.shown.real_errors.get(main.workload)
    return (
        f"real traffic had errors that this kill may have caused ({errors.why})" if errors else None
    )
