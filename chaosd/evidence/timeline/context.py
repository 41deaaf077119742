"""What all rows of a kill's timeline need to know: the kill, and why a measurement may be missing.

The kill's web page builds one :class:`TimelineContext`, and passes it to the code that makes each
row. The times come from *samples*: the test requests and reads that chaosd made during the kill.
They are stored in ``kill.shown.moments``.

Without samples, an empty row would look like "nothing failed". So each gap gets a reason, such as
"there is no result yet" while chaosd is still measuring.
"""

from msgspec import Struct

from chaosd.evidence.judged_figures import judge_figures
from chaosd.evidence.missing_check import explain_missing_check
from chaosd.evidence.timeline.rows import Tone, Unmeasured
from chaosd.history.records import Kill
from chaosd.ledger.shown import Moments

NOT_RECORDED = "the record has no times, because it is from an earlier release or was shortened"


class TimelineContext(Struct, frozen=True):
    """The kill that a timeline shows, and the state of its measurements."""

    kill: Kill
    is_measuring: bool
    """Whether results may still come."""
    only_reported: frozenset[str]
    """The workloads whose witness (the owner's own test client) decides, and not chaosd's check."""

    @property
    def hit_at(self) -> float | None:
        """When the victim was hit, in seconds since the kill began; None if that is unknown."""
        sampled = self.kill.shown.moments.get(self.kill.workload, Moments()).hit
        if sampled is None and self.kill.times:
            return self.kill.times.hit
        return sampled

    @property
    def no_result(self) -> str:
        """Why a result is missing, if no reason is stored."""
        return "there is no result yet" if self.is_measuring else "no result was recorded"

    def missing(self, what: str, why: str) -> Unmeasured:
        """Build the entry for something that the timeline can't show.

        ``why`` applies only if the kill was sampled, and its samples were kept.
        """
        if self.kill.shown.moments:
            return Unmeasured(what, why)
        return Unmeasured(what, self.why_unsampled())

    def why_unsampled(self) -> str:
        """Say in a clause why the kill's record has no times from samples."""
        if self.kill.times is None:
            return NOT_RECORDED
        # The check of the Service has a result. If it sent nothing, it has stored the reason.
        if self.kill.shown.has_service_check:
            checks = (self.kill.shown.outage, *judge_figures(self.kill).checks.values())
            why = next((check.why for check in checks if check and not check.tries), None)
            return why or "no times were recorded"
        if self.is_measuring:
            return self.no_result
        return explain_missing_check(self.kill.kind, self.kill.shown).why

    def failure_tone(self, workload: str) -> Tone:
        """Return the tone (the color) for a row that shows a workload's failed check."""
        # A check that failed is no fault where a witness decides.
        return Tone.NEUTRAL if workload in self.only_reported else Tone.BAD
