"""Whether a workload can do without some of its pods: the one place that decides it.

It is asked for one pod, a ``take`` and a node alike: at the draw, at the last check, while a helper
is pending, and while a fault lasts. Who may consent to an outage differs, so the callers ask that.

A fault ends even if it has itself made the other pods unready. A freeze that so ends within its
tolerance isn't measured, so ``spareFailed`` doesn't prevent the next one. A broken pod doesn't
serve, and uses one disruption of its budget.
"""

from collections.abc import Container, Mapping, Sequence

from chaosd.actions import facts_of_policy
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.nodes import Node
from chaosd.k8s.pinned import find_pins, may_be_pinned
from chaosd.k8s.pods import Pod
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import listed
from chaosd.victims.majority import CONSENT, has_consent, majority_reason, pods_to_keep
from chaosd.victims.tainted_nodes import TaintedNodes
from chaosd.victims.target import Scope
from chaosd.victims.workloads import WorkloadPods


def is_serving(pod: Pod) -> bool:
    """Whether a pod is Ready, and stays."""
    return pod.ready and not (pod.deleting or pod.finished)


def find_broken_pod(scope: Scope, members: WorkloadPods) -> Pod | None:
    """The workload's pod that chaosd has seen stay broken, unless it was replaced or restarted."""
    broken = scope.broken.get(str(members.workload.key))
    if broken is None:
        return None
    return next((pod for pod in members.pods if broken.is_still(pod) and not pod.finished), None)


def list_serving(scope: Scope, members: WorkloadPods, without: Container[str] = ()) -> list[Pod]:
    """List the pods that are Ready, stay, and aren't broken, ``without`` those with these UIDs."""
    broken = find_broken_pod(scope, members)
    return [it for it in members.pods if is_serving(it) and not (it is broken or it.uid in without)]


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


class OutageCheck:
    """Says why a workload needs the pods with some UIDs. Its methods raise CallFailed.

    It reads each node, and the Services for each workload, once, so it serves one decision. The
    other arguments are those of :class:`TaintedNodes`.
    """

    def __init__(
        self,
        reads: ClusterClient,
        scope: Scope,
        drained: str | None = None,
        *,
        is_draw: bool = False,
        known: Mapping[str, Node] = frozendict(),
    ) -> None:
        self._reads = reads
        self._scope = scope
        self._pins: dict[WorkloadKey, dict[str, list[str]]] = {}
        self._nodes = TaintedNodes(reads, scope, drained, is_draw=is_draw, known=known)

    def one_pod_reasons(
        self, members: WorkloadPods, siblings: Sequence[WorkloadPods], uid: str, desired: int
    ) -> Reasons:
        """Why a policy for pods can't take this one. ``desired`` pods were wanted at the draw."""
        scope = self._scope
        if broken := broken_pod_reasons(scope, (members, *siblings), uid):
            return broken
        left = len(list_serving(scope, members, without=[uid]))
        others_wanted = max(desired, members.workload.desired or 0) - 1
        # An isolated pod's locks and delayed writes can hurt the others, which must carry its load.
        if facts_of_policy(scope.policy).isolates and left < others_wanted:
            detail = f"{left} of the {others_wanted} other pods are Ready"
            return (Reason(Code.NOT_ALL_READY, detail),)
        is_only_pod = others_wanted < 1 and not siblings
        if is_only_pod and scope.policy.select.min_replicas <= 1:
            return ()
        is_last = self.last_pod_reasons(members, [uid], siblings=siblings)
        return is_last or self.majority_reasons(members, [uid])

    def last_pod_reasons(
        self,
        members: WorkloadPods,
        uids: Container[str],
        if_none_left: Reasons = (),
        siblings: Sequence[WorkloadPods] = (),
    ) -> Reasons:
        """Why no other pod will serve. ``siblings`` can take over for the workload.

        ``if_none_left`` replaces the usual reason, where some consent would allow that outage.
        """
        key = members.workload.key
        others = [pod for it in (members, *siblings) for pod in list_serving(self._scope, it, uids)]
        if not others:
            return if_none_left or (Reason(Code.LAST_SERVING_POD, f"no other pod of {key} serves"),)
        _, threat = self._nodes.count_kept(others, needed=1)
        if threat:
            detail = f"chaosd found no other pod of {key} to rely on: {threat}"
            return (Reason(Code.LAST_SERVING_POD, detail),)
        return self.pinned_reasons(members, uids)

    def pinned_reasons(self, members: WorkloadPods, uids: Container[str]) -> Reasons:
        """Why one of these pods is the last of a Service, though not of its workload."""
        return tuple(reason for uid, reason in self.find_pinned(members).items() if uid in uids)[:1]

    def find_pinned(self, members: WorkloadPods) -> dict[str, Reason]:
        """Return a reason for each pod that a Service is pinned to, by its UID."""
        if has_consent(members.workload) or not any(map(may_be_pinned, members.pods)):
            return {}
        key = members.workload.key
        if key not in self._pins:
            # A tenant chooses the number and the size of selectors, so none is kept.
            services = self._reads.services(key.namespace)
            try:
                selecting = ((each.name, each.spec.selector or {}) for each in services)
                self._pins[key] = find_pins(selecting, members.pods)
            except Forbidden:  # the permission is optional, and `check --cluster` says its use
                self._pins[key] = {}
        pins = self._pins[key]
        return {it.uid: _pinned_reason(it, pins[it.uid]) for it in members.pods if it.uid in pins}

    def majority_reasons(
        self, members: WorkloadPods, uids: Container[str], later: int = 0
    ) -> Reasons:
        """Why too few pods would be left to vote, if ``later`` more go. Siblings have no vote."""
        workload = members.workload
        others = list_serving(self._scope, members, uids)
        if no_majority := majority_reason(workload, members.pods, len(others) - later):
            return (no_majority,)
        # The pods that go later still count here. Each of those steps is checked in its turn.
        kept, threat = self._nodes.count_kept(others, pods_to_keep(workload, members.pods))
        if threat and (no_majority := majority_reason(workload, members.pods, kept)):
            return (Reason(no_majority.code, f"{threat}. Without it, {no_majority.detail}"),)
        return ()


def _pinned_reason(pod: Pod, services: Sequence[str]) -> Reason:
    detail = (
        f"{pod} is the only pod of Service {listed(services)}, which selects it by name or index:"
        f" select by a role label that fails over. Without that, its kill needs {CONSENT}"
    )
    return Reason(Code.OUTAGE_NOT_ALLOWED, detail)
