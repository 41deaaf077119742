"""Examine one node that was drawn: all that forbids its drain, and what the drain would hit."""

from collections.abc import Container, Mapping, Sequence
from functools import cached_property

from msgspec.structs import replace

from chaosd.actions import facts_of, skips_drain
from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, BudgetMode
from chaosd.k8s.budgets import Budget
from chaosd.k8s.cloudnative_pg import is_primary
from chaosd.k8s.data import keeps_data
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.k8s.nodes import CONTROL_PLANE_ROLES, STATUS_DRAIN_TAINT, Node
from chaosd.k8s.pinned import may_be_pinned
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import SEALED_LABELS, Pod
from chaosd.k8s.volumes import PersistentVolume
from chaosd.ledger.ledger import StepAction
from chaosd.reasons import Code, Reason, Reasons, is_only_unchecked, not_checked_here
from chaosd.victims.consent import has_own_data, needs_a_serving_pod, node_outage_reasons
from chaosd.victims.etcd.placement import declared_pods
from chaosd.victims.family import read_families
from chaosd.victims.helper_reach import room_reasons
from chaosd.victims.majority import STATEFUL_SET
from chaosd.victims.node.blockers import (
    Owned,
    Surroundings,
    budget_reasons_of,
    is_left_by_drain,
    majority_reasons,
    pods_reasons,
)
from chaosd.victims.node.cloud import Ec2, OutOfReach
from chaosd.victims.node.contents import NodeContents, read_contents
from chaosd.victims.node.destinations import Destinations
from chaosd.victims.node.eligibility import Fleet, NodeFilter, is_in_service, opt_out_reasons
from chaosd.victims.node.fates import note_pods
from chaosd.victims.node.machine import final_step
from chaosd.victims.node.outages import (
    find_last_pods,
    foresee_outages,
    foresee_sudden_loss,
    serves_workload,
)
from chaosd.victims.node.quorum import control_plane_reasons
from chaosd.victims.node.recovery import pool_lock
from chaosd.victims.node.switchover import standby_reasons, unplanned_reasons
from chaosd.victims.opt_in import opt_in_state
from chaosd.victims.pod.workers import HasRoute, read_harms
from chaosd.victims.serving import OutageCheck, list_serving
from chaosd.victims.tainted_nodes import find_blocking_taint
from chaosd.victims.target import Examined, Impact, Scope, node_victim
from chaosd.victims.timing import CONTROL_PLANE_LOCK
from chaosd.victims.unseen import read_budgets
from chaosd.victims.witness.claims import Claim
from chaosd.victims.witness.search import WitnessSearch
from chaosd.victims.workloads import pods_on, read_namespace_states, read_workload, workload_of

_VETOES = (Code.VETOED, Code.WINDOW_CLOSED, Code.BAD_ANNOTATION, Code.UNREADABLE, Code.FORBIDDEN)
"""What can't be read may hold a veto."""
_KEEPS_KARPENTER_OFF = ("karpenter.sh/do-not-disrupt", "true")


def read_fleet(reads: ClusterClient, scope: Scope, rules: NodeFilter) -> Fleet:
    """Read all nodes. Those that open intents have taken count as unavailable."""
    nodes = (node for page in reads.nodes("") for node in page)
    policy = scope.policy
    stops_machines = policy.action is not Action.DRAIN
    return Fleet(policy.node, nodes, rules.selected, scope.struck, stops_machines=stops_machines)


