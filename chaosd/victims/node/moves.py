"""Choose the pods that a partial drain moves, and check each of them again before its eviction.

A pod moves only if a policy that evicts pods could take it, so the rules are those of
:class:`PodTarget`. This module adds what matters because the pod is to leave its node.

The second check covers the opt-in, vetoes, the owner's list of actions, the budget, the workload's
other pods, and whether another node accepts the pod (:mod:`chaosd.victims.pod.replacement`).
Both checks are estimates, so a replacement may come back to the same node.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from functools import cached_property

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.budgets import Budget
from chaosd.k8s.cloudnative_pg import is_primary
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.nodes import DRAIN_TAINT, DRAIN_TAINTS, STATUS_DRAIN_TAINT, Node
from chaosd.k8s.owner_keys import WITNESS_FOR, read_key
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import Pod, Taint
from chaosd.k8s.scheduling import is_tolerated
from chaosd.k8s.volumes import PersistentVolume
from chaosd.k8s.workloads import Workload
from chaosd.ledger.ledger import Intent, Step
from chaosd.ledger.partial_drain import MAX_CHOSEN
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import several
from chaosd.victims.budgets import budget_reasons, budgets_after_eviction
from chaosd.victims.eligibility import Filter
from chaosd.victims.etcd.placement import declared_pods
from chaosd.victims.node.capacity import MAX_NODES_PER_POD
from chaosd.victims.node.destinations import Destinations
from chaosd.victims.node.drawn import DrawnNode
from chaosd.victims.node.eviction_scope import eviction_scope
from chaosd.victims.opt_in import OptInState
from chaosd.victims.pod.drawn import DrawnWorkload
from chaosd.victims.pod.eviction import recheck_pod
from chaosd.victims.pod.replacement import read_replacement_reasons
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.pod.workers import HasRoute
from chaosd.victims.serving import OutageCheck
from chaosd.victims.target import Candidate, Examined, Scope
from chaosd.victims.unseen import read_budgets
from chaosd.victims.workloads import pods_on, read_namespace_states

_MAX_TRIES_PER_WORKLOAD = 3
_TAINT_EFFECTS = ("NoSchedule", "PreferNoSchedule")
_ONE_OF_EACH = Reason(Code.PARTIAL_DRAIN, "only one pod of each workload moves")
_ONE_OF_FAMILY = Reason(Code.PARTIAL_DRAIN, "a pod of another part of the same service moves")
_ENOUGH = Reason(Code.PARTIAL_DRAIN, f"at most {MAX_CHOSEN} pods move")
_GONE = Reason(Code.GONE, "the pod is gone")


def primary_reasons(pods: Sequence[Pod]) -> Reasons:
    """Return a reason if the taint alone could make an operator move one of a node's pods."""
    primary = next((pod for pod in pods if is_primary(pod) and not pod.finished), None)
    if primary is None:
        return ()
    detail = (
        f"{primary} is a CloudNativePG primary, which the taint alone can move."
        " Only a full drain with node.switchover takes its node"
    )
    return (Reason(Code.NEEDS_SWITCHOVER, detail),)


