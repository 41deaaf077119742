"""Virtual time, for tests on the sandbox."""

import threading
from datetime import UTC, datetime, timedelta


class ManualClock:
    """A clock that only moves when told to. Its times are timezone-aware, in UTC."""

    def __init__(self, start: datetime | None = None) -> None:
        self._now = (start or datetime(2026, 1, 5, 9, 0, tzinfo=UTC)).astimezone(UTC)
        self._lock = threading.Lock()

    def now(self) -> datetime:
        """The time last set."""
        return self._now

    def advance(self, by: float | timedelta) -> datetime:
        """Advance by seconds or a timedelta, and return the new time."""
        step = by if isinstance(by, timedelta) else timedelta(seconds=by)
        with self._lock:
            self._now += step
            return self._now

    def set(self, when: datetime) -> None:
        """Jump to `when`, which may lie in the past (a wrong clock is a fault worth testing)."""
        with self._lock:
            self._now = when.astimezone(UTC)

    def sleep(self, seconds: float) -> None:
        """Advance the clock at once instead of waiting."""
        self.advance(seconds)
