"""The check for the loss of all pods.

That must cost an outage, so only the recovery and the data count.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from chaosd.evidence.checks.base import Check
from chaosd.evidence.coverage import Basis, Coverage, unchecked_callers
from chaosd.evidence.figures import NOT_TESTED
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Served, ServiceCheck
from chaosd.ledger.witnessed import Witnessed

_EXPECTED = "an outage is expected when all pods go down"


class AllPodsCheck(Check):
    """Passes every loss of all pods. It can't fail, and so it proves nothing."""

    def judge(self) -> ServiceCheck:
        return ServiceCheck(Served.YES)

    @property
    def is_proof(self) -> bool:
        return False

    def is_replaced_by(self, witnessed: Witnessed) -> bool:
        return True

    def is_proven_by(self, witnessed: Witnessed) -> bool:
        return witnessed.lost is not None

    @classmethod
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> None:
        return None

    @property
    def coverage(self) -> Coverage:
        spots = unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)
        return Coverage(Basis.NOTHING, blind_spots=tuple(spots))

    @property
    def has_figures(self) -> bool:
        return False

    def describe(self, *, is_proof: bool) -> str:
        return "lost all its pods, so only its recovery counts"

    def cost(self) -> str:
        if self.shown.outage and self.shown.outage.served in (Served.YES, Served.NO):
            return _EXPECTED
        return f"{_EXPECTED}, so {NOT_TESTED}"

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        return "that outage is expected when all pods go down" if witnessed.outage else None

    def remarks(self) -> Iterator[str]:
        return iter(())

    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return iter(())
