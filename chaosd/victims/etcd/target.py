"""etcd members as victims: choose one, and kill it or make it transfer leadership."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from typing import override

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Answered, NotSent, ServerFault
from chaosd.config.model import (
    ETCD,
    Action,
    BudgetMode,
    Configuration,
    EtcdCluster,
    MemberRole,
    Policy,
    TargetKind,
)
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.ledger.ledger import NOT_SENT, Intent, Step, StepAction, StepState, Victim
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.budgets import budget_reasons
from chaosd.victims.eligibility import unhealthy_reasons
from chaosd.victims.etcd.clusters import EtcdClusters
from chaosd.victims.etcd.health import MEMBER, Member, choose_next_leader, role_reasons
from chaosd.victims.etcd.placement import peer_port_on, pods_serving
from chaosd.victims.helper_reach import room_reasons, unsupported_node_reasons
from chaosd.victims.hit import Hit
from chaosd.victims.opt_in import label_state, pod_opt_outs, vetoes
from chaosd.victims.platforms import Feature, obstacle_on
from chaosd.victims.pod.eviction import fence_step, read_consent_reasons, recheck_pod, send_step
from chaosd.victims.target import (
    Candidate,
    Examined,
    Impact,
    Recovery,
    Scope,
    Struck,
    Target,
    node_victim,
    pod_victim,
)
from chaosd.victims.unseen import read_budgets, recheck_budgets
from chaosd.victims.withdrawn_images import withdrawn_image_reasons
from chaosd.victims.witness.search import WitnessSearch
from chaosd.victims.workloads import pods_on, read_workload_key, read_workload_object, workload_of

PROGRAM = "etcd"
MARGIN = timedelta(seconds=30)
"""How long after ``strike_by`` a leadership transfer may still take effect."""
_HELPER_ACTIONS = (StepAction.CRASH, StepAction.KILL_PROCESS)


class EtcdTarget(Target):
    """Members of etcd. A declared cluster is a workload, ``Etcd/name``.

    A policy opts clusters in by naming them. A member's pod, workload, namespace or node can still
    veto.
    """

    kind = TargetKind.ETCD

    def __init__(self, reads: ClusterClient, clusters: EtcdClusters) -> None:
        self._reads = reads
        self._clusters = clusters

    @override
    def candidates(self, scope: Scope, only: WorkloadKey | None) -> Iterable[Candidate]:
        clusters = scope.policy.clusters
        if only is None:
            keys = [WorkloadKey("", ETCD, name) for name in dict.fromkeys(clusters)]
            return [Candidate(str(key), key) for key in keys]
        unnamed = Reason(Code.NOT_OPTED_IN, f"policy {scope.policy.name} does not name it")
        return [Candidate(str(only), only, () if only.name in clusters else (unnamed,))]

    @override
    def missing(self, configuration: Configuration, key: WorkloadKey) -> str:
        if configuration.etcd_cluster(key.name) is not None:
            return ""
        names = ", ".join(cluster.name for cluster in configuration.etcd)
        declared = f"declared are: {names}" if names else "none is"
        return f"no etcd cluster {key.name} is declared; {declared}"

    @override
    def victims(self, scope: Scope, candidate: Candidate) -> Sequence[Candidate]:
        """One candidate for each member. A reason against the cluster applies to all of them."""
        key = candidate.workload
        cluster = _require_cluster(scope, candidate.workload)
        health = self._clusters.read_health(cluster, scope.now)
        role = role_of(scope.policy)
        return [
            Candidate(
                f"{cluster.name}/{member.key}",
                key,
                (*health.against, *role_reasons(role, health, member)),
            )
            for member in health.members
        ] or [Candidate(cluster.key, key, health.against)]

    @override
    def examine(self, scope: Scope, candidate: Candidate) -> Examined:
        """Check the cluster, and whatever runs the member. The guard judges the quorum."""
        cluster = _require_cluster(scope, candidate.workload)
        name = candidate.key.partition("/")[2]
        health = self._clusters.read_health(cluster, scope.now)
        member = next((member for member in health.members if member.key == name), None)
        if member is None:
            gone = health.reason(Code.GONE, f"it has no member {name}")
            return Examined(health.against or (gone,))
        node = self._reads.node(member.node) if member.node else None
        pods = self._pods_of(cluster, member, node)
        against = [*health.against, *role_reasons(role_of(scope.policy), health, member)]
        against += [
            reason for pod in pods for reason in read_consent_reasons(self._reads, scope, pod)
        ]
        against += _node_vetoes(scope, node) if node else ()
        if scope.policy.action is Action.MOVE_LEADER:
            victim = Victim("", member.key, member.id, "", member.node or "", MEMBER)
            plan = Examined(victim=victim, first=StepAction.MOVE_LEADER)
        else:
            plan = self._plan_kill(scope, cluster, member, node, pods)
        if node and plan.first in _HELPER_ACTIONS:
            against += unsupported_node_reasons(node)
            against += room_reasons(node, pods_on(self._reads, node.name))
        if reasons := tuple(dict.fromkeys((*against, *plan.reasons))):
            return Examined(reasons)
        keys = (cluster.key, *plan.uids)
        impact = replace(plan.impact, workloads=keys, locks=keys)
        return replace(plan, impact=impact, desired=health.voters)

    def _pods_of(self, cluster: EtcdCluster, member: Member, node: Node | None) -> list[Pod]:
        """The member's declared pod, or else every pod of its node that may be it."""
        if member.pod:
            declared_pod = self._reads.pod(*member.pod.split("/"))
            return [declared_pod] if declared_pod else []
        if node is None:
            return []
        pods = (pod for page in self._reads.pods_on(node.name) for pod in page)
        return pods_serving(node, peer_port_on(cluster, member, node), pods)

    def _plan_kill(
        self,
        scope: Scope,
        cluster: EtcdCluster,
        member: Member,
        node: Node | None,
        pods: Sequence[Pod],
    ) -> Examined:
        """Choose how to kill the member, depending on what runs it."""
        if member.pod:
            return (
                self._plan_pod_kill(scope, pods[0], node)
                if pods
                else _refuse(member, "its pod is gone")
            )
        port = peer_port_on(cluster, member, node) if node else None
        if node is None or port is None:
            why = "no node is known to run it, so it can transfer leadership, but not be killed"
            return _refuse(member, f"{why}. If one does, name the members' nodes under nodes")
        if not pods:
            return _plan_process_kill(scope, node, port)
        if len(pods) > 1 or not pods[0].mirror:
            names = " or ".join(map(str, pods))
            return _refuse(member, f"it may run in pod {names}: declare the cluster by pods")
        crash = self._plan_pod_kill(scope, pods[0], node)
        # The guard knows members of endpoints by their nodes.
        return replace(crash, impact=replace(crash.impact, machines=(node.name,)))

    def _plan_pod_kill(self, scope: Scope, pod: Pod, node: Node | None) -> Examined:
        reasons = [*pod_opt_outs(pod, scope.now)]
        if node is None or not node.ready or node.deleting:
            reasons.append(Reason(Code.NODE_NOT_READY, f"the node of {pod} is not Ready"))
        examined = _plan_crash(scope, pod) if pod.mirror else self._plan_eviction(scope, pod)
        return replace(examined, reasons=(*reasons, *examined.reasons))

    def _plan_eviction(self, scope: Scope, pod: Pod) -> Examined:
        """Plan to evict the member's pod, or to delete it under ``pdb: bypass``."""
        if pod.owner is None:
            return Examined((Reason(Code.NO_CONTROLLER, f"nothing would bring back {pod}"),))
        respects_budgets = scope.policy.pdb is not BudgetMode.BYPASS
        owner = workload_of(pod)
        workload = self._reads.workload(owner) if owner.kind in self._reads.kinds else None
        key = read_workload_key(self._reads, pod)
        claimant = (
            workload if key == owner and workload else read_workload_object(self._reads, key, pod)
        )
        budgets = read_budgets(self._reads, scope, pod.namespace) if respects_budgets else ()
        hits = [Hit.of(facts_of(Action.EVICT), scope.policy, claimant, [pod])] if claimant else []
        claims, unguarded = WitnessSearch(self._reads).claims(hits)
        withdrawn = (reason for hit in hits for reason in withdrawn_image_reasons(hit))
        unhealthy = unhealthy_reasons(workload) if workload else ()
        return Examined(
            (*unhealthy, *budget_reasons(pod, budgets), *unguarded, *withdrawn),
            pod_victim(pod),
            Impact(pods=(str(pod),)),
            first=StepAction.EVICT if respects_budgets else StepAction.DELETE,
            uids={str(owner): workload.uid if workload else pod.owner.uid},
            claims=claims,
        )

    @override
    def recheck(self, scope: Scope, intent: Intent, step: Step) -> Examined:
        """Check that the member still has the wanted role, and that its cluster is healthy."""
        victim = step.victim
        cluster = _require_cluster(scope, WorkloadKey.parse(intent.workload))
        self._clusters.learn(scope.configuration)
        is_on_node = cluster.pods is None and step.action in _HELPER_ACTIONS
        health = self._clusters.read_health(cluster, scope.now, nodes=is_on_node)
        node = self._reads.node(victim.node) if victim.node else None
        host = node if is_on_node else None
        member = next(
            (member for member in health.members if self._is_victim(cluster, member, victim, host)),
            None,
        )
        if member is None:
            detail = "the victim matches no member, so its role is unknown"
            return Examined((health.reason(Code.ETCD_ROLE, detail),))
        reasons = (*health.against, *role_reasons(role_of(scope.policy), health, member))
        reasons += _node_vetoes(scope, node) if node else ()
        if victim.kind == MEMBER:
            for pod in self._pods_of(cluster, member, node):
                reasons += read_consent_reasons(self._reads, scope, pod)
        elif victim.kind != NODE:
            reasons += recheck_pod(self._reads, scope, intent, step, is_member=True)
        if step.action is StepAction.EVICT and not reasons:
            reasons = recheck_budgets(self._reads, scope, intent, step)
        return Examined(reasons, victim)

    def is_victim_down(self, scope: Scope, intent: Intent, step: Step) -> bool:
        """Whether the member on the victim's node has stopped answering."""
        cluster = _require_cluster(scope, WorkloadKey.parse(intent.workload))
        members = self._clusters.read_health(cluster, scope.now).members
        node = self._reads.node(step.victim.node)
        return any(
            not member.healthy and not member.version
            for member in members
            if self._is_victim(cluster, member, step.victim, node)
        )

    def _is_victim(
        self, cluster: EtcdCluster, member: Member, victim: Victim, node: Node | None
    ) -> bool:
        """``node`` is the victim's, if the member was found by it."""
        if node is None or member.node != node.name:
            return member.id == victim.uid or member.pod == victim.path
        pods = [str(pod) for pod in self._pods_of(cluster, member, node)]
        if victim.kind != NODE:
            return pods == [victim.path]
        process = f"{PROGRAM}:{peer_port_on(cluster, member, node)}"
        return not pods and node.uid == victim.uid and process == victim.container

    @override
    def impact(self, intent: Intent, step: Step) -> Impact:
        impact = super().impact(intent, step)
        cluster = self._declared(intent)
        if step.action in _HELPER_ACTIONS and (cluster is None or cluster.pods is None):
            return replace(impact, machines=(step.victim.node,))
        return impact

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        if step.action is StepAction.MOVE_LEADER:
            return self._move_leader(intent, step, timeout)
        return send_step(self._reads, intent, step, timeout)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        if step.action is StepAction.MOVE_LEADER:
            return self._check_leader(intent, step, now)
        return fence_step(self._reads, intent, step, now)

    @override
    def recovered(self, intent: Intent, now: datetime) -> Recovery:
        """Check that the victim is gone.

        The guard, which holds the cluster's lock, judges whether all members are healthy and have
        caught up.
        """
        if self._declared(intent) is None:
            gone = f"{intent.workload} is not declared any more"
            return Recovery(whole=False, closed=True, desired=1, detail=gone)
        step = intent.steps[-1]
        if step.action in (StepAction.EVICT, StepAction.DELETE):
            pod = self._reads.pod(step.victim.namespace, step.victim.name)
            if pod is not None and pod.uid == step.victim.uid:
                return Recovery(whole=False, desired=1, detail=f"{pod} is still there")
        return Recovery(whole=True, ready=1, desired=1)

    def _declared(self, intent: Intent) -> EtcdCluster | None:
        """The cluster that an intent is about; None when it is not declared (any more)."""
        return self._clusters.declared.get(WorkloadKey.parse(intent.workload).name)

    def _move_leader(self, intent: Intent, step: Step, timeout: float) -> Struck:
        """Tell the victim to transfer leadership to a follower, once, if it is still leader."""
        clusters = self._clusters
        cluster = self._declared(intent)
        if cluster is None:
            return Struck(StepState.FAILED, f"{NOT_SENT}{intent.workload} is not declared")
        health = clusters.seen[cluster.name]  # a moment ago, by the recheck
        leader = health.leading
        successor = choose_next_leader(health, intent.id)
        if leader is None or leader.id != step.victim.uid:
            detail = f"{leader} leads now" if leader else "there is no leader now"
            return Struck(StepState.REFUSED, f"{NOT_SENT}{detail}")
        if successor is None:
            return Struck(StepState.REFUSED, f"{NOT_SENT}no follower is healthy and has caught up")
        try:
            clusters.gateway.move_leader(cluster, leader.endpoint, successor.id, timeout)
        except ServerFault:
            raise  # it may still happen
        except Answered as error:
            # A gateway may have sent it twice, and this is the answer to the second one.
            return Struck(StepState.UNCLEAR, str(error))
        return Struck(StepState.KILLED, f"{leader} handed its role to {successor}")

    def _check_leader(self, intent: Intent, step: Step, now: datetime) -> Struck:
        """Judge a leadership transfer by who is leader now. A late request can't be fenced.

        A new leader may be the result of this step or of an election. If the victim is still leader
        once no request can be in flight, the transfer did not happen. For a cluster that is no
        longer declared, the result is unclear.
        """
        late = now > step.strike_by + MARGIN
        cluster = self._declared(intent)
        if cluster is None:
            detail = f"can't ask {intent.workload} who leads"
            return Struck(StepState.UNCLEAR, detail) if late else Struck(None)
        leader = self._clusters.read_health(cluster, now, nodes=False).leading
        if leader is not None and leader.id != step.victim.uid:
            return Struck(StepState.UNCLEAR, f"{leader} leads now, by this request or an election")
        if leader is not None and late:
            return Struck(StepState.FAILED, f"{leader} still leads")
        return Struck(None)


