"""Keeps a freeze from passing only because it ended.

A real hang doesn't end. For example, a database's witness tolerates 60 s, and waits for all 45 s of
a freeze. It stayed within its limit, but only a longer freeze can show whether it would have.
"""

from chaosd.config.model import MAX_FREEZE
from chaosd.evidence.coverage import Blind, BlindSpot
from chaosd.evidence.steps import Step, StepText
from chaosd.ledger.shown import Shown

_THAW_MARGIN = 5.0
"""Seconds by which an outage that only the thaw has ended can seem shorter than the freeze."""


def was_saved_by_thaw(shown: Shown, workload: str) -> bool:
    """Whether a workload's witness stayed within its limit only because the freeze ended."""
    pod, witnessed = shown.frozen_pod, shown.witnesses.get(workload)
    if pod is None or witnessed is None or pod.restarted or witnessed.is_beyond_tolerance:
        return False
    return bool(witnessed.outage) and witnessed.outage >= pod.held - _THAW_MARGIN


def find_unreached_limit(shown: Shown, workload: str) -> float | None:
    """Return the time that a longer freeze must outlast, before a witness can fail or pass it."""
    pod, witnessed = shown.frozen_pod, shown.witnesses.get(workload)
    if pod is None or witnessed is None:
        return None
    limit = max(pod.tolerance, witnessed.tolerance + _THAW_MARGIN)
    if was_saved_by_thaw(shown, workload):
        return limit
    if not pod.is_too_short:
        return None
    return limit if limit < MAX_FREEZE.total_seconds() else pod.tolerance


def step_to_outlast(limit: float) -> StepText:
    """Ask for a longer freeze, or for a lower limit if no freeze can be that long."""
    longest = MAX_FREEZE.total_seconds()
    if limit >= longest:
        return Step.TOLERATE_LESS.text(longest=longest)
    return Step.HOLD_LONGER.text(limit=limit)


def untested_hang(workload: str, step: StepText) -> BlindSpot:
    """Return the blind spot of a freeze that ended before anything could fail."""
    return BlindSpot(workload, Blind.STAYS_DOWN, "a hang that doesn't end", step)
