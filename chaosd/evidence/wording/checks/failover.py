"""The sentences on how long a workload had no leader after chaosd killed it, and who took over.

The leader is known by a Lease, or by a label on its pod. ``FailoverCheck`` compares the time
without a leader with a limit, and this class words that for results, the report and the timeline on
a kill's page. For example: "it had no leader for 17 s (the limit is 35 s), until web-1 took over".

One case has no failover to time: a crashed pod keeps the leader's label throughout
(``is_label_stale``). chaosd then knows only when that pod was Ready again, and the words must not
claim that it led.
"""

import math
from collections.abc import Iterator
from typing import override

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.checks.failover import (
    SLACK_SECONDS,
    FailoverCheck,
    check_failover,
    failover_limit,
    seconds_leaderless,
)
from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import (
    Entry,
    Mark,
    Row,
    Shape,
    Tone,
    Unmeasured,
    mark_moment,
    whole_seconds,
)
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.ledger.shown import Failover, Served
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence

_KEPT_LABEL = "the crashed pod kept the leader's label"


class FailoverWording(CheckWording[FailoverCheck]):
    """The words for the kill of a leader."""

    measures = "failover"
    tells_recovery = False  # a leader's pod is often back long before anybody leads

    @property
    def _failover(self) -> Failover:
        """The stored figures, in seconds since the kill; empty if there are none."""
        return self.check.shown.failover or Failover()

    @override
    def outcome(self, *, is_proof: bool) -> str:
        """Give the result in a phrase that follows the workload's name."""
        if self._failover.is_label_stale and self._failover.seconds is not None:
            return "had no failover to time"
        if self.check.result.served is Served.NO:
            return "did not have a leader again in time"
        return "had a leader again in time"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Give the time without a leader, and its limit. ``in_full`` is the report's form."""
        failover = self._failover
        limit = f"(the limit is {failover_limit(failover):g} s)"
        if failover.is_label_stale and failover.seconds is not None:
            ready = f", and was Ready after {in_seconds(failover.seconds)} {limit}"
            if in_full:
                return _KEPT_LABEL + ready
            # The time until it was Ready is only worth telling if it failed the kill.
            has_failed = self.check.result.served is Served.NO
            return f"there was no failover to time: {_KEPT_LABEL}{ready if has_failed else ''}"
        cost = f"it {_describe_gap(failover)} {limit}"
        if failover.is_victim:
            return f"{cost}, until the same pod led again"
        return f"{cost}, until {failover.successor} took over" if failover.successor else cost

    @override
    def details(self) -> Iterator[str]:
        """Yield the report's clauses on where the limit comes from, and on a late handover."""
        failover = self._failover
        if not self.check.is_measured:
            return
        if failover.lease:
            yield f"its Lease lasts {failover.lease:g} s"
        else:
            yield f"the policy's tolerance is {failover.tolerance:g} s"
        # It went on renewing its Lease, as during a preStop hook.
        if failover.kept >= 1:
            yield f"the old leader led for {in_seconds(failover.kept)} after the kill"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield the row "New leader", or a note on why the new leader wasn't seen."""
        result = self.check.result
        if not self.check.is_measured:
            yield Unmeasured("the new leader", result.why or context.no_result)
        elif result.served is Served.NO:
            yield self._leader_row(context, context.failure_tone(self.check.workload))
        elif self._failover.is_label_stale:
            yield Unmeasured("the new leader", _KEPT_LABEL)
        else:
            yield self._leader_row(context, Tone.GOOD)

    def _leader_row(self, context: TimelineContext, tone: Tone) -> Row:
        """Build the row that shows when there was a leader again, as exactly as that is known."""
        failover = self._failover
        note = as_sentence("; ".join((self.cost(in_full=True), *self.details())))
        row = Row("leader", "New leader", "not seen", (), tone, note)
        if failover.seconds is None or failover.is_label_stale:
            return row
        facts = facts_of(context.kill.kind.action)
        # A failover counts from the request of an eviction, and else from the helper's signal.
        origin = 0.0 if facts.removes_pod else context.hit_at
        if origin is None:
            return replace(row, when="no time recorded")
        at = origin + failover.seconds
        # Of a crash, only the time of its confirmation is stored, so `at` is an upper bound.
        if facts.ends_container:
            marks = (Mark(Shape.SOMETIME, failover.seconds, at), *mark_moment(at))
            return replace(row, when=f"by {whole_seconds(math.ceil(at))}", marks=marks)
        return replace(row, when=f"about {whole_seconds(at)}", marks=mark_moment(at))

    @property
    @override
    def has_figures(self) -> bool:
        return self.check.is_stored(self.check.shown)

    @override
    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Say what the figures of a witness (the owner's test client) don't show; else None."""
        failover = self._failover
        # The witness has timed the outage. The gap is news only if it was clearly longer.
        if (
            not failover.is_label_stale
            and seconds_leaderless(failover) > witnessed.outage + SLACK_SECONDS
        ):
            return self.cost()
        return "no other pod took over" if self.check.has_same_leader else None

    @property
    @override
    def gap_beside_witness(self) -> str:
        return "chaosd couldn't time the failover"

    @property
    @override
    def why_unmeasured(self) -> str:
        return self.check.result.why or "chaosd has no record of it"

    @property
    @override
    def step_to_measure(self) -> str | None:
        return self.check.step_after_short_freeze


def describe_leaderless(failover: Failover | None) -> str | None:
    """Give a phrase such as "had no leader for 17 s"; None if no failover was timed."""
    if failover is None or check_failover(failover).served is Served.NOT_MEASURED:
        return None
    return None if failover.is_label_stale else _describe_gap(failover)


def _describe_gap(failover: Failover) -> str:
    # No new leader was seen, so the time is a minimum.
    more = "over " if failover.seconds is None else ""
    return f"had no leader for {more}{in_seconds(seconds_leaderless(failover))}"
