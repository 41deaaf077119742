"""Keeps a freeze from passing only because it ended.

In a *freeze*, chaosd pauses a pod's container to imitate a hang, and later *thaws* it. But a real
hang doesn't end. For example, a database has a *witness*, the owner's own client, which tolerates
an outage of 60 s. It waits for all 45 s of a freeze, and so stays within its limit. Only a longer
freeze can show whether another pod would have taken over in time.

The checks of a freeze and of a failover call these functions with a kill's measurements
(``Shown``), to withhold such a pass, and to suggest the *step* that would give a clear result.
"""

from chaosd.config.model import MAX_FREEZE
from chaosd.evidence.coverage import BlindSpot, BlindSpotKind
from chaosd.evidence.next_steps import Step, StepText
from chaosd.ledger.shown import Shown

_THAW_MARGIN = 5.0
"""Seconds by which an outage that only the thaw has ended can seem shorter than the freeze."""


def was_saved_by_thaw(shown: Shown, workload: str) -> bool:
    """Whether a workload's witness stayed within its limit only because the freeze ended."""
    pod, witnessed = shown.frozen_pod, shown.witnesses.get(workload)
    if pod is None or witnessed is None:
        return False
    # A restart, as after a failed liveness probe, would end a real hang too. And a witness beyond
    # its limit wasn't saved at all.
    if pod.restarted or witnessed.is_beyond_tolerance:
        return False
    return bool(witnessed.outage) and witnessed.outage >= pod.held - _THAW_MARGIN


def find_unreached_limit(shown: Shown, workload: str) -> float | None:
    """Return the seconds that a longer freeze must outlast, before a witness can fail or pass it.

    Returns None if this freeze was long enough, or the workload has no witness.
    """
    pod, witnessed = shown.frozen_pod, shown.witnesses.get(workload)
    if pod is None or witnessed is None:
        return None
    # There are two tolerances: the policy's for any caller, and the witness's own.
    limit = max(pod.tolerance, witnessed.tolerance + _THAW_MARGIN)
    if was_saved_by_thaw(shown, workload):
        return limit
    if not pod.is_too_short:
        return None
    # It thawed within even the policy's tolerance. If no freeze can outlast both, ask for that one.
    return limit if limit < MAX_FREEZE.total_seconds() else pod.tolerance


def step_to_outlast(limit: float) -> StepText:
    """Ask for a longer freeze, or for a lower limit if no freeze can be that long."""
    longest = MAX_FREEZE.total_seconds()
    if limit >= longest:
        return Step.TOLERATE_LESS.text(longest=longest)
    return Step.HOLD_LONGER.text(limit=limit)


def untested_hang(workload: str, step: StepText) -> BlindSpot:
    """Return what a freeze left untested if it ended before anything could fail."""
    return BlindSpot(workload, BlindSpotKind.STAYS_DOWN, "a hang that doesn't end", step)
