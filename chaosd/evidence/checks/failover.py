"""Decides whether a workload replaced its leader in time, and describes the result."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.config.model import MAX_FREEZE
from chaosd.evidence.checks.base import REPEAT, Check
from chaosd.evidence.codes import SLOW_FAILOVER
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage, unchecked_callers
from chaosd.evidence.figures import in_seconds
from chaosd.evidence.steps import Step, StepText
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import (
    Entry,
    Mark,
    Row,
    Shape,
    Tone,
    Unmeasured,
    point,
    whole_seconds,
)
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Failover, Served, ServiceCheck, Shown
from chaosd.ledger.witnessed import Witnessed

_NO_RECORD = "chaosd has no record of it"
"""Why a failover was not measured, if no reason is stored."""
_STORE_TIME = timedelta(seconds=45)
"""This long after the deadline, the failover is stored."""
_SLACK = 5.0
"""Seconds. A candidate tries to take a Lease only every few seconds."""


class FailoverCheck(Check):
    """Judges by the time until there was a leader again."""

    measures = "failover"
    failure_code = SLOW_FAILOVER
    histogram = "chaosd_failover_seconds"
    tells_recovery = False  # a leader's pod is often back long before anybody leads

    def judge(self) -> ServiceCheck:
        return check_failover(self.shown.failover)

    @property
    def _is_label_stale(self) -> bool:
        """Whether only the victim's readiness was timed, because it kept the leader's label."""
        return self.shown.failover is not None and self.shown.failover.is_label_stale

    @property
    def _has_same_leader(self) -> bool:
        """Whether the victim was back in time, so that no other pod had to take over."""
        failover = self.shown.failover
        if failover is None or self.judge().served is Served.NO:
            return False
        return failover.is_victim or failover.is_label_stale

    @property
    def _step_after_short_freeze(self) -> StepText | None:
        """The next step if the freeze was too short for a failover.

        It names the hold that is needed, since "longer" would be wrong after an early thaw.
        """
        failover = self.shown.failover
        if failover is None or not failover.was_freeze_too_short:
            return None
        limit = failover_limit(failover)
        if limit >= MAX_FREEZE.total_seconds():
            return Step.EVICT_LEADER.text(limit=limit)
        return Step.HOLD_LONGER.text(limit=limit)

    @property
    def _basis(self) -> Basis:
        is_untimed = self.result.served is Served.YES and self._is_label_stale
        return Basis.FAILOVER if self.is_measured and not is_untimed else Basis.NOTHING

    @property
    def is_proof(self) -> bool:
        """Whether a failover was timed, and the workload keeps no data.

        A store elects a leader even after it has lost all its data.
        """
        return self._basis is Basis.FAILOVER and not self.keeps_data

    def is_replaced_by(self, witnessed: Witnessed) -> bool:
        failover = self.shown.failover
        if failover is None or self.result.served is not Served.NO:
            return True
        return _leaderless(failover) <= witnessed.tolerance

    def over_limit_at(self, tolerated: float) -> float | None:
        failover, hit = self.shown.failover, self.moments.hit
        if failover is None or hit is None:
            return None
        return hit + failover.kept + max(failover_limit(failover), tolerated)

    def is_proven_by(self, witnessed: Witnessed) -> bool:
        return True

    @classmethod
    def is_stored(cls, shown: Shown) -> bool:
        return shown.failover is not None

    @classmethod
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime:
        return max(judged_at, intent.recover_by) + _STORE_TIME

    @property
    def seconds(self) -> float | None:
        return timed_seconds(self.shown.failover)

    @property
    def why_unmeasured(self) -> str:
        return self.result.why or _NO_RECORD

    @property
    def coverage(self) -> Coverage:
        spots = []
        if self._has_same_leader:
            spots.append(self._no_failover())
        spots += unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)
        return Coverage(self._basis, blind_spots=tuple(spots))

    def blind_spots_beside(self, witnessed: Witnessed) -> Iterable[BlindSpot]:
        """Yield the failover as a blind spot, if none happened or it was not measured.

        A witness can't tell which pod answered it.
        """
        if self._has_same_leader:
            yield self._no_failover()
        elif step := self._step_after_short_freeze:
            yield BlindSpot(self.workload, Blind.FAILOVER, "the failover", step)
        elif self.judge().served is Served.NOT_MEASURED:
            step = (
                Step.FIX_CAUSE.text(why=self.result.why) if self.result.why else Step.REPEAT.text()
            )
            yield BlindSpot(self.workload, Blind.FAILOVER, "the failover", step)

    def _no_failover(self) -> BlindSpot:
        step = Step.FREEZE_LEADER.text()
        if facts_of(self.kind.action).lasts:
            step = Step.OUTLAST_ELECTION.text()
        return BlindSpot(self.workload, Blind.FAILOVER, "the failover", step)

    @property
    def has_figures(self) -> bool:
        return self.is_stored(self.shown)

    def describe(self, *, is_proof: bool) -> str:
        return describe_failover(self.shown.failover)

    def cost(self) -> str:
        failover = self.shown.failover
        leaderless = describe_leaderless(failover)
        if failover is None or leaderless is None:
            if self._has_same_leader:
                return "there was no failover to time: the crashed pod kept the leader's label"
            return super().cost()
        cost = f"it {leaderless} (the limit is {failover_limit(failover):g} s)"
        if failover.is_victim:
            return f"{cost}, until the same pod led again"
        return f"{cost}, until {failover.successor} took over" if failover.successor else cost

    @property
    def gap_beside_witness(self) -> str:
        return "chaosd couldn't time the failover"

    @property
    def step_to_measure(self) -> str:
        return self._step_after_short_freeze or REPEAT

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        failover = self.shown.failover
        if (
            failover
            and not failover.is_label_stale
            and _leaderless(failover) > witnessed.outage + _SLACK
        ):
            return self.cost()
        return "no other pod took over" if self._has_same_leader else None

    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        failover = self.shown.failover
        result = self.judge()
        if failover is None or result.served is Served.NOT_MEASURED:
            yield Unmeasured("the new leader", result.why or context.no_result)
        elif result.served is Served.NO:
            yield _leader_row(context, failover, context.failure_tone(self.workload))
        elif failover.is_label_stale:
            yield Unmeasured("the new leader", "the crashed pod kept the leader's label")
        else:
            yield _leader_row(context, failover, Tone.GOOD)


def _leader_row(context: TimelineContext, failover: Failover, tone: Tone) -> Row:
    row = Row("leader", "New leader", "not seen", (), tone, f"It {describe_failover(failover)}.")
    if failover.seconds is None or failover.is_label_stale:
        return row
    facts = facts_of(context.kill.kind.action)
    # A failover counts from the request of an eviction, and else from the helper's signal.
    origin = 0.0 if facts.removes_pod else context.hit
    if origin is None:
        return replace(row, when="no time recorded")
    at = origin + failover.seconds
    if facts.ends_container:  # all that is stored of its time is the confirmation
        marks = (Mark(Shape.SOMETIME, failover.seconds, at), *point(at))
        return replace(row, when=f"by {whole_seconds(math.ceil(at))}", marks=marks)
    return replace(row, when=f"about {whole_seconds(at)}", marks=point(at))


def failover_limit(failover: Failover) -> float:
    """For how many seconds a workload may be without a leader."""
    return (2 * failover.lease if failover.lease else failover.tolerance) + _SLACK


def check_failover(failover: Failover | None) -> ServiceCheck:
    """Judge a failover. It fails only if the workload was seen without a leader for too long."""
    if failover is None:
        return ServiceCheck()
    if failover.why:
        return ServiceCheck(why=failover.why)
    limit = failover.kept + failover_limit(failover)
    if failover.seconds is not None:
        return ServiceCheck(Served.YES if failover.seconds <= limit else Served.NO)
    if failover.leaderless >= limit:
        return ServiceCheck(Served.NO)
    return ServiceCheck(why=f"it was watched for only {in_seconds(failover.leaderless)}")


def timed_seconds(failover: Failover | None) -> float | None:
    """When the workload had a leader again; None if that was not seen."""
    return None if failover is None or failover.is_label_stale else failover.seconds


def _leaderless(failover: Failover) -> float:
    until = failover.leaderless if failover.seconds is None else failover.seconds
    return max(0.0, until - failover.kept)


def describe_leaderless(failover: Failover | None) -> str | None:
    """Say for how long a workload "had no leader"; None if that was not measured."""
    if failover is None or check_failover(failover).served is Served.NOT_MEASURED:
        return None
    if failover.is_label_stale:
        return None
    more = "over " if failover.seconds is None else ""
    return f"had no leader for {more}{in_seconds(_leaderless(failover))}"


def describe_failover(failover: Failover | None) -> str:
    """Describe the result with its figures, in a phrase that follows the workload's name."""
    check = check_failover(failover)
    if failover is None or check.served is Served.NOT_MEASURED:
        return f"failover not measured: {check.why or _NO_RECORD}"
    if failover.lease:
        allowed = f"its Lease lasts {failover.lease:g} s"
    else:
        allowed = f"the tolerance is {failover.tolerance:g} s"
    if failover.kept >= 1:
        allowed += f", and the old leader kept it for {in_seconds(failover.kept)}"
    if failover.seconds is None:
        return f"still had no leader after {in_seconds(failover.leaderless)} ({allowed})"
    if failover.is_label_stale:
        ready = f"was Ready after {in_seconds(failover.seconds)} ({allowed})"
        return f"had no failover to time: the crashed pod kept the leader's label, and {ready}"
    leader = f"was led by {failover.successor}" if failover.successor else "had a leader again"
    if failover.is_victim:
        leader = "was led by the same pod again"
    only = "only " if check.served is Served.NO else ""
    return f"{leader} {only}after {in_seconds(failover.seconds)} ({allowed})"
