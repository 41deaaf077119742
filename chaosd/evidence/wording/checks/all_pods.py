"""Tells an owner that the outage after the loss of all pods was expected, and isn't judged.

Otherwise "12 s without a serving pod" beside a pass would look like a contradiction.
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.all_pods import AllPodsCheck
from chaosd.evidence.figures import NOT_TESTED
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.ledger.shown import Served
from chaosd.ledger.witnessed import Witnessed

_EXPECTED = "outage is expected when all pods go down"


class AllPodsWording(CheckWording[AllPodsCheck]):
    """It has no figures. The action's own check gives those."""

    @override
    def outcome(self, *, is_proof: bool) -> str:
        return "lost all its pods, so only its recovery counts"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        outage = self.check.shown.outage
        if in_full or (outage and outage.served in (Served.YES, Served.NO)):
            return f"an {_EXPECTED}"
        return f"an {_EXPECTED}, so {NOT_TESTED}"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return iter(())

    @property
    @override
    def has_figures(self) -> bool:
        return False

    @override
    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        return f"that {_EXPECTED}" if witnessed.outage else None
