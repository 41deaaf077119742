"""The clock and the pace of a kill's samples, for all samplers.

Samples are timed on the *boot clock*, in seconds that never jump. The ledger, in which kills are
recorded, has the API server's time of day instead. Samples are taken ten times a second around the
kill, and less often the longer ago it was.
"""

from datetime import datetime

from chaosd.api_client.clock import ServerClock
from chaosd.measure.client.dial import SECONDS_BETWEEN_TRIES
from chaosd.measure.service.kept_serving import KillTimes

_BACKOFF_SHARE = 0.01
"""The pause between samples grows to this share of the time since the kill. Results keep their
relative precision, and even a pod that takes an hour is sampled fewer than a thousand times."""


def to_boot(clock: ServerClock, at: datetime) -> float:
    """Convert a time from the ledger to the boot clock."""
    return clock.boot() - (clock.now() - at).total_seconds()


def pause_after(clock: ServerClock, kill: KillTimes | None) -> float:
    """Return the seconds to wait before the next sample. ``kill`` is None before the kill."""
    seconds_since_kill = clock.boot() - kill.confirmed_at if kill else 0.0
    return max(SECONDS_BETWEEN_TRIES, seconds_since_kill * _BACKOFF_SHARE)
