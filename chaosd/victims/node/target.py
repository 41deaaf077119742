"""Choose nodes as victims, take them out of service, and return them."""

from collections.abc import Collection, Iterable
from datetime import datetime, timedelta
from typing import override

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Conflict, NotFound
from chaosd.config.model import Action, Configuration, TargetKind
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.ledger.ledger import Intent, Step, StepAction, StepState
from chaosd.ledger.node_pods import NodePods
from chaosd.reasons import Code, Reason
from chaosd.victims.helper import failed_reboot_reasons, read_admission_reasons
from chaosd.victims.node.cloud import Ec2, fence_machine
from chaosd.victims.node.contents import read_contents
from chaosd.victims.node.drain import Drain
from chaosd.victims.node.drawn import DrawnNode, read_fleet
from chaosd.victims.node.eligibility import NodeFilter, claim_reasons
from chaosd.victims.node.fates import read_fates
from chaosd.victims.node.machine import FINAL_ACTIONS, hold_reason
from chaosd.victims.node.mark import drain_mark
from chaosd.victims.node.moves import primary_reasons, recheck_move
from chaosd.victims.node.partial import examine_partial_drain
from chaosd.victims.node.recovery import read_node_recovery
from chaosd.victims.pod.eviction import (
    fence_step,
    fence_victim,
    recheck_pod,
    result_after_conflict,
    send_step,
)
from chaosd.victims.pod.workers import HasRoute, has_no_route, read_harms
from chaosd.victims.target import Candidate, Examined, Next, Recovery, Scope, Struck, Target, Undone
from chaosd.victims.unseen import recheck_budgets
from chaosd.victims.witness.claims import recheck_claims
from chaosd.victims.workloads import chaosd_annotations, pods_on


