"""Adds up what a kill cost an etcd cluster: the time without a leader, and the longest read outage.

From the kill until its recovery or deadline, :mod:`chaosd.daemon.etcd_meter` asks the cluster two
things, ten times a second: does it answer a linearizable read (which needs a quorum), and who
leads? Each answer is added to :class:`Reads` or :class:`Leaders`. These are immutable running
totals, so no sample is kept. :func:`sum_up` turns both into the ``EtcdCost`` of the kill's record.

Nothing here waits or judges. Times are seconds of a clock that never jumps.
"""

from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger.ledger import EtcdCost


class Reads(Struct, frozen=True):
    """The running totals of the test reads. A *gap* is the time from one answer to the next."""

    answered_at: float
    """When the last read was answered; at first, when the sampling began."""
    is_failing: bool = False
    """Whether a read has failed since ``answered_at``."""
    count: int = 0
    failed: int = 0
    longest_gap_seconds: float = 0.0
    """The longest gap that had a failed read in it, and has ended."""

    def add_answer(self, at: float) -> Reads:
        """Count a read that was answered. It ends the current gap."""
        return Reads(at, False, self.count + 1, self.failed, self.longest_gap_until(at))

    def add_failure(self) -> Reads:
        """Count a read that failed."""
        return replace(self, is_failing=True, count=self.count + 1, failed=self.failed + 1)

    def longest_gap_until(self, now: float) -> float:
        """Return the longest gap with a failed read in it, including one that still lasts."""
        # A gap without a failed read is only a pause between two samples.
        current_gap = now - self.answered_at if self.is_failing else 0.0
        return max(self.longest_gap_seconds, current_gap)


class Leaders(Struct, frozen=True):
    """The running totals of the samples of who leads."""

    leader: str | None
    """The member ID of the last leader that was seen. It stays while there is none."""
    lost_at: float | None = None
    """Since when there has been no leader; None while there is one."""
    count: int = 0
    changes: int = 0
    """How often another member took over."""
    leaderless_seconds: float = 0.0
    """The sum of the times without a leader that have ended."""

    def add_leader(self, leader: str, at: float) -> Leaders:
        """Count a sample in which the member with this ID led."""
        has_changed = self.leader is not None and self.leader != leader
        changes = self.changes + 1 if has_changed else self.changes
        return Leaders(leader, None, self.count + 1, changes, self.leaderless_until(at))

    def add_no_leader(self, at: float) -> Leaders:
        """Count a sample in which no member led."""
        lost_at = at if self.lost_at is None else self.lost_at
        return replace(self, lost_at=lost_at, count=self.count + 1)

    def leaderless_until(self, now: float) -> float:
        """Return all seconds without a leader, including a time that still lasts."""
        return self.leaderless_seconds + (0.0 if self.lost_at is None else now - self.lost_at)


def sum_up(reads: Reads, leaders: Leaders, now: float) -> EtcdCost | None:
    """Return the kill's cost until ``now``; None unless both reads and leaders were sampled."""
    if not reads.count or not leaders.count:
        return None
    return EtcdCost(
        leaderless=round(leaders.leaderless_until(now), 3),
        read_gap=round(reads.longest_gap_until(now), 3),
        reads=reads.count,
        failed=reads.failed,
        leader_changes=leaders.changes,
    )
