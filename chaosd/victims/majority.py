"""Whether a StatefulSet keeps a majority of its pods, and its owner's consent if not. Pure.

Its pods may vote, as in Raft, and nothing in Kubernetes says whether they do. Those of some
well-known stores do, whatever their kind. A budget is no consent: ``maxUnavailable: 50%`` is
rounded up, and lets two of three pods go.
"""

from collections.abc import Sequence

from chaosd.k8s import owner_keys
from chaosd.k8s.data import is_voting_store
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reason

STATEFUL_SET = "StatefulSet"
CONSENT = f'the annotation {ALLOW_OUTAGE}: "true" on the workload'


def has_consent(workload: Workload) -> bool:
    """Whether the owner allows an outage. Only the workload's own annotation counts."""
    return owner_keys.has_consent(workload, ALLOW_OUTAGE)


def pods_to_keep(workload: Workload, pods: Sequence[Pod]) -> int:
    """How many Ready pods ``workload`` needs for its majority, or 0. ``pods`` are some of its."""
    desired = workload.desired or 0
    votes = any(is_voting_store(workload.key, pod) for pod in pods[:1])
    # Most pairs are a primary and its follower. To lose the only pod is an outage, with its rules.
    fewest_voters = 2 if votes else 3
    if not (votes or workload.kind == STATEFUL_SET) or has_consent(workload):
        return 0
    return desired // 2 + 1 if desired >= fewest_voters else max(0, desired - 1)


def majority_reason(workload: Workload, pods: Sequence[Pod], left: int) -> Reason | None:
    """Why ``workload`` may not go down to ``left`` Ready pods, or None."""
    left = max(left, 0)
    needed = pods_to_keep(workload, pods)
    if left >= needed:
        return None
    kept = f"{workload.key.kind} {workload.name} would keep {left} of {workload.desired} pods"
    way_out = ": run a third member. With two, a kill" if needed == workload.desired else ", which"
    return Reason(Code.OUTAGE_NOT_ALLOWED, f"{kept} and lose its majority{way_out} needs {CONSENT}")
