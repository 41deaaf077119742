"""A clock that a test sets by hand, for threads."""

from datetime import UTC, datetime, timedelta

from chaosd.api_client.clock import ServerClock

START = datetime(2026, 3, 4, 10, 0, tzinfo=UTC)


class Hands(ServerClock):
    """A clock that stands still until it is moved; a second of it takes ``1 / speed`` real ones for
    whoever waits by it."""

    def __init__(self, speed: float = 1.0) -> None:
        self._passed = 0.0
        super().__init__(
            lambda: START + timedelta(seconds=self._passed), lambda: self._passed / speed, speed
        )

    def move(self, seconds: float) -> None:
        """Let time pass."""
        self._passed += seconds