class NodeTarget(Target):
    """Nodes. Each is its own workload, ``Node/name``.

    ``own`` is the pod that this process runs in; the nodes of chaosd's own pods are spared.
    ``cloud`` terminates machines. Taints are marked with the installation's ``namespace``, if any.
    """

    kind = TargetKind.NODE

    def __init__(
        self,
        reads: ClusterClient,
        own: str = "",
        cloud: Ec2 = Ec2(),  # noqa: B008 - it holds no state and opens no connection
        namespace: str = "",
        has_route: HasRoute = has_no_route,
    ) -> None:
        self._has_route = has_route
        self._reads = reads
        self._own = own
        self._cloud = cloud
        self._namespace = namespace

    @override
    def candidates(self, scope: Scope, only: WorkloadKey | None) -> Iterable[Candidate]:
        """Judge each node by its own object first and, if that passes, against all nodes."""
        rules = NodeFilter(scope.configuration, scope.policy, scope.now)
        fleet = read_fleet(self._reads, scope, rules)
        for node in fleet.nodes.values():
            key = WorkloadKey("", NODE, node.name)
            if only in (None, key):
                reasons = rules.reasons(node) or fleet.reasons(node)
                yield Candidate(
                    str(key), key, tuple(dict.fromkeys(reasons)), chaosd_annotations(node)
                )

    @override
    def missing(self, configuration: Configuration, key: WorkloadKey) -> str:
        return "" if self._reads.node(key.name) else f"there is no node {key.name}"

    @override
    def examine(self, scope: Scope, candidate: Candidate) -> Examined:
        if reasons := failed_reboot_reasons(scope):
            return Examined(reasons)
        name = candidate.workload.name
        drawn = self._draw_node(scope, name)
        if scope.policy.node.partial:
            return examine_partial_drain(self._reads, scope, self._own, name, drawn)
        return drawn.examine()

    @override
    def next(self, scope: Scope, intent: Intent) -> Next:
        """The next evictions or, after the last one, the reboot or termination."""
        drawn = self._draw_node(scope, intent.victim.name)
        return Drain(self._reads, drawn, intent, scope.now, scope.witness_waits).next()

    @override
    def recheck(self, scope: Scope, intent: Intent, step: Step) -> Examined:
        """Check the node again, and the pod to evict or, before the machine goes down, all pods.

        A kubelet updates its node's status at any time, so the taint uses the resourceVersion that
        is read here. A later fence still makes it fail.
        """
        node = self._reads.node(intent.victim.name)
        if node is None or node.uid != intent.victim.uid:
            return Examined((Reason(Code.GONE, f"node {intent.victim.name} is gone"),))
        drawn = self._draw_node(scope, node.name)
        reasons = drawn.lasting_reasons(node)
        if step.action is StepAction.TAINT and intent.is_partial_drain:
            pods = pods_on(self._reads, node.name)
            reasons += primary_reasons(pods) or drawn.read_karpenter_vetoes(node, pods)
        elif step.action is StepAction.TAINT:
            reasons += drawn.recheck_switchovers(intent.switchovers)
        begins_reboot = step.action is StepAction.TAINT and intent.action is Action.REBOOT
        if begins_reboot and intent.helper and not intent.dry_run:
            # Not in `examine`: people run that too, and only chaosd's account is admitted.
            reasons += read_admission_reasons(self._reads, intent.helper, StepAction.REBOOT)
        if step.action in FINAL_ACTIONS:
            contents = read_contents(self._reads, pods_on(self._reads, node.name))
            reasons += claim_reasons(node)
            reasons += drawn.pod_blockers(contents)
            hits = contents.list_hits(scope.policy, are_evicted=False)
            reasons += recheck_claims(intent, hits)
            reasons += read_harms(self._reads, self._has_route, scope, hits, intent.witnesses)
            reasons += drawn.outage_reasons(contents, ()) or drawn.read_leaving_reasons(contents)
            reasons += drawn.read_majority_reasons({pod.uid: key for pod, key in contents.owned})
            reasons += drawn.read_quorum_reasons(node)
        if reasons or step.victim.kind == NODE:
            return Examined(reasons, replace(step.victim, resource_version=node.resource_version))
        if intent.is_partial_drain:
            reasons = recheck_move(
                self._reads, scope, self._own, intent, step, node, self._has_route
            )
            return Examined(reasons, step.victim)
        key = WorkloadKey.parse(step.workload) if step.workload else None
        reasons = recheck_pod(self._reads, scope, intent, step, has_route=self._has_route)
        reasons = reasons or drawn.read_majority_reasons({step.victim.uid: key})
        reasons = reasons or recheck_budgets(self._reads, scope, intent, step)
        return Examined(reasons or drawn.read_last_pod_reasons({step.victim.uid}, key), step.victim)

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        match step.action:
            case StepAction.TAINT:
                # Not a cordon: `unschedulable` has no owner, so ours would look like a person's.
                # A descheduler evicts all pods that don't tolerate a NoSchedule taint.
                effect = "PreferNoSchedule" if intent.is_partial_drain else "NoSchedule"
                cloud_delay = timedelta(seconds=self._cloud.settles_after)
                mark = drain_mark(intent, self._namespace, cloud_delay) if self._namespace else None
                try:
                    self._reads.taint(step.victim, intent.id, timeout, effect, mark)
                except (NotFound, Conflict) as error:
                    return result_after_conflict(error, self.fence(intent, step, step.reserved_at))
                return Struck(StepState.DONE)
            case StepAction.TERMINATE:
                self._cloud.terminate(step.victim.identity, timeout)
                return Struck(StepState.KILLED)
            case _:
                return send_step(self._reads, intent, step, timeout)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        match step.action:
            case StepAction.TAINT:
                return self._fence_taint(intent, step)
            case StepAction.TERMINATE:
                return fence_machine(self._cloud, step, now, intent.recover_by)
            case _:
                return fence_step(self._reads, intent, step, now)

    def _fence_taint(self, intent: Intent, step: Step) -> Struck:
        """Raise the node's resourceVersion, so that a late taint fails, and check the node."""
        reads = self._reads
        node = fence_victim(reads.fence_node, lambda: reads.node(step.victim.name), intent, step)
        if node is None:
            return Struck(StepState.FAILED, "the node is gone")
        if node.drained_by == intent.id:
            return Struck(StepState.DONE, "the taint is set")
        return Struck(StepState.FAILED, "there is no taint, and no late one can be set")

    @override
    def undo(self, intent: Intent, now: datetime, *, early: bool) -> Undone:
        """Remove this intent's taint, and no other, from that same node.

        Unless ``early``, wait until the hold is over, a rebooted node is back, or a terminated node
        is gone.
        """
        undo = intent.undo
        if undo is None:
            return Undone(done=True)
        node = self._reads.node(undo.node)
        if node is None or node.uid != undo.uid:
            return Undone(done=True, detail=f"node {undo.node} is gone")
        has_taint = node.drained_by == intent.id
        if has_taint and not early and (hold := hold_reason(intent, node, now)):
            return Undone(done=False, detail=hold)
        try:
            self._reads.untaint(node, intent.id)  # and the mark of a fence, if one is left
        except Conflict, NotFound:
            return Undone(done=False, detail=f"node {undo.node} changed meanwhile: tried again")
        if not has_taint:
            state = "carries no taint of this intent"
        elif node.spec.unschedulable:
            state = f"is released, but somebody cordoned it: kubectl uncordon {undo.node}"
        else:
            state = "takes pods again"
        return Undone(done=True, detail=f"node {undo.node} {state}")

    @override
    def recovered(self, intent: Intent, now: datetime) -> Recovery:
        """Check the node and each workload. What counts is what was done, not what was planned."""
        return read_node_recovery(self._reads, intent, now)

    def read_fates(
        self, intent: Intent, now: datetime, workloads: Collection[str] | None
    ) -> NodePods:
        """Read what became of the node's pods, and of the replacements of these workloads."""
        return read_fates(self._reads, intent, now, workloads)

    def _draw_node(self, scope: Scope, name: str) -> DrawnNode:
        return DrawnNode(self._reads, scope, self._own, name, self._cloud, self._has_route)