class PodChoice:
    """Divides the pods of one node into those that move and those that stay.

    Its methods read the cluster, and raise CallFailed.
    """

    def __init__(
        self, reads: ClusterClient, scope: Scope, own: str, node: str, drawn_node: DrawnNode
    ) -> None:
        self._reads = reads
        self._scope = eviction_scope(scope)
        self._rules = Filter(self._scope, own)
        self._target = PodTarget(reads, own, drawn_node.has_route)
        self._node = node
        self._drawn_node = drawn_node
        taint_key = STATUS_DRAIN_TAINT if scope.policy.node.status_taint else DRAIN_TAINT
        # The real taint is only a preference. Pods are chosen so that they needn't come back.
        self._taints = [Taint(taint_key, "an intent", effect) for effect in _TAINT_EFFECTS]
        self._budgets: dict[str, Sequence[Budget]] = {}
        self.moving: dict[str, Examined] = {}
        """The eviction of each chosen pod, by its workload."""
        self.staying: dict[str, Reasons] = {}
        """Why each of the other pods stays, by ``namespace/name``."""

    def add(self, key: WorkloadKey, workload: Workload | None, pods: Sequence[PlacedPod]) -> None:
        """Choose at most one of a workload's ``pods`` on the node."""
        drawn = self._read_if_eligible(key, workload, pods)
        if not isinstance(drawn, DrawnWorkload):
            self.staying |= dict.fromkeys(map(str, pods), drawn)
            return
        rejections: list[Reasons] = []
        for pod in pods:
            reasons = (_ONE_OF_EACH,) if str(key) in self.moving else drawn.reasons(pod)
            if not reasons:
                if len(rejections) < _MAX_TRIES_PER_WORKLOAD:
                    rejections.append(self._try_to_choose(drawn, pod))
                reasons = rejections[-1]
            if reasons:
                self.staying[str(pod)] = reasons

    def _read_if_eligible(
        self, key: WorkloadKey, workload: Workload | None, pods: Sequence[Pod]
    ) -> DrawnWorkload | Reasons:
        """Read all pods of a workload, unless its own object already rules it out."""
        rules = self._rules
        if key.kind not in rules.select.kinds:
            detail = f"only pods of a {' or '.join(rules.select.kinds)} move"
            return (Reason(Code.KIND_NOT_SELECTED, detail),)
        if workload is None:
            return (Reason(Code.GONE, f"there is no {key}"),)
        namespace = self._namespaces.get(key.namespace)
        if reasons := rules.reasons(workload, namespace, pods_opted_in=rules.opted_in(pods)):
            return reasons
        if any(str(key) in each.impact.relatives for each in self.moving.values()):
            return (_ONE_OF_FAMILY,)
        if len(self.moving) >= MAX_CHOSEN:
            return (_ENOUGH,)
        drawn = self._target.read(self._scope, key)
        return (drawn,) if isinstance(drawn, Reason) else drawn

    def _try_to_choose(self, drawn: DrawnWorkload, pod: PlacedPod) -> Reasons:
        """Choose a pod, and charge its budget and its room, or return why it stays."""
        key = drawn.workload.key
        eviction = self._target.examine(self._scope, Candidate(str(pod), key, seen=drawn))
        if eviction.reasons or eviction.victim is None or eviction.victim.uid != pod.uid:
            return eviction.reasons or (_GONE,)
        if pod.namespace not in self._budgets:
            self._budgets[pod.namespace] = read_budgets(self._reads, self._scope, pod.namespace)
        budgets = self._budgets[pod.namespace]
        reasons = _role_reasons(self._scope, pod) or self._read_ties(drawn, pod)
        if reasons := reasons or budget_reasons(pod, budgets):
            return reasons
        destination = self._destinations.find(pod)
        if isinstance(destination, Reason):
            return (destination,)
        eviction = self._scope.screen(eviction) if self._scope.screen else eviction
        if not eviction.reasons:
            self._destinations.take(pod, destination)
            self._budgets[pod.namespace] = budgets_after_eviction(pod, budgets)
            self.moving[str(key)] = eviction
        return eviction.reasons

    def _read_ties(self, drawn: DrawnWorkload, pod: Pod) -> Reasons:
        """Return what ties a pod to its node."""
        if any(is_tolerated(taint, pod.spec.tolerations or ()) for taint in self._taints):
            detail = "it tolerates chaosd's taint, so its replacement could start on the same node"
            return (Reason(Code.PARTIAL_DRAIN, detail),)
        if any(f"{pod.namespace}/{claim}" in self._local_claims for claim in pod.claims):
            return (
                Reason(Code.LOCAL_STORAGE, "a claim bound to a volume that no other node can use"),
            )
        if pod.claims and _shares_claim_only_here(pod, self._pods_here, drawn.pods):
            detail = "it shares a volume with another pod here, which may keep it from other nodes"
            return (Reason(Code.LOCAL_STORAGE, detail),)
        if pod.writable_host_paths:
            return (Reason(Code.LOCAL_STORAGE, "it can write to a hostPath volume"),)
        return ()

    @cached_property
    def _pods_here(self) -> Sequence[Pod]:
        return pods_on(self._reads, self._node)

    @cached_property
    def _volumes(self) -> Sequence[PersistentVolume]:
        return self._reads.volumes_of(self._pods_here)

    @cached_property
    def _destinations(self) -> Destinations:
        return self._drawn_node.find_destinations(self._volumes)

    @cached_property
    def _namespaces(self) -> Mapping[str, OptInState | None]:
        return read_namespace_states(self._reads, self._scope)

    @cached_property
    def _local_claims(self) -> frozenset[str]:
        return self._reads.local_claims(self._volumes)

    def why_nothing_moves(self) -> Reason:
        """Say why no pod was chosen, with the step that would change that."""
        node = self._node
        if not self.staying:
            return Reason(Code.NOTHING_TO_MOVE, f"node {node} has no pod that a drain would evict")
        lacking_opt_in = Counter(
            pod.partition("/")[0]
            for pod, reasons in self.staying.items()
            if all(reason.code is Code.NOT_OPTED_IN for reason in reasons)
        )
        if lacking_opt_in:
            namespace, count = lacking_opt_in.most_common(1)[0]
            opt_in = self._scope.configuration.opt_in
            step = (
                f"A partial drain moves only pods that have opted in. For {several(count, 'pod')}"
                f" here, run: kubectl label namespace {namespace} {opt_in.label}={opt_in.value}"
            )
        else:
            codes = Counter(reasons[0].code for reasons in self.staying.values())
            pod, reasons = max(self.staying.items(), key=lambda item: codes[item[1][0].code])
            step = (
                f"For example, {pod} stays: {reasons[0].clause}."
                f" To see all reasons, run: chaosd explain Node/{node}"
            )
        return Reason(Code.NOTHING_TO_MOVE, f"no pod on node {node} may move. {step}")


