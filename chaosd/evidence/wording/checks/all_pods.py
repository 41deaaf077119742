"""The sentences for a kill that took all pods of a workload at once.

Such a kill must cause an outage, so its check (``AllPodsCheck``) never fails. The workload is
judged by its recovery, and by its *witness* (the owner's own test client) if it has one. The result
still shows the figures of chaosd's test requests, and "12 s without a serving pod" beside a pass
would look like a contradiction. So this class adds "an outage is expected when all pods go down".

Results and the report call it through ``CheckWording``, the interface that all wordings share.
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.all_pods import AllPodsCheck
from chaosd.evidence.service_figures import NOT_TESTED
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.ledger.shown import Served
from chaosd.ledger.witnessed import Witnessed

_EXPECTED = "outage is expected when all pods go down"


class AllPodsWording(CheckWording[AllPodsCheck]):
    """Says that the outage was expected. The figures come from the Service check's own wording."""

    @override
    def outcome(self, *, is_proof: bool) -> str:
        """Give the result in a phrase that follows the workload's name."""
        return "lost all its pods, so only its recovery counts"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Excuse the outage in a clause. ``in_full`` is the long form, for the report."""
        outage = self.check.shown.outage
        was_measured = outage is not None and outage.served in (Served.YES, Served.NO)
        if in_full or was_measured:
            return f"an {_EXPECTED}"
        # No figures of the Service follow this clause, so it says why.
        return f"an {_EXPECTED}, so {NOT_TESTED}"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Add no row to the timeline on the kill's page: this check measures nothing."""
        return iter(())

    @property
    @override
    def has_figures(self) -> bool:
        return False

    @override
    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Excuse the outage that the witness saw; None if it saw none."""
        return f"that {_EXPECTED}" if witnessed.outage else None
