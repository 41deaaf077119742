"""How long the baseline of the owner's path lasts, and how long its requests may take.

All times are on the boot clock, except for timeouts, which are real seconds.
"""

import math
from collections.abc import Mapping, Sequence
from itertools import pairwise

from chaosd.actions import CheckName
from chaosd.kill.measurement_plan import MeasurementPlan
from chaosd.measure.client.dial import SECONDS_BETWEEN_TRIES, TRY_TIMEOUT, Dialer
from chaosd.measure.service.noise import is_hopeless
from chaosd.measure.shutdown.stop_and_start import Sample

LONG_BASELINE = 15.0
"""Seconds before a kill, if a request fails in that time. At 2% errors, three do."""
_MAX_LATE = 20.0
"""Seconds after its scheduled time until which a kill waits. At 30 it is skipped."""
_MAX_TIMEOUT = 5.0
_TIMEOUT_FACTOR = 1.5


def longest_baseline(plan: MeasurementPlan) -> float:
    """Seconds that a baseline with failures may last; 0 if noise ends the check."""
    has_path = any(subject.path is not None for subject in plan.subjects)
    if plan.check is not CheckName.SERVICE or not has_path:
        return 0.0
    return max(0.0, min(LONG_BASELINE, _MAX_LATE - plan.late))


def time_slowest_answer(tries: Sequence[Sample], durations: Mapping[float, float]) -> float:
    """Return the longest of the ``durations``, less any time for which chaosd was stopped in it.

    Such a stop leaves a gap in the ``tries``.
    """
    gaps = (
        (earlier.at, later.at - earlier.at - 2 * SECONDS_BETWEEN_TRIES)
        for earlier, later in pairwise(tries)
    )
    stops = [(since, seconds) for since, seconds in gaps if seconds > 0]
    own = (
        took - sum(seconds for since, seconds in stops if began <= since < began + took)
        for began, took in durations.items()
    )
    return max(own, default=0.0)


class NoisyBaseline:
    """Lengthens a baseline that has failures, up to the time ``until``."""

    def __init__(self, dialer: Dialer, until: float) -> None:
        self._dialer = dialer
        self._until = until
        self._raised_at = -math.inf
        self._has_ended = False
        self.has_failures = False

    @property
    def tries(self) -> list[Sample]:
        """The tries that count. Those from before a longer timeout can't be compared."""
        return [tried for tried in self._dialer.tries() if tried.at >= self._raised_at]

    def is_lengthened(self, now: float) -> bool:
        """Whether the kill should still wait."""
        has_failed = self.has_failures or self._dialer.first_failure is not None
        return has_failed and now < self._until

    @property
    def is_hopeless(self) -> bool:
        return is_hopeless(self.tries)

    def update(self, now: float) -> None:
        """Look at the tries so far. After a timeout, wait longer, to learn how slow answers are."""
        tries = self.tries
        self.has_failures |= any(tried.error for tried in tries)
        has_tail = any(it.has_hung for it in tries) and any(it.is_served for it in tries)
        if has_tail and self._raised_at == -math.inf and now + _MAX_TIMEOUT < self._until:
            self._dialer.timeout = _MAX_TIMEOUT
            self._raised_at = now

    def end(self) -> None:
        """Derive the timeout for the kill from the slowest answer so far, once."""
        if self._has_ended:
            return
        self._has_ended = True
        slowest = time_slowest_answer(self._dialer.tries(), self._dialer.durations())
        derived = round(_TIMEOUT_FACTOR * slowest, 1)
        self._dialer.timeout = min(max(TRY_TIMEOUT, derived), _MAX_TIMEOUT)
