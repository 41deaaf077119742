"""What still serves if a pod goes: the one place that decides it, for every action on pods.

It is asked at the draw, at the last check, while a helper is pending, and while a fault lasts. Only
:class:`TaintedNodes` reads the cluster.

A fault ends even if it has itself made the other pods unready. A freeze that so ends within its
tolerance isn't measured, so ``spareFailed`` doesn't prevent the next one. A broken pod doesn't
serve, and uses one disruption of its budget.
"""

from collections.abc import Collection, Sequence

from chaosd.actions import facts_of_policy
from chaosd.k8s.pods import Pod
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.majority import majority_reason
from chaosd.victims.tainted_nodes import TaintedNodes
from chaosd.victims.target import Scope
from chaosd.victims.workloads import WorkloadPods


def find_broken_pod(scope: Scope, members: WorkloadPods) -> Pod | None:
    """The workload's pod that chaosd has seen stay broken, unless it was replaced or restarted."""
    broken = scope.broken.get(str(members.workload.key))
    if broken is None:
        return None
    return next((pod for pod in members.pods if broken.is_still(pod) and not pod.finished), None)


def list_serving(scope: Scope, members: WorkloadPods, without: Collection[str] = ()) -> list[Pod]:
    """List the pods that are Ready, stay, and aren't broken, ``without`` those with these UIDs."""
    broken = find_broken_pod(scope, members)
    return [
        pod
        for pod in members.pods
        if pod.ready and not (pod.deleting or pod.finished or pod is broken or pod.uid in without)
    ]


def count_serving(scope: Scope, members: WorkloadPods, without: Collection[str] = ()) -> int:
    """Count the pods of :func:`list_serving`, whatever the taints of their nodes."""
    return len(list_serving(scope, members, without))


def lost_majority_reasons(
    scope: Scope, members: WorkloadPods, victim_uids: Collection[str], nodes: TaintedNodes
) -> Reasons:
    """Why a StatefulSet needs these pods for its majority. Raises CallFailed."""
    remaining = list_serving(scope, members, without=victim_uids)
    if len(remaining) == count_serving(scope, members):
        return ()
    if reason := majority_reason(members.workload, len(remaining)):
        return (reason,)
    return nodes.reasons(members.workload, remaining, at_least=0)


def broken_pod_reasons(scope: Scope, workloads: Sequence[WorkloadPods], victim_uid: str) -> Reasons:
    """A workload with a broken pod is unhealthy. Only that pod's eviction helps it."""
    reasons = []
    for members in workloads:
        broken = find_broken_pod(scope, members)
        if broken and not (broken.uid == victim_uid and facts_of_policy(scope.policy).removes_pod):
            detail = (
                f"pod {broken.name} stayed broken after a cut. Delete it, or run chaosd forgive"
                f" {members.workload.key}"
            )
            reasons.append(Reason(Code.BROKEN_POD, detail))
    return tuple(reasons)


def outage_reasons(
    scope: Scope,
    members: WorkloadPods,
    siblings: Sequence[WorkloadPods],
    victim_uid: str,
    desired: int,
    nodes: TaintedNodes,
) -> Reasons:
    """Why the workload can't do without this one pod now. Raises CallFailed.

    ``siblings`` can take over for it. ``desired`` is how many pods it wanted at the draw.
    """
    if broken := broken_pod_reasons(scope, (members, *siblings), victim_uid):
        return broken
    remaining = list_serving(scope, members, without=[victim_uid])
    left = len(remaining)
    others_wanted = max(desired, members.workload.desired or 0) - 1
    # An isolated pod's locks and delayed writes can hurt the others, which must carry its load.
    if facts_of_policy(scope.policy).isolates and left < others_wanted:
        return (Reason(Code.NOT_ALL_READY, f"{left} of the {others_wanted} other pods are Ready"),)
    is_only_pod = others_wanted < 1 and not siblings
    if is_only_pod and scope.policy.select.min_replicas <= 1:
        return ()
    of_siblings = [pod for sibling in siblings for pod in list_serving(scope, sibling)]
    if not (remaining or of_siblings):
        return (Reason(Code.LAST_SERVING_POD, f"no other pod of {members.workload.key} serves"),)
    if no_majority := majority_reason(members.workload, left):
        return (no_majority,)
    # Siblings can serve for it, but have no vote in its majority.
    return nodes.reasons(members.workload, remaining + of_siblings) or nodes.reasons(
        members.workload, remaining, at_least=0
    )
