"""Measure a kill from outside the cluster: by the API server, and by the caller's URL.

No cluster IP or pod IP is called, because on the user's network it may belong to another machine.
So ``chaosd.io/check-path`` and ``chaosd.io/slow-path`` are ignored.
"""

from msgspec.structs import replace

from chaosd.kill.measurement_plan import DoorPlan, MeasurementPlan
from chaosd.kill.state import KillMeter
from chaosd.ledger.ledger import Intent


def from_outside(plan: MeasurementPlan, url: str | None) -> MeasurementPlan:
    """Change a plan so that nothing is called but ``url``. The owner's paths play no part."""
    subjects = tuple(
        replace(subject, is_remote=True, path=None, slow_path=None, ignored=())
        for subject in plan.subjects
    )
    door = DoorPlan(url=url) if url else None
    return replace(plan, subjects=subjects, front_door=door)


class OutsideMeter:
    """Passes each plan on to ``meter``, as :func:`from_outside` changes it."""

    def __init__(self, meter: KillMeter, url: str | None) -> None:
        self._meter = meter
        self._url = url
        self.baseline_error: str | None = None
        """What was wrong with the URL before the kill, which was then called off."""

    def begin(self, plan: MeasurementPlan, seconds: float) -> str | None:
        """Take the baseline, and return the error that stops the kill."""
        self.baseline_error = self._meter.begin(from_outside(plan, self._url), seconds)
        return self.baseline_error

    def is_sampling(self, intent: Intent) -> bool:
        """Whether the result of the check may still come."""
        return self._meter.is_sampling(intent)

    def is_watching(self, intent: Intent) -> bool:
        """Whether the URL is still being checked."""
        return self._meter.is_watching(intent)
