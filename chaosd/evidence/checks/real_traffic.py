"""Judges a kill by the errors that real users got, which chaosd's test requests may have missed.

For example, the health check answers throughout an eviction, but the gateway's metrics count 300
errors in that minute. The kill is then NOT MEASURED. If the next eviction does the same, that one
is NOT SURVIVED.

This is an *additional* check: it sees the kill's ``main`` check, with all stored measurements, and
returns an ``Effect`` on that check's result. :mod:`chaosd.evidence.traffic_rule` has already
decided whether the errors are clear harm, and the main check then has a weakness for them. A
*witness* is the owner's own client of the workload, which times its outages.
"""

from functools import cached_property
from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.coverage import Basis, Coverage
from chaosd.evidence.fixes.real_traffic import describe_briefly
from chaosd.evidence.traffic_findings import describe_other_kill, find_real_errors
from chaosd.evidence.traffic_rule import is_harm_repeated, judge_traffic
from chaosd.evidence.weakness_table import FAILS, KEEPS_FAILING
from chaosd.ledger.shown import Served
from chaosd.ledger.traffic import Counted, RealErrors
from chaosd.ledger.witnessed import Witnessed

_MAY_BE_CHANCE = "That may be chance, but if it happens again, the next test fails"


class RealTrafficCheck(AdditionalCheck):
    """Doubts a pass if real requests failed, and fails the kill if that repeats.

    It never passes one: a gateway doesn't see the callers that bypass it.
    """

    @classmethod
    @override
    def applies_to(cls, main: Check) -> bool:
        if find_real_errors(main.shown, main.workload) is None:
            return False
        # Without a witness, a kill with an expected outage has no pass to doubt.
        return main.workload in main.shown.witnesses or not main.is_outage_expected

    @cached_property
    def _errors(self) -> RealErrors:
        return find_real_errors(self.main.shown, self.main.workload) or RealErrors()

    @property
    def _weakness_code(self) -> str | None:
        """The weakness that the errors amount to; None unless they are this workload's harm."""
        return next(filter(self.main.has_weakness, (KEEPS_FAILING, FAILS)), None)

    @property
    def _counted(self) -> Counted | None:
        """The stored counts. Records of releases up to 0.4.0 have only a conclusion."""
        return self.main.shown.traffic.get(self.main.workload)

    @cached_property
    @override
    def result(self) -> AdditionalResult:
        counted = self._counted
        other_kill = describe_other_kill(counted)
        reading = judge_traffic(counted) if counted else None
        if counted and reading and (self._weakness_code or other_kill):
            errors = describe_briefly(reading.counts)
            # Errors can have other causes, so only harm in two such kills in a row fails one.
            if is_harm_repeated(counted):
                why = f"{errors}. Real requests failed in the previous such test too"
                return AdditionalResult(Effect.FAILS, why=why)
            why = f"{errors}. {other_kill or _MAY_BE_CHANCE}"
        # A weakness without counts is from an old record, which can't show a repeat.
        elif self._weakness_code == KEEPS_FAILING:
            why = "real traffic had more errors than this kill explains"
        elif self._weakness_code:
            why = "real traffic had errors, and the metrics don't show for how long"
        # The errors aren't clear harm, or the workload was only hit by a node's drain.
        else:
            why = f"real traffic had errors that this kill may have caused ({self._errors.why})"
        return AdditionalResult(Effect.DOUBTS, why=why)

    @override
    def is_cleared_by(self, later: Check, witnessed: Witnessed | None) -> bool:
        # Only a kill with enough calm traffic would have shown the errors again.
        return self._weakness_code in later.shown.passed

    @override
    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        # If only real traffic failed the kill, the result rests on that, not on test requests.
        if self.result.effect is Effect.FAILS and self.main.result.served is not Served.NO:
            return replace(coverage, basis=Basis.REAL_TRAFFIC, port="")
        return coverage

    @override
    def is_excused_by(self, witnessed: Witnessed | None) -> bool:
        """Whether the outage that the witness of a workload with data saw explains all errors."""
        main = self.main
        # Only old records say so. Errors beyond `Counted.unavoidable` can't be explained that way,
        # because that allowance already includes the outage.
        if not (self._errors.may_include_outage and main.keeps_data):
            return False
        was_down = main.is_outage_expected or main.result.served is Served.NO
        return bool(was_down and witnessed and witnessed.outage)
