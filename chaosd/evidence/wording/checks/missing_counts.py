"""The sentences for a kill that has no pass because its counts of real traffic are missing."""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.missing_counts import MissingCountsCheck
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import AdditionalWording


class MissingCountsWording(AdditionalWording[MissingCountsCheck]):
    """The words for counts that were due, and are missing."""

    covers_main = False  # a result still says what the test requests saw

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Give the reason. The long form is the same."""
        return self.check.result.why

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Add no row to the timeline on the kill's page."""
        return iter(())

    @property
    @override
    def step_to_measure(self) -> str:
        """What to do so that the next kill gets its counts."""
        counted = self.check.counted
        if counted.due:
            return "check that chaosd is running and can query Prometheus, and repeat the test"
        if any(counts.why for counts in counted.sources):
            return "fix that (docs/clear-result.md#count-your-users-errors), and repeat the test"
        return "check that Prometheus scrapes your gateway or mesh, and repeat the test"
