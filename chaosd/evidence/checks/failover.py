"""Decides whether a workload replaced its leader in time.

Without a leader, some outage is unavoidable, so test requests can't judge this kill. The time to a
new leader does. For example, with a Lease of 15 s, another pod must hold it within 35 s: twice the
Lease, and some slack.
"""

from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import override

from chaosd.actions import facts_of
from chaosd.config.model import MAX_FREEZE
from chaosd.evidence.checks.base import BesideWitness, Check
from chaosd.evidence.checks.thaw import (
    find_unreached_limit,
    step_to_outlast,
    untested_hang,
    was_saved_by_thaw,
)
from chaosd.evidence.codes import SLOW_FAILOVER
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage, unchecked_callers
from chaosd.evidence.figures import in_seconds
from chaosd.evidence.steps import Step, StepText
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Failover, Served, ServiceCheck, Shown
from chaosd.ledger.witnessed import Witnessed

_STORE_TIME = timedelta(seconds=45)
"""This long after the deadline, the failover is stored."""
SLACK = 5.0
"""Seconds. A candidate tries to take a Lease only every few seconds."""


class FailoverCheck(Check):
    """Judges by the time until there was a leader again."""

    failure_code = SLOW_FAILOVER
    histogram = "chaosd_failover_seconds"

    @override
    def judge(self) -> ServiceCheck:
        return check_failover(self.shown.failover)

    @property
    def _is_label_stale(self) -> bool:
        """Whether only the victim's readiness was timed, because it kept the leader's label."""
        return self.shown.failover is not None and self.shown.failover.is_label_stale

    @property
    def has_same_leader(self) -> bool:
        """Whether the victim was back in time, so that no other pod had to take over."""
        failover = self.shown.failover
        if failover is None or self.judge().served is Served.NO:
            return False
        return failover.is_victim or failover.is_label_stale

    @property
    def step_after_short_freeze(self) -> StepText | None:
        """The next step if the freeze was too short for a failover.

        It names the hold that is needed, since "longer" would be wrong after an early thaw.
        """
        failover = self.shown.failover
        if failover is None or not failover.was_freeze_too_short:
            return None
        return self._step_to_outlast_failover(failover)

    def _step_to_outlast_failover(self, failover: Failover) -> StepText:
        limit = failover_limit(failover)
        if limit >= MAX_FREEZE.total_seconds():
            return Step.EVICT_LEADER.text(limit=limit)
        return step_to_outlast(max(limit, find_unreached_limit(self.shown, self.workload) or 0))

    @property
    @override
    def basis(self) -> Basis:
        is_untimed = self.result.served is Served.YES and self._is_label_stale
        return Basis.FAILOVER if self.is_measured and not is_untimed else Basis.NOTHING

    @property
    @override
    def could_have_failed(self) -> bool:
        """Whether a failover was timed, and the workload keeps no data.

        A store elects a leader even after it has lost all its data.
        """
        is_timed = self.basis is Basis.FAILOVER and not self.keeps_data
        was_saved = self._has_led_after_thaw or was_saved_by_thaw(self.shown, self.workload)
        return is_timed and not was_saved

    @property
    @override
    def has_met_failure(self) -> bool:
        """A victim that leads again has shown how fast it restarts, but no failover."""
        return not self.has_same_leader

    @property
    def _has_led_after_thaw(self) -> bool:
        """Whether there was a leader again only because the freeze ended, not after a restart."""
        pod = self.shown.frozen_pod
        has_restarted = pod is not None and pod.restarted
        return facts_of(self.kind.action).lasts and self.has_same_leader and not has_restarted

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        failed = self.shown.failover if self.result.served is Served.NO else None
        return BesideWitness(
            tuple(self._missed_by_witness()),
            is_replaced=failed is None or seconds_leaderless(failed) <= witnessed.tolerance,
            is_proof=self._step_to_prove is None,
        )

    @override
    def over_limit_at(self, tolerated: float) -> float | None:
        failover, hit = self.shown.failover, self.moments.hit
        if failover is None or hit is None:
            return None
        return hit + failover.kept + max(failover_limit(failover), tolerated)

    @property
    def _step_to_prove(self) -> StepText | None:
        """The step to a better test, if a witness proves nothing of this freeze.

        A short freeze is enough if another pod took over, and clients didn't wait for the thaw.
        """
        failover = self.shown.failover
        limit = find_unreached_limit(self.shown, self.workload)
        has_failed_over = self.basis is Basis.FAILOVER and not self.has_same_leader
        if limit is None or (has_failed_over and not was_saved_by_thaw(self.shown, self.workload)):
            return None
        if has_failed_over or failover is None:
            return step_to_outlast(limit)
        return self._step_to_outlast_failover(failover)

    @classmethod
    @override
    def is_stored(cls, shown: Shown) -> bool:
        return shown.failover is not None

    @classmethod
    @override
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime:
        return max(judged_at, intent.recover_by) + _STORE_TIME

    @property
    @override
    def seconds(self) -> float | None:
        return timed_seconds(self.shown.failover)

    @property
    @override
    def coverage(self) -> Coverage:
        spots = []
        if self.has_same_leader:
            spots.append(self._no_failover())
        spots += unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)
        return Coverage(self.basis, blind_spots=tuple(spots))

    def _missed_by_witness(self) -> Iterator[BlindSpot]:
        """Yield the failover as a blind spot, if none happened or it was not measured.

        A witness can't tell which pod answered it.
        """
        # A freeze that was too short for a failover has a step of its own.
        if (step := self._step_to_prove) and not self.step_after_short_freeze:
            yield untested_hang(self.workload, step)
        if self.has_same_leader:
            yield self._no_failover()
        elif step := self.step_after_short_freeze:
            yield BlindSpot(self.workload, Blind.FAILOVER, "the failover", step)
        elif self.judge().served is Served.NOT_MEASURED:
            step = (
                Step.FIX_CAUSE.text(why=self.result.why) if self.result.why else Step.REPEAT.text()
            )
            yield BlindSpot(self.workload, Blind.FAILOVER, "the failover", step)

    def _no_failover(self) -> BlindSpot:
        failover = self.shown.failover
        if not facts_of(self.kind.action).lasts:
            step = Step.FREEZE_LEADER.text()
        elif failover and failover_limit(failover) >= MAX_FREEZE.total_seconds():
            step = self._step_to_outlast_failover(failover)
        else:
            step = Step.OUTLAST_ELECTION.text()
        return BlindSpot(self.workload, Blind.FAILOVER, "the failover", step)


def failover_limit(failover: Failover) -> float:
    """For how many seconds a workload may be without a leader."""
    return (2 * failover.lease if failover.lease else failover.tolerance) + SLACK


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


def seconds_leaderless(failover: Failover) -> float:
    """For how long the workload was seen without a leader."""
    until = failover.leaderless if failover.seconds is None else failover.seconds
    return max(0.0, until - failover.kept)
