"""The main check of a kill that takes all of a workload's pods at once.

Such a kill must cost an outage, so failed test requests can't be held against the workload. This
check therefore always passes, and says that its pass proves nothing.

For example, all three pods of a database are crashed at once. If they come back, that is RECOVERED.
It is SURVIVED only if a *witness*, the owner's own client of the database, has read its data back.
"""

from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.base import BesideWitness, Check
from chaosd.evidence.coverage import Basis, Coverage, find_unchecked_callers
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
        # The witness alone decides. `lost` is None if it checks no data, and so proves nothing.
        has_read_back = witnessed.lost is not None
        return replace(super().beside(witnessed), is_replaced=True, is_proof=has_read_back)

    @classmethod
    @override
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> None:
        # This check has no measurement that a result would have to wait for.
        return None

    @property
    @override
    def coverage(self) -> Coverage:
        # Nothing but the recovery was judged, so what its clients got counts as untested.
        spots = find_unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)
        return Coverage(Basis.NOTHING, blind_spots=tuple(spots))
