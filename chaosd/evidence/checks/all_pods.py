"""The check for the loss of all pods, which must cost an outage and so can't fail for one.

For example, all three pods of a database are crashed at once. If they come back, that is RECOVERED.
It is SURVIVED only if a witness has read its data back.
"""

from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.base import BesideWitness, Check
from chaosd.evidence.coverage import Basis, Coverage, unchecked_callers
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Served, ServiceCheck
from chaosd.ledger.witnessed import Witnessed


class AllPodsCheck(Check):
    """Passes every loss of all pods. It can't fail, and so it proves nothing."""

    @override
    def judge(self) -> ServiceCheck:
        return ServiceCheck(Served.YES)

    @property
    @override
    def could_have_failed(self) -> bool:
        return False

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        has_read_back = witnessed.lost is not None
        return replace(super().beside(witnessed), is_replaced=True, is_proof=has_read_back)

    @classmethod
    @override
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> None:
        return None

    @property
    @override
    def coverage(self) -> Coverage:
        spots = unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)
        return Coverage(Basis.NOTHING, blind_spots=tuple(spots))
