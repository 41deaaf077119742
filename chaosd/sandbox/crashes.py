"""When a kubelet restarts a container that has crashed.

https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#container-restarts
"""

from dataclasses import dataclass
from datetime import datetime, timedelta

_FIRST_BACK_OFF = timedelta(seconds=10)
_MAX_BACK_OFF = timedelta(minutes=5)
_FORGOTTEN_AFTER = timedelta(minutes=10)


@dataclass(frozen=True, slots=True)
class Crash:
    """A container's process died `at` that time. The kubelet reports it a `delay` later."""

    at: datetime
    delay: timedelta
    back_off: timedelta

    @property
    def noticed_at(self) -> datetime:
        """Until then the pod's status says that the container runs and is ready."""
        return self.at + self.delay

    @property
    def restart_at(self) -> datetime:
        """When the next container runs."""
        return self.noticed_at + self.back_off + self.delay


def next_back_off(previous: Crash | None, now: datetime) -> timedelta:
    """The restart delay: 0, then 10 s, 20 s and so on. It resets after a while without crashes."""
    if previous is None or now - previous.at > _FORGOTTEN_AFTER:
        return timedelta(0)
    return min(max(_FIRST_BACK_OFF, 2 * previous.back_off), _MAX_BACK_OFF)
