"""The main check of a leader's kill: did the workload have a leader again in time?

Without a leader, some outage is unavoidable, so test requests can't judge this kill. The time to a
new leader does, which chaosd has stored as a ``Failover``. For example, with a Lease of 15 s,
another pod must hold it within 35 s: twice the Lease, and some slack.

A pass proves little if the victim itself leads again, after a restart or at the end of a *freeze*
(in which chaosd pauses its container, and later *thaws* it). Nor does a new leader show that data
was kept. That takes a *witness*, the owner's own client. What went untested is a *blind spot*, and
has a *step* by which the owner can test it.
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
from chaosd.evidence.coverage import (
    Basis,
    BlindSpot,
    BlindSpotKind,
    Coverage,
    find_unchecked_callers,
)
from chaosd.evidence.next_steps import Step, StepText
from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import SLOW_FAILOVER
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Failover, Served, ServiceCheck, Shown
from chaosd.ledger.witnessed import Witnessed

_STORE_TIME = timedelta(seconds=45)
"""This long after the kill's deadline for recovery, the failover is stored."""
SLACK_SECONDS = 5.0
"""Seconds that are added to each limit. A candidate tries for a Lease only every few seconds."""


class FailoverCheck(Check):
    """Judges by the time until there was a leader again."""

    failure_code = SLOW_FAILOVER
    histogram = "chaosd_failover_seconds"

    @override
    def judge(self) -> ServiceCheck:
        return check_failover(self.shown.failover)

    @property
    def has_same_leader(self) -> bool:
        """Whether the victim was back in time, so that no other pod had to take over."""
        failover = self.shown.failover
        if failover is None or self.result.served is Served.NO:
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
        """Ask for a freeze that is longer than a failover may take, or else for an eviction."""
        limit = failover_limit(failover)
        if limit >= MAX_FREEZE.total_seconds():
            return Step.EVICT_LEADER.text(limit=limit)
        return step_to_outlast(max(limit, find_unreached_limit(self.shown, self.workload) or 0))

    @property
    @override
    def basis(self) -> Basis:
        failover = self.shown.failover
        # If a crashed victim kept the leader's label, only its readiness was timed.
        is_label_stale = failover is not None and failover.is_label_stale
        is_untimed = self.result.served is Served.YES and is_label_stale
        return Basis.FAILOVER if self.is_measured and not is_untimed else Basis.NOTHING

    @property
    @override
    def could_have_failed(self) -> bool:
        # A database elects a leader even after it has lost all its data.
        if self.basis is not Basis.FAILOVER or self.keeps_data:
            return False
        # A real hang doesn't end. So a leader that came back only with the thaw shows nothing,
        # unlike one that was restarted.
        pod = self.shown.frozen_pod
        has_restarted = pod is not None and pod.restarted
        if facts_of(self.kind.action).lasts and self.has_same_leader and not has_restarted:
            return False
        return not was_saved_by_thaw(self.shown, self.workload)

    @property
    @override
    def has_met_failure(self) -> bool:
        # A victim that leads again has shown how fast it restarts, but no failover.
        return not self.has_same_leader

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        slow = self.shown.failover if self.result.served is Served.NO else None
        return BesideWitness(
            tuple(self._list_spots_beside_witness()),
            # A failover that took longer than the owner tolerates counts even beside a witness.
            is_replaced=slow is None or seconds_leaderless(slow) <= witnessed.tolerance,
            is_proof=self._step_to_longer_freeze is None,
        )

    @override
    def over_limit_at(self, tolerated: float) -> float | None:
        failover, hit = self.shown.failover, self.moments.hit
        if failover is None or hit is None:
            return None
        # The victim still led for `kept` seconds after it was hit, as during a preStop hook.
        return hit + failover.kept + max(failover_limit(failover), tolerated)

    @property
    def _step_to_longer_freeze(self) -> StepText | None:
        """The step to a better test, if a freeze was too short for a witness to prove anything."""
        limit = find_unreached_limit(self.shown, self.workload)
        if limit is None:
            return None
        # A short freeze is enough if another pod took over, and clients didn't wait for the thaw.
        has_failed_over = self.basis is Basis.FAILOVER and not self.has_same_leader
        if has_failed_over and not was_saved_by_thaw(self.shown, self.workload):
            return None
        failover = self.shown.failover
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
            spots.append(self._build_spot_of_same_leader())
        spots += find_unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)
        return Coverage(self.basis, blind_spots=tuple(spots))

    def _list_spots_beside_witness(self) -> Iterator[BlindSpot]:
        """Yield the failover as a blind spot, if none happened or it was not measured.

        A witness can't tell which pod answered it.
        """
        # A freeze that was too short for a failover has a step of its own.
        if (step := self._step_to_longer_freeze) and not self.step_after_short_freeze:
            yield untested_hang(self.workload, step)
        if self.has_same_leader:
            yield self._build_spot_of_same_leader()
        elif step := self.step_after_short_freeze:
            yield BlindSpot(self.workload, BlindSpotKind.FAILOVER, "the failover", step)
        elif self.result.served is Served.NOT_MEASURED:
            why = self.result.why
            step = Step.FIX_CAUSE.text(why=why) if why else Step.REPEAT.text()
            yield BlindSpot(self.workload, BlindSpotKind.FAILOVER, "the failover", step)

    def _build_spot_of_same_leader(self) -> BlindSpot:
        """Name the failover as untested, with the step that would force one."""
        failover = self.shown.failover
        # A leader that is replaced or restarted may always be back first. A frozen one stays away.
        if not facts_of(self.kind.action).lasts:
            step = Step.FREEZE_LEADER.text()
        elif failover and failover_limit(failover) >= MAX_FREEZE.total_seconds():
            step = self._step_to_outlast_failover(failover)
        else:
            step = Step.OUTLAST_ELECTION.text()
        return BlindSpot(self.workload, BlindSpotKind.FAILOVER, "the failover", step)


def failover_limit(failover: Failover) -> float:
    """Return for how many seconds a workload may be without a leader."""
    # A leader that is only known by its labels has no Lease, so the policy's tolerance applies.
    return (2 * failover.lease if failover.lease else failover.tolerance) + SLACK_SECONDS


def check_failover(failover: Failover | None) -> ServiceCheck:
    """Judge a failover. It fails only if the workload was seen without a leader for too long."""
    if failover is None:
        return ServiceCheck()
    if failover.why:
        return ServiceCheck(why=failover.why)
    # The limit counts from when the victim stopped leading.
    limit = failover.kept + failover_limit(failover)
    if failover.seconds is not None:
        return ServiceCheck(Served.YES if failover.seconds <= limit else Served.NO)
    # No new leader was seen. That only fails if chaosd watched for long enough.
    if failover.leaderless >= limit:
        return ServiceCheck(Served.NO)
    return ServiceCheck(why=f"it was watched for only {in_seconds(failover.leaderless)}")


def timed_seconds(failover: Failover | None) -> float | None:
    """Return after how many seconds the workload had a leader again; None if that was not seen."""
    return None if failover is None or failover.is_label_stale else failover.seconds


def seconds_leaderless(failover: Failover) -> float:
    """Return for how long the workload was seen without a leader."""
    until = failover.leaderless if failover.seconds is None else failover.seconds
    return max(0.0, until - failover.kept)