def role_of(policy: Policy) -> MemberRole:
    """The role that a policy wants. Only the leader can transfer leadership."""
    return "leader" if policy.action is Action.MOVE_LEADER else policy.member


def _require_cluster(scope: Scope, key: WorkloadKey) -> EtcdCluster:
    cluster = scope.configuration.etcd_cluster(key.name)
    if cluster is None:
        raise NotSent(f"no etcd cluster {key.name} is declared")
    return cluster


def _refuse(member: Member, why: str) -> Examined:
    return Examined((Reason(Code.ETCD_UNREADABLE, f"{member}: {why}"),))


def _node_vetoes(scope: Scope, node: Node) -> Reasons:
    return tuple(vetoes(scope.configuration.opt_in, "the node", label_state(node.labels, scope)))


def _helper_reasons(scope: Scope) -> Iterator[Reason]:
    if scope.configuration.helper is None:
        detail = "it can only be killed by the helper pod, and none is configured"
        yield Reason(Code.NO_HELPER, detail)


def _plan_process_kill(scope: Scope, node: Node, port: int) -> Examined:
    """Plan to kill the process on the member's peer port.

    The guard treats that as if the machine went down.
    """
    reasons = [*_helper_reasons(scope)]
    # Without the role, it is some other etcd on the same machine.
    if node.has_etcd_role and (why := obstacle_on(node, Feature.ETCD, Action.KILL)):
        reasons.append(Reason(Code.NO_HELPER, f"no helper pod can kill it: {why}"))
    if not node.ready or node.deleting or not node.boot_id:
        detail = f"node {node.name} is not Ready, or reports no boot ID"
        reasons.append(Reason(Code.NODE_NOT_READY, detail))
    victim = node_victim(node, node.boot_id, f"{PROGRAM}:{port}")
    impact = Impact(machines=(node.name,), nodes=(node.name,))
    return Examined(tuple(reasons), victim, impact, first=StepAction.KILL_PROCESS)


def _plan_crash(scope: Scope, pod: Pod) -> Examined:
    """Plan to crash a static pod, which survives deletion: container ``etcd``, or its only one."""
    reasons = [*_helper_reasons(scope)]
    name = pod.containers[0].name if len(pod.containers) == 1 else PROGRAM
    if not pod.running_id(name):
        detail = f"no container {name} of {pod} is running"
        reasons.append(Reason(Code.NO_CONTAINER, detail))
    victim = pod_victim(pod, name, pod.running_id(name))
    return Examined(tuple(reasons), victim, Impact(crashed=(str(pod),)), first=StepAction.CRASH)
