"""The sentences on errors that a gateway or mesh counted in real traffic during a kill.

chaosd's own test requests can pass while users get errors. So it also reads the counters of
gateways and meshes from Prometheus, and ``RealTrafficCheck`` can fail the kill by them, or leave it
without a result. This class words that check for results and the report.

For example: "Traefik counted 37 errors in 1,100 requests from real users".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.real_traffic import RealTrafficCheck
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import AdditionalWording


class RealTrafficWording(AdditionalWording[RealTrafficCheck]):
    """The words for errors in real traffic."""

    covers_main = False  # a result still says what the test requests saw

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Give the check's own clause, which has the counts. The long form is the same."""
        main = self.check.main
        # A workload with data may have an outage that its witness (the owner's test client)
        # tolerates. Real requests fail during it too.
        if self.check.is_excused_by(main.shown.witnesses.get(main.workload)):
            return "real traffic had errors, which the outage may explain"
        return self.check.result.why

    @property
    @override
    def has_whole_cost(self) -> bool:
        """Whether the errors failed the kill, so that a result omits the Service's figures."""
        return self.check.result.effect is Effect.FAILS

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Add no row to the timeline on the kill's page: scrapes are too far apart."""
        return iter(())

    @property
    @override
    def step_to_measure(self) -> str:
        """What to do if the errors leave the kill without a result."""
        return "read the log of your gateway or mesh for that time, before you repeat the test"
