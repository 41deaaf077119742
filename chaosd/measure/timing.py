"""When samples are taken. Their times are on the boot clock."""

from datetime import datetime

from chaosd.api_client.clock import ServerClock
from chaosd.measure.client.dial import EVERY
from chaosd.measure.service.check import KillTimes

_BACKOFF_SHARE = 0.01
"""The pause between samples grows to this share of the time since the kill. Results keep their
relative precision, and even a pod that takes an hour is sampled fewer than a thousand times."""


def to_boot(clock: ServerClock, at: datetime) -> float:
    """Convert a time from the ledger to the boot clock."""
    return clock.boot() - (clock.now() - at).total_seconds()


def pause_after(clock: ServerClock, kill: KillTimes | None) -> float:
    """Seconds between two samples, now."""
    return max(EVERY, (clock.boot() - kill.known) * _BACKOFF_SHARE if kill else 0.0)
