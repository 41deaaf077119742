"""Judges the eviction of a backend by the errors of its callers' users.

For example, ``stock`` has no Ingress, and its health check answers throughout. But the gateway
counts 48 errors for ``cart``, which had none all day. The kill is then at best RECOVERED. Once
:mod:`chaosd.evidence.cascades` has found that this repeats beyond chance, it is NOT SURVIVED.

chaosd doesn't know who calls whom, so any other Service counts as a caller.
"""

from functools import cached_property
from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.coverage import Basis, Coverage
from chaosd.evidence.other_services import find_other_services, is_callers_fault
from chaosd.evidence.weakness_table import FAILS_CALLERS
from chaosd.ledger.shown import Served
from chaosd.ledger.traffic import OtherServices
from chaosd.ledger.witnessed import Witnessed


class OtherServicesCheck(AdditionalCheck):
    """Withholds a pass if other Services had errors, and fails the kill if that repeats."""

    @classmethod
    @override
    def applies_to(cls, main: Check) -> bool:
        return cls(main).others.failing > 0

    @property
    def others(self) -> OtherServices:
        """What the kill's record has of the other Services."""
        return find_other_services(self.main.shown, self.main.workload) or OtherServices()

    @cached_property
    @override
    def result(self) -> AdditionalResult:
        is_own = self.others.repeats and not is_callers_fault(self.main.shown, self.main.workload)
        return AdditionalResult(Effect.FAILS if is_own else Effect.SUSPECTS)

    @override
    def is_excused_by(self, witnessed: Witnessed | None) -> bool:
        """Never: after an outage that a witness tolerates, other Services don't judge the kill."""
        return False

    @override
    def is_cleared_by(self, later: Check, witnessed: Witnessed | None) -> bool:
        return FAILS_CALLERS in later.shown.passed

    @override
    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        # If only these errors failed the kill, the result rests on them, not on test requests.
        if self.result.effect is Effect.FAILS and self.main.result.served is not Served.NO:
            return replace(coverage, basis=Basis.REAL_TRAFFIC, port="")
        return coverage