class DrawnNode:
    """The checks of one node. They keep nothing but the list of all nodes, so any order will do."""

    def __init__(
        self,
        reads: ClusterClient,
        scope: Scope,
        own: str,
        name: str,
        cloud: Ec2,
        has_route: HasRoute,
    ) -> None:
        self.has_route = has_route
        self._cloud = cloud
        self._reads = reads
        self._scope = scope
        self._policy = scope.policy
        self._rules = NodeFilter(scope.configuration, scope.policy, scope.now)
        self._own = own
        self._name = name
        self._respects_budgets = scope.policy.pdb is not BudgetMode.BYPASS
        # Whether the pods are moved away first.
        self._drains = not skips_drain(scope.policy)

    @cached_property
    def fleet(self) -> Fleet:
        """All nodes, read when they are first asked for."""
        return read_fleet(self._reads, self._scope, self._rules)

    def examine(self) -> Examined:
        """Read the node's pods, their budgets, the other nodes and their capacity, and the node.

        The node is read last, because the step uses its UID and resourceVersion. Nothing that grows
        with the cluster is read for a node whose pods must stay.
        """
        pods = pods_on(self._reads, self._name)
        policy = self._policy
        contents = read_contents(self._reads, pods)
        owned = contents.owned
        budgets = self._respected_budgets(pods)
        pod_reasons = self._read_pod_reasons(pods, contents, budgets)
        claims: tuple[Claim, ...] = ()
        goes_on = self._scope.wants_all_reasons
        if goes_on or not pod_reasons:
            hits = contents.list_hits(policy, are_evicted=self._drains)
            claims, unguarded = WitnessSearch(self._reads).claims(hits)
            witnessed = {claim.workload for claim in claims}
            pod_reasons += unguarded
            if goes_on or not unguarded:
                pod_reasons += (
                    *self.outage_reasons(contents, budgets),
                    *read_harms(self._reads, self.has_route, self._scope, hits, witnessed),
                )
        if goes_on or not pod_reasons:
            pod_reasons += self._capacity_reasons(pods, contents.volumes)
        node = self._reads.node(self._name)
        if node is None:
            return Examined((Reason(Code.GONE, f"there is no node {self._name}"),))
        # If its pods already forbid it, don't list all nodes.
        reasons = [*self._rules.reasons(node), *pod_reasons]
        if goes_on or not pod_reasons:
            reasons += (*self.fleet.reasons(node), *self.read_leaving_reasons(contents))
        reasons += self._machine_reasons(node, pods)
        outages = foresee_outages(owned, contents.workloads, budgets)
        node_pods = note_pods(node, pods, owned)
        if reasons and not (goes_on or is_only_unchecked(tuple(reasons))):
            return Examined(tuple(dict.fromkeys(reasons)), outages=outages, node_pods=node_pods)
        pool = self.fleet.pool_of(node)
        victim = node_victim(node, STATUS_DRAIN_TAINT if policy.node.status_taint else "")
        first = StepAction.TAINT
        if not self._drains:
            victim, first = final_step(node, policy.action)
        return Examined(
            reasons=tuple(dict.fromkeys(reasons)),
            victim=victim,
            impact=self._impact(node, contents, pool_lock(policy.node.pool, pool)),
            desired=self.fleet.ready_in_pool(pool),
            first=first,
            undoes=victim if self._drains else None,
            claims=claims,
            incomplete=tuple(
                str(key) for key, it in contents.workloads.items() if it and it.counts.short
            ),
            with_data=tuple(
                dict.fromkeys(str(key) for pod, key in owned if key and keeps_data(key, [pod]))
            ),
            switchovers=self._switchovers(pods),
            outages=outages,
            sudden_loss=None if self._drains else foresee_sudden_loss(owned, outages),
            node_pods=node_pods,
        )

    def recheck_drained(self, node: Node, pods: Sequence[Pod], intent_id: str) -> Reasons:
        """Return what would spare a drained node's machine, if the node were drawn now.

        A drain takes minutes, in which people and autoscalers go on working.
        """
        return (
            self._rules.reasons(node, intent_id)
            or self.fleet.reasons(node)
            or self._machine_reasons(node, pods)
        )

    def _machine_reasons(self, node: Node, pods: Sequence[Pod]) -> Reasons:
        """Why the cloud wouldn't terminate the machine, or no helper would fit on it."""
        action = self._policy.action
        if action is Action.TERMINATE:
            try:
                why = self._cloud.objection(node.spec.provider_id)
            except OutOfReach as error:
                return (not_checked_here("its cloud instance", str(error)),)
            return (Reason(Code.NO_PROVIDER, why),) if why else ()
        if action is Action.REBOOT:
            return room_reasons(node, filter(is_left_by_drain, pods) if self._drains else pods)
        return ()

    def read_karpenter_vetoes(self, node: Node, pods: Sequence[Pod]) -> Reasons:
        """Return the vetoes and outages among the pods that a partial drain leaves to Karpenter.

        It empties a node as soon as the remaining pods fit elsewhere, and knows no veto of chaosd.
        """
        if not node.is_of_karpenter:
            return ()
        contents = read_contents(self._reads, pods)
        owned = contents.owned
        why = "Karpenter may evict all other pods after a partial drain"
        vetoes = tuple(
            Reason(reason.code, f"{reason.detail}; {why}")
            for reason in self.pod_blockers(contents)
            if reason.code in _VETOES
        )
        if vetoes or self._policy.node.allow_outage:
            return vetoes
        # Such a pod keeps Karpenter off the whole node, but another workload's may go at any time.
        pinned = {
            key
            for pod, key in owned
            if serves_workload(pod) and _KEEPS_KARPENTER_OFF in pod.annotations.items()
        }
        owned = [(pod, key) for pod, key in owned if key not in pinned]
        contents = replace(contents, owned=owned)
        last_pods = self._find_last_pods(contents, ())
        budgets = self._respected_budgets([own[0] for own in last_pods.values()])
        return self.outage_reasons(contents, budgets, f"{why}, and that")

    def outage_reasons(
        self, contents: NodeContents, budgets: Sequence[Budget], cause: str | None = None
    ) -> Reasons:
        """Why the workloads may not lose all these pods: they have no others that are Ready."""
        if self._policy.node.allow_outage:
            return ()
        last_pods = self._find_last_pods(contents, budgets)
        reasons = node_outage_reasons(self._scope, last_pods, contents.workloads, cause)
        return reasons or self._read_pinned_reasons(contents)

    def _read_pinned_reasons(self, contents: NodeContents) -> Reasons:
        """Why a Service needs a pod here, whatever a budget allows."""
        check = OutageCheck(self._reads, self._scope)
        for hit in contents.list_hits(self._policy, are_evicted=self._drains):
            uids = {pod.uid for pod in hit.pods if serves_workload(pod) and may_be_pinned(pod)}
            is_needed = uids and needs_a_serving_pod(self._scope, hit.workload, hit.pods)
            members = read_workload(self._reads, hit.workload.key) if is_needed else None
            if members and (reasons := check.pinned_reasons(members, uids)):
                return reasons
        return ()

    def _find_last_pods(
        self, contents: NodeContents, budgets: Sequence[Budget]
    ) -> dict[WorkloadKey, list[Pod]]:
        def count_ready(key: WorkloadKey) -> int | None:
            """Count a custom kind's Ready pods; None if it isn't known how many it should have."""
            # Its ReplicaSets were read anyway. Finding its pods takes a list of their namespace.
            if parts := contents.replica_sets.get(key):
                return sum(part.counts.ready or 0 for part in parts)
            workload = contents.workloads.get(key)
            wants_several = workload is not None and (workload.desired or 0) > 1
            members = read_workload(self._reads, key) if wants_several else None
            if members is None or members.uncounted:
                return None
            return len(list_serving(self._scope, members))

        return find_last_pods(
            contents.owned,
            contents.workloads,
            budgets,
            stops_machine=facts_of(self._policy.action).stops_machine,
            count_ready=count_ready,
        )

    def read_leaving_reasons(self, contents: NodeContents) -> Reasons:
        """Why a workload needs its pods here: its others are sealed, or their nodes are emptied."""
        if self._policy.node.allow_outage:
            return ()
        # A control plane's taints are always there. The check before each eviction includes them.
        others = [it for it in self.fleet.nodes.values() if it.name != self._name]
        tainted = [
            it for it in others if (it.taints or it.spec.unschedulable) and not it.control_plane
        ]
        check = OutageCheck(self._reads, self._scope, self._name, known=self.fleet.nodes)
        for hit in contents.list_hits(self._policy, are_evicted=self._drains):
            victims = list(filter(serves_workload, hit.pods))
            if not victims:
                continue
            # Its status and its budget count sealed pods as Ready.
            may_be_sealed = not victims[0].labels.keys().isdisjoint(SEALED_LABELS)
            # Reading a workload's pods takes two requests, and most workloads need none.
            if not (may_be_sealed or any(find_blocking_taint(it, victims[0]) for it in tainted)):
                continue
            uids = {pod.uid for pod in victims}
            reasons = self.read_last_pod_reasons(uids, hit.workload.key, check)
            # One without any other pod may still be safe by its budget: see `outage_reasons`.
            if reasons and (may_be_sealed or reasons[0].code is Code.LAST_SERVING_POD):
                return reasons
        return ()

    def read_last_pod_reasons(
        self, uids: Container[str], key: WorkloadKey | None, check: OutageCheck | None = None
    ) -> Reasons:
        """Why these pods may not go now: their workload has no other that will serve.

        Its pods are counted, since its status may not show the last eviction yet.
        """
        if key is None or self._policy.node.allow_outage:
            return ()
        members = read_workload(self._reads, key)
        if members is None or members.uncounted:
            return ()
        serving = filter(serves_workload, list_serving(self._scope, members))
        victims = [pod for pod in serving if pod.uid in uids]
        if not victims or not needs_a_serving_pod(self._scope, members.workload, victims):
            return ()
        if_last = node_outage_reasons(self._scope, {key: victims}, {key: members.workload})
        check = check or OutageCheck(self._reads, self._scope, drained=self._name)
        return check.last_pod_reasons(members, uids, if_last)

    def _read_pod_reasons(
        self, pods: Sequence[Pod], contents: NodeContents, budgets: Sequence[Budget]
    ) -> Reasons:
        policy = self._policy
        reasons = self.pod_blockers(contents)
        reasons += budget_reasons_of(
            pods, budgets, policy.action, switchover=policy.node.switchover
        )
        if reasons and not self._scope.wants_all_reasons:
            return reasons
        return reasons + (
            majority_reasons(contents.owned, contents.workloads, budgets)
            or self.read_majority_reasons(self._first_victims(contents.owned))
            or self._read_standby_reasons(self._primaries(pods))
        )

    def recheck_switchovers(self, planned: Sequence[str]) -> Reasons:
        """Check the databases again, right before the taint makes them switch over."""
        pods = pods_on(self._reads, self._name)
        if set(self._switchovers(pods)) != set(planned):
            return (Reason(Code.CHANGED, "a primary has moved since the node was chosen"),)
        primaries = self._primaries(pods)
        moving = [*primaries.values()] if planned else []
        budgets = self._respected_budgets(moving)
        return (
            self.pod_blockers(read_contents(self._reads, [*primaries.values()]))
            or budget_reasons_of(moving, budgets, self._policy.action, switchover=True)
            or self._read_standby_reasons(primaries)
        )

    def _primaries(self, pods: Sequence[Pod]) -> dict[WorkloadKey, Pod]:
        """The pods that the taint may make switch over."""
        return {workload_of(pod): pod for pod in pods if self._drains and is_primary(pod)}

    def _switchovers(self, pods: Sequence[Pod]) -> tuple[str, ...]:
        return tuple(map(str, self._primaries(pods))) if self._policy.node.switchover else ()

    def _read_standby_reasons(self, primaries: Mapping[WorkloadKey, Pod]) -> Reasons:
        for key, pod in primaries.items():
            database = read_workload(self._reads, key)
            if self._policy.node.switchover:
                reasons = standby_reasons(self._scope, pod, database, self._is_available)
            else:
                reasons = unplanned_reasons(pod, database)
            if reasons:
                return reasons
        return ()

    def _is_available(self, name: str) -> bool:
        node = self._reads.node(name)
        return node is not None and is_in_service(node) and name not in self._scope.struck

    def pod_blockers(self, contents: NodeContents) -> Reasons:
        """The reasons against taking these pods down, apart from budgets and capacity."""
        reads = self._reads
        scope = self._scope
        owned, workloads = contents.owned, contents.workloads
        surroundings = Surroundings(
            opt_in=scope.configuration.opt_in,
            namespaces=read_namespace_states(reads, scope) if contents.has_read_any else {},
            workloads={
                key: opt_in_state(workload, scope)
                for key, workload in workloads.items()
                if workload
            },
            unreadable={key: workload.against for key, workload in workloads.items() if workload},
            local_claims=reads.local_claims(contents.volumes),
            members=declared_pods(scope.configuration, [pod for pod, _ in owned]),
            own=self._own,
            jobs=contents.jobs,
            with_own_data=frozenset(
                pod.uid for pod, key in owned if key and has_own_data(key, workloads.get(key), pod)
            ),
            evicts=self._drains,
            scope=scope,
        )
        return pods_reasons(owned, surroundings, self._policy.action, self._policy.node)

    def lasting_reasons(self, node: Node) -> Reasons:
        """The reasons against touching this node that its own drain can't have caused."""
        return (*self._rules.lasting_reasons(node), *opt_out_reasons(node))

    def read_quorum_reasons(self, node: Node) -> Reasons:
        """Why the control plane needs this node's machine now. Only its own nodes are listed."""
        if not node.control_plane:
            return ()
        pages = (page for role in CONTROL_PLANE_ROLES for page in self._reads.nodes(role))
        nodes = {other.name: other for page in pages for other in page}

        def is_available(other: Node) -> bool:
            return is_in_service(other) and other.name not in self._scope.struck

        return tuple(control_plane_reasons(node, nodes.values(), is_available, stops_machine=True))

    def read_majority_reasons(self, workloads: Mapping[str, WorkloadKey | None]) -> Reasons:
        """Why a StatefulSet needs these pods now. ``workloads`` has the workload of each, by UID.

        Its pods are counted, since its status may not show the last eviction yet.
        """
        reasons: list[Reason] = []
        check = OutageCheck(self._reads, self._scope, drained=self._name)
        for key in dict.fromkeys(workloads.values()):
            may_vote = key and (key.kind == STATEFUL_SET or key.kind not in self._reads.kinds)
            members = read_workload(self._reads, key) if key and may_vote else None
            if members and any(it.uid in workloads for it in list_serving(self._scope, members)):
                reasons += check.majority_reasons(members, workloads)
        return tuple(reasons)

    def _first_victims(self, owned: Sequence[Owned]) -> dict[str, WorkloadKey | None]:
        """The Ready pods with data that go first, by UID. A drain can take one each at a time."""
        with_data = ((pod, key) for pod, key in owned if key and keeps_data(key, [pod]))
        ready = [(pod, key) for pod, key in with_data if pod.ready and not pod.deleting]
        if self._drains:
            return {uid: key for key, uid in {key: pod.uid for pod, key in ready}.items()}
        return {pod.uid: key for pod, key in ready}

    def read_budgets(self, namespace: str) -> Sequence[Budget]:
        """A namespace's budgets, less what chaosd's other kills have used up."""
        return read_budgets(self._reads, self._scope, namespace)

    def _impact(self, node: Node, contents: NodeContents, pool: str) -> Impact:
        """What goes down: the pods that a drain would evict, and the machine if it is hit."""
        down = [(pod, workload) for pod, workload in contents.owned if not is_left_by_drain(pod)]
        stops_machine = self._policy.action is not Action.DRAIN
        quorum_locks = (CONTROL_PLANE_LOCK,) if stops_machine and node.control_plane else ()
        hit = (contents.workloads.get(key) for _, key in down if key)
        families = read_families(self._reads, filter(None, hit)).values()
        return Impact(
            pods=tuple(str(pod) for pod, _ in down),
            machines=(self._name,) if stops_machine else (),
            disks_lost=self._policy.action is Action.TERMINATE,
            workloads=tuple(dict.fromkeys(str(workload) for _, workload in down if workload)),
            nodes=(self._name,),
            locks=(f"{NODE}/{self._name}", pool, *quorum_locks),
            relatives=tuple(dict.fromkeys(key for family in families for key in family.keys)),
        )

    def _respected_budgets(self, pods: Sequence[Pod]) -> Sequence[Budget]:
        if not self._respects_budgets:
            return ()
        namespaces = dict.fromkeys(pod.namespace for pod in pods if not pod.finished)
        return [budget for namespace in namespaces for budget in self.read_budgets(namespace)]

    def _capacity_reasons(
        self, pods: Sequence[PlacedPod], volumes: Sequence[PersistentVolume]
    ) -> Reasons:
        """Why the pods, which have these volumes, would not fit elsewhere."""
        if not self._drains and self._policy.action is Action.REBOOT:
            return ()  # what it takes down comes back where it was
        down = [pod for pod in pods if not is_left_by_drain(pod)]
        return self.find_destinations(volumes).reasons(down)

    def find_destinations(self, volumes: Sequence[PersistentVolume]) -> Destinations:
        """Begin to find other nodes for its pods, which have these ``volumes``."""
        # Without a drain, new pods only come once the node is gone.
        nodes = [
            node for node in self.fleet.nodes.values() if self._drains or node.name != self._name
        ]
        return Destinations(self._reads, self.fleet.others(self._name), nodes, volumes)
