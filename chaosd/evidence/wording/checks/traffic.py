"""Tells an owner that their gateway or mesh counted errors during a kill that seemed to pass.

For example: "real traffic had more errors than this kill explains".
"""

from __future__ import annotations

from collections.abc import Iterator

from chaosd.evidence.checks.traffic import RealTrafficCheck
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import AdditionalWording


class RealTrafficWording(AdditionalWording[RealTrafficCheck]):
    """The words for errors in real traffic. Counters have no times, so there is no timeline."""

    covers_main = False

    def cost(self, *, in_full: bool = False) -> str:
        main = self.check.main
        if self.check.is_excused_by(main.shown.witnesses.get(main.workload)):
            return "real traffic had errors, which the outage may explain"
        return self.check.result.why

    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return iter(())

    @property
    def step_to_measure(self) -> str:
        return "read the log of your gateway or mesh for that time, before you repeat the test"
