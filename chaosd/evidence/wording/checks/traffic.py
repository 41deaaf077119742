"""Tells an owner that their gateway or mesh counted errors during a kill that seemed to pass.

For example: "Traefik counted 37 errors in 1,100 requests from real users".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.traffic import RealTrafficCheck
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import AdditionalWording


class RealTrafficWording(AdditionalWording[RealTrafficCheck]):
    """The words for errors in real traffic. Scrapes are too far apart for a timeline."""

    covers_main = False

    @override
    def cost(self, *, in_full: bool = False) -> str:
        main = self.check.main
        if self.check.is_excused_by(main.shown.witnesses.get(main.workload)):
            return "real traffic had errors, which the outage may explain"
        return self.check.result.why

    @property
    @override
    def has_whole_cost(self) -> bool:
        return self.check.result.effect is Effect.FAILS

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return iter(())

    @property
    @override
    def step_to_measure(self) -> str:
        return "read the log of your gateway or mesh for that time, before you repeat the test"
