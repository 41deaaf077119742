"""Which replicas have kept up with the primary, and for how long."""

from collections import deque

from chaosd.witness.store import Status
from chaosd.witness.timing import Timing


class Replicas:
    """Compares each replica's position with where the primary was a moment ago.

    The witness's own writes move the primary, so a replica that hangs always falls behind.
    """

    def __init__(self, timing: Timing) -> None:
        self._timing = timing
        self._primary: str | None = None
        self._positions: deque[tuple[float, int]] = deque()
        self._caught_up_since: dict[str, float] = {}

    def observe(self, status: Status, now: float) -> None:
        if status.primary != self._primary or not self.is_known(now):
            self.forget()
        self._primary = status.primary
        positions = self._positions
        positions.append((now, status.position))
        while len(positions) > 1 and now - positions[1][0] >= self._timing.max_lag:
            positions.popleft()
        self._caught_up_since = {
            name: self._caught_up_since.get(name, now)
            for name, position in status.replicas.items()
            if position >= positions[0][1]
        }

    def forget(self) -> None:
        self._positions.clear()
        self._caught_up_since = {}

    def is_known(self, now: float) -> bool:
        """Whether the last status is recent enough to go by."""
        longest = self._timing.status_every + 2 * self._timing.timeout
        return bool(self._positions) and now - self._positions[-1][0] <= longest

    def count_steady(self, now: float) -> int:
        """Return how many replicas have been caught up for long enough. Unknown ones haven't."""
        if not self.is_known(now):
            return 0
        seen_at = self._positions[-1][0]
        needed = self._timing.caught_up_for
        return sum(seen_at - since >= needed for since in self._caught_up_since.values())
