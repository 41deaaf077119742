"""What a kill cost an etcd cluster, added up from samples. Times are seconds of a steady clock."""

from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger.ledger import EtcdCost


class Reads(Struct, frozen=True):
    """The linearizable reads so far. ``is_failing``: one failed since ``answered_at``."""

    answered_at: float
    is_failing: bool = False
    count: int = 0
    failed: int = 0
    longest_gap: float = 0.0

    def add_answer(self, at: float) -> Reads:
        return Reads(at, False, self.count + 1, self.failed, self.gap_until(at))

    def add_failure(self) -> Reads:
        return replace(self, is_failing=True, count=self.count + 1, failed=self.failed + 1)

    def gap_until(self, now: float) -> float:
        """The longest gap with a failed read in it, including one that still lasts."""
        return max(self.longest_gap, now - self.answered_at if self.is_failing else 0.0)


class Leaders(Struct, frozen=True):
    """Who led so far. ``leader`` is the id of the last one that was seen, and ``lost_at`` since
    when there is none."""

    leader: str | None
    lost_at: float | None = None
    count: int = 0
    changes: int = 0
    leaderless: float = 0.0

    def add_leader(self, leader: str, at: float) -> Leaders:
        changes = self.changes + (self.leader not in (None, leader))
        return Leaders(leader, None, self.count + 1, changes, self.leaderless_until(at))

    def add_no_leader(self, at: float) -> Leaders:
        lost_at = at if self.lost_at is None else self.lost_at
        return replace(self, lost_at=lost_at, count=self.count + 1)

    def leaderless_until(self, now: float) -> float:
        """All the time without a leader, including one that still lasts."""
        return self.leaderless + (0.0 if self.lost_at is None else now - self.lost_at)


def sum_up(reads: Reads, leaders: Leaders, now: float) -> EtcdCost | None:
    """The cost until ``now``; None unless both were sampled."""
    if not reads.count or not leaders.count:
        return None
    return EtcdCost(
        leaderless=round(leaders.leaderless_until(now), 3),
        read_gap=round(reads.gap_until(now), 3),
        reads=reads.count,
        failed=reads.failed,
        leader_changes=leaders.changes,
    )
