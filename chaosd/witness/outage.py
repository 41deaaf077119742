"""The time without a successful write."""

_MIN_GAP_SECONDS = 1.0


class Outage:
    """Adds up the gaps of over a second between successes. ``now`` is monotonic, in seconds."""

    def __init__(self, now: float) -> None:
        self._ended_gaps = 0.0
        self._gap_began = now
        self._has_failed = False

    def succeed(self, now: float) -> None:
        self._ended_gaps = self.seconds(now)
        self._gap_began = now
        self._has_failed = False

    def fail(self) -> None:
        self._has_failed = True

    def excuse(self, began: float, ended: float) -> None:
        """Leave out a time in which the witness didn't run, unless writes were failing already."""
        if not self._has_failed and began - self._gap_began <= _MIN_GAP_SECONDS:
            self._gap_began += ended - began

    def gap(self, now: float) -> float:
        """Return the time since the last success."""
        return now - self._gap_began

    def seconds(self, now: float) -> float:
        """Return the total, with the current gap. It never falls."""
        gap = self.gap(now)
        return self._ended_gaps + (gap if gap > _MIN_GAP_SECONDS else 0.0)
