"""Warn of what it costs to roll out the patch that a check suggests. Pure."""

from collections.abc import Iterable

from msgspec.structs import replace

from chaosd.evidence.fixes.patches import is_patch, with_note
from chaosd.k8s.patches import STOPS_ALL_PODS
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.shown import Shown


def with_rollout_cost(shown: Shown, workload: str, subjects: Iterable[Subject]) -> Shown:
    """Add a comment to each patch, if a new template takes the killed ``workload`` down."""
    drawn = (each.as_drawn.workload for each in subjects if str(each.workload) == workload)
    if not any(each and each.spec.strategy.is_recreate for each in drawn):
        return shown
    weaknesses = tuple(
        replace(weakness, remedy=with_note(weakness.remedy, STOPS_ALL_PODS))
        if is_patch(weakness.remedy)
        else weakness
        for weakness in shown.weaknesses
    )
    return replace(shown, weaknesses=weaknesses)