def _shares_claim_only_here(pod: Pod, on_node: Sequence[Pod], siblings: Sequence[Pod]) -> bool:
    """Whether a neighbor uses one of the pod's claims, and no sibling on another node does.

    A ReadWriteOnce volume would stay attached here. The replacement would then wait for it on
    another node, even after the drain.
    """
    neighbors = (each for each in on_node if each.namespace == pod.namespace and not each.finished)
    here = {claim for each in neighbors if each.uid != pod.uid for claim in each.claims}
    remote = (each for each in siblings if each.node != pod.node and each.ready)
    elsewhere = {claim for each in remote for claim in each.claims}
    return not (here - elsewhere).isdisjoint(pod.claims)


def _role_reasons(scope: Scope, pod: Pod) -> Reasons:
    """Return a reason for an etcd member or a witness, whose eviction needs a kill of its own."""
    if declared_pods(scope.configuration, [pod]):
        return (Reason(Code.PARTIAL_DRAIN, "it is a member of an etcd cluster"),)
    if read_key(pod, WITNESS_FOR):
        return (Reason(Code.WITNESS_POD, "it is a witness"),)
    return ()


def _as_if_closed(node: Node) -> Node:
    """Harden chaosd's taint: a pod that could only come back is no test of a move."""
    taints = (
        replace(taint, effect="NoSchedule") if taint.key in DRAIN_TAINTS else taint
        for taint in node.taints
    )
    return replace(node, spec=replace(node.spec, taints=tuple(taints)))


def recheck_move(
    reads: ClusterClient,
    scope: Scope,
    own: str,
    intent: Intent,
    step: Step,
    node: Node,
    has_route: HasRoute,
) -> Reasons:
    """Return why a chosen pod must stay after all. Raises CallFailed."""
    scope = eviction_scope(scope)
    drawn = PodTarget(reads, own).read(scope, WorkloadKey.parse(step.workload or intent.workload))
    if isinstance(drawn, Reason):
        return (drawn,)
    pod = next((pod for pod in drawn.pods if pod.uid == step.victim.uid), None)
    if pod is None:
        return (_GONE,)
    check = OutageCheck(reads, scope, drained=node.name)
    return (
        check.one_pod_reasons(drawn, (), pod.uid, drawn.desired)
        or (*drawn.shared(), *drawn.reasons(pod), *_role_reasons(scope, pod))
        or read_replacement_reasons(reads, pod, _as_if_closed(node), MAX_NODES_PER_POD)
        or budget_reasons(pod, read_budgets(reads, scope, pod.namespace))
        or recheck_pod(reads, scope, intent, step, drawn, has_route=has_route)
    )
