"""Withholds a pass if real users got errors, although chaosd's test requests didn't.

For example, the health check answers throughout an eviction, but the gateway's metrics count 300
errors in that minute. The kill is then NOT MEASURED.
"""

from __future__ import annotations

from functools import cached_property

from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.codes import FAILS, KEEPS_FAILING
from chaosd.evidence.traffic_findings import find_real_errors
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.shown import Served
from chaosd.ledger.traffic import RealErrors
from chaosd.ledger.witnessed import Witnessed


class RealTrafficCheck(AdditionalCheck):
    """Doubts a pass if real requests failed. Metrics count errors but don't time them.

    So they never fail a kill: single lost requests are survivable.
    """

    @classmethod
    def applies_to(cls, main: Check) -> bool:
        if find_real_errors(main.shown, main.workload) is None:
            return False
        # Without a witness, these kills have no pass to doubt.
        return main.workload in main.shown.witnesses or not _is_outage_expected(main)

    @cached_property
    def _errors(self) -> RealErrors:
        return find_real_errors(self.main.shown, self.main.workload) or RealErrors()

    @cached_property
    def result(self) -> AdditionalResult:
        why = f"real traffic had errors that this kill may have caused ({self._errors.why})"
        if self.main.has_weakness(KEEPS_FAILING):
            why = "real traffic had more errors than this kill explains"
        elif self.main.has_weakness(FAILS):
            why = "real traffic had errors, and the metrics don't show for how long"
        return AdditionalResult(Effect.DOUBTS, why=why)

    def is_excused_by(self, witnessed: Witnessed | None) -> bool:
        """Whether the outage that a store's witness saw may explain all errors.

        It can't explain those that were found beyond ``Counted.unavoidable``, which includes it.
        """
        main = self.main
        if not (self._errors.may_include_outage and main.keeps_data):
            return False
        was_down = _is_outage_expected(main) or main.result.served is Served.NO
        return bool(was_down and witnessed and witnessed.outage)


def _is_outage_expected(main: Check) -> bool:
    return main.kind.extent is Extent.ALL or main.result.is_failover
