"""The kubelet's probe loop, step by step. It shares no code or formula with chaosd."""

from collections.abc import Mapping
from typing import Any

STEPS_PER_SECOND = 4


def simulate_probe(probe: Mapping[str, Any], *, hangs: bool) -> float:
    """The longest time from the start of the trouble until the probe has failed, in seconds."""
    period = (probe.get("periodSeconds") or 10) * STEPS_PER_SECOND
    duration = (probe.get("timeoutSeconds") or 1) * STEPS_PER_SECOND if hangs else 0
    threshold = probe.get("failureThreshold") or 3
    steps = (_run(period, duration, threshold, breaks_at) for breaks_at in range(period))
    return max(steps) / STEPS_PER_SECOND


def _run(period: int, duration: int, threshold: int, breaks_at: int) -> int:
    """Checks pass up to the step ``breaks_at``. Like Go's ticker, this keeps one missed tick."""
    now = failures = 0
    has_tick = False
    check_ends = None
    while True:
        has_tick |= now % period == 0
        if check_ends == now:
            check_ends, failures = None, failures + 1
        if failures == threshold:
            return now - breaks_at
        if has_tick and check_ends is None:
            has_tick = False
            if now > breaks_at and duration:
                check_ends = now + duration
            elif now > breaks_at and (failures := failures + 1) == threshold:
                return now - breaks_at
        now += 1
