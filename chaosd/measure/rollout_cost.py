"""Warns that applying a suggested patch would take the whole workload down. Pure.

A kill can find weaknesses, and the fix for one (its ``remedy``) is often a patch of the pod
template. Applying that starts a rollout, and with the strategy ``Recreate``, a rollout stops all
pods at once. So before a kill's results (``Shown``) are stored, such patches get a YAML comment
that says so.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from chaosd.evidence.fixes.patches import is_patch, with_note
from chaosd.k8s.patches import STOPS_ALL_PODS
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.shown import Shown


def with_rollout_cost(shown: Shown, workload: str, subjects: Iterable[Subject]) -> Shown:
    """Add the warning to each patch, if the killed ``workload`` has the strategy ``Recreate``.

    ``workload`` is ``namespace/Kind/name``. ``subjects`` are the workloads that were measured,
    each with its object as it was when the victim was drawn.
    """
    drawn = (subject.as_drawn.workload for subject in subjects if str(subject.workload) == workload)
    if not any(manifest and manifest.spec.is_recreate for manifest in drawn):
        return shown
    weaknesses = list(shown.weaknesses)
    for index, weakness in enumerate(weaknesses):
        if is_patch(weakness.remedy):  # other fixes are sentences
            weaknesses[index] = replace(weakness, remedy=with_note(weakness.remedy, STOPS_ALL_PODS))
    return replace(shown, weaknesses=tuple(weaknesses))
