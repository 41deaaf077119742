"""Whether a StatefulSet keeps a majority of its pods, and its owner's consent if not. Pure.

Its pods may vote, as in Raft, and nothing in Kubernetes says whether they do. A budget is no
consent: ``maxUnavailable: 50%`` is rounded up, and lets two of three pods go.
"""

from chaosd.k8s import owner_keys
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reason

STATEFUL_SET = "StatefulSet"
CONSENT = f'the annotation {ALLOW_OUTAGE}: "true" on the workload'


def has_consent(workload: Workload) -> bool:
    """Whether the owner allows an outage. Only the workload's own annotation counts."""
    return owner_keys.has_consent(workload, ALLOW_OUTAGE)


def pods_to_keep(workload: Workload) -> int:
    """How many Ready pods ``workload`` needs for its majority, or 0. One pod may always go."""
    desired = workload.desired or 0
    if workload.kind != STATEFUL_SET or has_consent(workload):
        return 0
    return max(0, min(desired - 1, desired // 2 + 1))


def majority_reason(workload: Workload, left: int) -> Reason | None:
    """Why ``workload`` may not go down to ``left`` Ready pods, or None."""
    left = max(left, 0)
    if left >= pods_to_keep(workload):
        return None
    kept = f"StatefulSet {workload.name} would keep {left} of {workload.desired} pods"
    return Reason(Code.OUTAGE_NOT_ALLOWED, f"{kept} and lose its majority, which needs {CONSENT}")
