"""The API server's clock. chaosd uses no other, so a wrong clock on a node does no harm."""

import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from threading import Lock

_TRUSTED_FOR = 60.0
"""Seconds for which the time in the newest response is trusted."""
_MAX_DISAGREEMENT = timedelta(seconds=5)
"""Two answers that differ by more than this disagree about the time."""
_MAX_ROUND_TRIP = 4.0  # seconds: the time in a slower response is too imprecise
_SECOND = timedelta(seconds=1)  # ``Date`` is cut to whole seconds (RFC 9110, 5.6.7)


def boot_time() -> float:
    """Read CLOCK_BOOTTIME, which counts during suspend, or else the monotonic clock."""
    if hasattr(time, "CLOCK_BOOTTIME"):
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    return time.monotonic()


class ServerClock:
    """The time in the API server's responses, carried forward by this machine's boot clock.

    Until the first response, it is the machine's time. ``speed`` is how fast the server's time runs
    (in the sandbox). Thread-safe.
    """

    def __init__(
        self,
        machine: Callable[[], datetime] = lambda: datetime.now(UTC),
        boot: Callable[[], float] = boot_time,
        speed: float = 1.0,
    ) -> None:
        self._boot = boot
        self._speed = speed
        # Not counted from the boot: at a high speed, that may be before the earliest datetime.
        self._origin = self.boot()
        self._zero = machine()  # the time at the origin
        self._agreed: float | None = None
        self._disagreed: tuple[float, timedelta] | None = None
        self._lock = Lock()

    def now(self) -> datetime:
        """The API server's time, in UTC."""
        return self._zero + timedelta(seconds=self.boot() - self._origin)

    def stamp(self) -> datetime:
        """The API server's time in whole seconds, for people to read."""
        return self.now().replace(microsecond=0)

    def boot(self) -> float:
        """Read the boot clock: seconds that never jump, at the speed of the server's time."""
        return self._boot() * self._speed

    def real(self, seconds: float) -> float:
        """Convert ``seconds`` of this clock to real seconds."""
        return seconds / self._speed

    def doubt(self) -> str | None:
        """Say why the time can't be trusted now; None if it can."""
        boot = self.boot()
        agreed = self._agreed
        disagreed = self._disagreed
        if disagreed is not None and boot - disagreed[0] < _TRUSTED_FOR:
            seconds = disagreed[1].total_seconds()
            return f"answers of the API server disagree about the time by {seconds:.0f} s"
        if agreed is None or boot - agreed > _TRUSTED_FOR:
            return f"the API server has not reported its time for {_TRUSTED_FOR:.0f} s"
        return None

    def synchronize(self, date: datetime, sent: float, received: float) -> None:
        """Adjust the clock to a response's ``Date``. ``sent`` and ``received`` are boot times.

        The time is corrected by no more than the response proves it wrong. If responses disagree,
        the earlier time stays until nothing has confirmed it for a minute. A slow response counts
        only if there is no better one.
        """
        slow = received - sent > _MAX_ROUND_TRIP
        if slow and self._agreed is not None:
            return
        earliest = date - timedelta(seconds=received - self._origin)
        latest = date + _SECOND - timedelta(seconds=sent - self._origin)
        with self._lock:
            error = max(earliest - self._zero, self._zero - latest)
            if self._agreed is not None and error > _MAX_DISAGREEMENT:
                self._disagreed = received, error
                if received - self._agreed <= _TRUSTED_FOR:
                    return
            self._zero = min(max(self._zero, earliest), latest)
            self._agreed = None if slow else received
