"""A fast clock that waits for a busy machine."""

import time
from collections.abc import Callable
from datetime import datetime
from threading import Lock
from typing import override

from chaosd.sandbox.server import AcceleratedClock

_SLOW_DOWN = 0.96
_SPEED_UP = 1.01
"""Gently, or a thread that went to sleep at the old pace would wake far too late."""
_MIN_PACE = 0.1


class PacedClock(AcceleratedClock):
    """Runs only as far as `allow` lets it, and slows down if it often has to stop there.

    On a clock that just runs fast, each short stall of the machine is a long gap in the daemon's
    samples, and the kill is "not measured".
    """

    def __init__(
        self, start: datetime, speed: float, monotonic: Callable[[], float] = time.monotonic
    ) -> None:
        super().__init__(start, speed)
        self.pace = speed
        """Its present speed, which is at most ``speed``."""
        self._monotonic = monotonic
        self._read_at = monotonic()
        self._elapsed = 0.0
        self._limit = 0.0
        self._lock = Lock()

    @override
    def elapsed(self) -> float:
        """The real seconds that it would have needed to get here at full speed."""
        with self._lock:
            return self._advance()

    def allow(self, seconds: float) -> None:
        """Let it run for so many of its own seconds from now."""
        with self._lock:
            has_stopped = self._advance() >= self._limit
            pace = self.pace * (_SLOW_DOWN if has_stopped else _SPEED_UP)
            self.pace = min(max(pace, _MIN_PACE), self.speed)
            self._limit = self._elapsed + seconds / self.speed

    def _advance(self) -> float:
        now = self._monotonic()
        passed = (now - self._read_at) * self.pace / self.speed
        self._elapsed = min(self._elapsed + passed, self._limit)
        self._read_at = now
        return self._elapsed
