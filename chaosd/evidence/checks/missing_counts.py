"""Withholds the pass of a kill whose counts of real traffic were due, and are missing.

For example, all test requests were answered, but Prometheus was down when chaosd asked it for the
gateway's errors. Those could have failed the kill, so it is NOT MEASURED. Nothing is due without
Prometheus, or for a Service that it has no counter for.

Counts that are still awaited are missing too. So no kill earns a harsher one in the meantime, and
nobody has to record that the wait is over.
"""

from typing import override

from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.ledger.traffic import Counted
from chaosd.ledger.witnessed import Witnessed


class MissingCountsCheck(AdditionalCheck):
    """Doubts a pass if a gateway or mesh may have counted errors that chaosd hasn't seen."""

    @classmethod
    @override
    def applies_to(cls, main: Check) -> bool:
        counted = main.shown.traffic.get(main.workload)
        if counted is None or _find_reason(counted) is None:
            return False
        # Without a witness, a kill with an expected outage has no pass to doubt.
        return main.workload in main.shown.witnesses or not main.is_outage_expected

    @property
    def counted(self) -> Counted:
        """What the kill's record has of the workload's real traffic."""
        return self.main.shown.traffic[self.main.workload]

    @property
    @override
    def result(self) -> AdditionalResult:
        why = f"the errors of real users are unknown, because {_find_reason(self.counted)}"
        return AdditionalResult(Effect.DOUBTS, why=why)

    @override
    def is_excused_by(self, witnessed: Witnessed | None) -> bool:
        """Never: the errors of real users can fail a workload whose witness saw none."""
        return False


def _find_reason(counted: Counted) -> str | None:
    """Say why some or all counts are missing; None if none are."""
    for counts in counted.sources:
        if counts.why:
            return counts.why
        if counts.is_incomplete:
            return f"{counts.source} restarted, or Prometheus didn't scrape it after the kill"
    return "chaosd hasn't received Prometheus' counts" if counted.due else None
