"""Examine one node for a partial drain. :mod:`chaosd.victims.node.moves` chooses its pods."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.k8s.nodes import STATUS_DRAIN_TAINT, Node
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.ledger.ledger import StepAction
from chaosd.ledger.partial_drain import PartialDrain, SomeWorkloads
from chaosd.reasons import Code, Reason
from chaosd.victims.budgets import budget_reasons
from chaosd.victims.node.blockers import is_left_by_drain
from chaosd.victims.node.contents import read_contents
from chaosd.victims.node.drawn import DrawnNode
from chaosd.victims.node.eligibility import Fleet, NodeFilter
from chaosd.victims.node.fates import note_pods
from chaosd.victims.node.moves import PodChoice, primary_reasons
from chaosd.victims.node.outages import foresee_outages
from chaosd.victims.node.recovery import pool_lock
from chaosd.victims.target import Examined, Impact, Scope, node_victim
from chaosd.victims.workloads import pods_on, read_workload_object

type _PodsByWorkload = Mapping[WorkloadKey, Sequence[Pod]]


def examine_partial_drain(
    reads: ClusterClient, scope: Scope, own: str, name: str, drawn: DrawnNode
) -> Examined:
    """Apply the rules about the node itself, and choose the pods that move. Raises CallFailed."""
    node = reads.node(name)
    if node is None:
        return Examined((Reason(Code.GONE, f"there is no node {name}"),))
    pods = pods_on(reads, name)
    rules = NodeFilter(scope.configuration, scope.policy, scope.now)
    if reasons := (*rules.reasons(node), *primary_reasons(pods)):
        return Examined(reasons)
    evictable = sorted((pod for pod in pods if not is_left_by_drain(pod)), key=str)
    if reasons := drawn.read_karpenter_vetoes(node, evictable):
        return Examined(reasons)
    owned = read_contents(reads, evictable, lambda *_: False).owned
    by_workload: dict[WorkloadKey, list[PlacedPod]] = {}
    for pod, (_, key) in zip(evictable, owned, strict=True):
        if key:
            by_workload.setdefault(key, []).append(pod)
    workloads = {key: reads.workload(key) for key in by_workload if key.kind in reads.kinds}
    choice = PodChoice(reads, scope, own, name, drawn)
    for key, own_pods in by_workload.items():
        choice.add(key, workloads.get(key), own_pods)
    node_pods = note_pods(node, pods, owned)
    if not choice.moving:
        return Examined((choice.why_nothing_moves(),), staying=choice.staying, node_pods=node_pods)
    # Only now, because an attempt may examine 50 nodes, and this lists all of them.
    if reasons := drawn.fleet.reasons(node):
        return Examined(reasons)
    for key in by_workload.keys() - workloads.keys():
        with suppress(CallFailed):  # its pods stay, so it must not spare the node
            workloads[key] = read_workload_object(reads, key, by_workload[key][0])
    plan = _plan(scope, node, drawn.fleet, choice, _read_full_drain(drawn, by_workload, workloads))
    return replace(plan, node_pods=node_pods)


def _read_full_drain(
    drawn: DrawnNode, pods: _PodsByWorkload, workloads: Mapping[WorkloadKey, Workload | None]
) -> PartialDrain:
    """Foresee what the eviction of all these pods would run into."""
    namespaces = dict.fromkeys(key.namespace for key in pods)
    budgets = [budget for namespace in namespaces for budget in drawn.read_budgets(namespace)]
    owned = [(pod, key) for key in pods for pod in pods[key]]
    blocking = {str(key) for pod, key in owned if budget_reasons(pod, budgets)}
    taken_down = foresee_outages(owned, workloads, budgets).keys() - blocking
    return PartialDrain(len(owned), SomeWorkloads.of([*blocking]), SomeWorkloads.of([*taken_down]))


def _plan(
    scope: Scope, node: Node, fleet: Fleet, choice: PodChoice, drain: PartialDrain
) -> Examined:
    """Combine the chosen evictions into one action that begins with the taint."""
    rules = scope.policy.node
    pool = fleet.pool_of(node)
    victim = node_victim(node, STATUS_DRAIN_TAINT if rules.status_taint else "")
    evictions = choice.moving.values()
    return Examined(
        victim=victim,
        impact=Impact(
            pods=tuple(pod for eviction in evictions for pod in eviction.impact.pods),
            workloads=tuple(choice.moving),
            nodes=(node.name,),
            locks=(f"{NODE}/{node.name}", pool_lock(rules.pool, pool)),
        ),
        desired=fleet.ready_in_pool(pool),
        first=StepAction.TAINT,
        undoes=victim,
        drill=1,  # see Intent.is_partial_drain
        with_data=tuple(name for eviction in evictions for name in eviction.with_data),
        claims=tuple(claim for eviction in evictions for claim in eviction.claims),
        witnesses=dict(pair for eviction in evictions for pair in eviction.witnesses.items()),
        partial=drain,
        chosen={name: each.victim.uid for name, each in choice.moving.items() if each.victim},
        staying=choice.staying,
    )
