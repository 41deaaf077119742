"""Choose pods as victims."""

from collections.abc import Callable, Iterable, Sequence
from copy import copy
from datetime import datetime
from functools import partial
from typing import Self, override

from msgspec.structs import astuple, replace

from chaosd.actions import action_of_step
from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import BudgetMode, Configuration, Helper, Policy, TargetKind
from chaosd.k8s.meta import PARTS, WorkloadKey
from chaosd.k8s.owner_keys import read_keys
from chaosd.ledger.broken import BrokenPod
from chaosd.ledger.ledger import Intent, Step
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.eligibility import Filter
from chaosd.victims.etcd.placement import declared_pods
from chaosd.victims.family import read_family
from chaosd.victims.helper_owners import HelperOwners
from chaosd.victims.pod.actions import lasting_action, pod_action
from chaosd.victims.pod.base import Chosen, plan_kill
from chaosd.victims.pod.drawn import (
    CAUSED_BY_KILL,
    DrawnWorkload,
    container_of,
    read_helper_reasons,
    read_node,
    read_placed_pod_reasons,
    restart_reasons,
)
from chaosd.victims.pod.eviction import fence_unknown, refuse_unknown, removal_action
from chaosd.victims.pod.recheck import recheck_step
from chaosd.victims.pod.roles import read_roles
from chaosd.victims.pod.siblings import read_standbys
from chaosd.victims.pod.strays import end_strays
from chaosd.victims.pod.take import next_pod
from chaosd.victims.pod.workers import HasRoute, has_no_route, read_harms
from chaosd.victims.pod_labels import StaticLabels
from chaosd.victims.recovery import read_recovery
from chaosd.victims.serving import OutageCheck
from chaosd.victims.survey import SharedSurvey, Survey, find_names
from chaosd.victims.target import Candidate, Examined, Next, Recovery, Scope, Struck, Target, Undone
from chaosd.victims.unseen import read_budgets
from chaosd.victims.witness.identity import read_witness_pod_reasons
from chaosd.victims.witness.search import WitnessSearch
from chaosd.victims.workloads import (
    candidate_of,
    read_namespace_state,
    read_unlisted_reasons,
    read_workload,
)


class PodTarget(Target):
    """Pods of the workloads that opted in.

    ``own`` is the pod that this process runs in, as ``namespace/name``; empty outside the cluster.
    ``has_route`` helps to tell a server from a worker.
    """

    kind = TargetKind.POD

    def __init__(
        self, reads: ClusterClient, own: str = "", has_route: HasRoute = has_no_route
    ) -> None:
        self._has_route = has_route
        self._reads = reads
        self._own = own
        self._shared: SharedSurvey | None = None
        self._static_labels: StaticLabels = {}

    def with_one_survey(self, policies: Sequence[Policy] | None = None) -> Self:
        """Return a copy that surveys only once, for these policies or for all. Never for a kill."""
        target = copy(self)
        target._shared = SharedSurvey(partial(self._survey, self._static_labels), policies)
        return target

    def _survey(self, static: StaticLabels, scopes: Sequence[Scope]) -> Survey:
        return Survey(self._reads, [Filter(scope, self._own) for scope in scopes], static)

    def names(self, scope: Scope) -> Iterable[WorkloadKey]:
        """The workloads to draw from. That costs less than ``candidates``, and judges nothing."""
        return find_names(self._reads, Filter(scope, self._own))

    @override
    def candidates(self, scope: Scope, only: WorkloadKey | None) -> Iterable[Candidate]:
        if only is None and self._shared:
            return self._shared.candidates(scope)
        if only is None:
            return (candidate for _, candidate in self._survey({}, [scope]))
        drawn = self.read(scope, only)
        if isinstance(drawn, Reason):
            return [Candidate(str(only), only, (drawn,))]
        unlisted = read_unlisted_reasons(self._reads, drawn.rules, drawn, drawn.namespace)
        reasons = (*drawn.shared(), *unlisted)
        candidate = candidate_of(drawn.rules, drawn.workload, drawn.namespace, reasons)
        return [replace(candidate, seen=drawn)]

    @override
    def missing(self, configuration: Configuration, key: WorkloadKey) -> str:
        if read_workload(self._reads, key):
            return ""
        if key.kind in PARTS and (owner := self._reads.part_owner(key)):
            owner_key = owner.key(key.namespace)
            return f"{key} belongs to {owner.kind} {owner.name}: write {owner_key}"
        return f"there is no {key.kind} {key.name} in namespace {key.namespace} that has pods"

    @override
    def victims(self, scope: Scope, candidate: Candidate) -> Sequence[Candidate]:
        """One candidate for each pod, without the reasons that would cost a request per pod.

        A reason against the workload, or against the state of its other pods, applies to all of
        them. Of nodes, only the names that match ``select.nodes`` are read, in one list.
        """
        key = candidate.workload
        drawn = candidate.seen or self.read(scope, key)
        if isinstance(drawn, Reason):
            return [Candidate(str(key), key, (drawn,))]
        if not drawn.pods:
            return [Candidate(str(key), key, (Reason(Code.GONE, "it has no pods"),))]
        shared_reasons = drawn.shared()
        selector = scope.policy.select.nodes
        selected_nodes = self._reads.node_names(selector.text) if selector else None
        pinned = drawn.outage_check.find_pinned(drawn)
        candidates = []
        for pod in drawn.pods:
            reasons = [*shared_reasons, *drawn.reasons(pod)]
            if pod.uid in pinned:
                reasons.append(pinned[pod.uid])
            if selected_nodes is not None and pod.node not in selected_nodes:
                detail = f"it runs on {pod.node or 'no node'}"
                reasons.append(Reason(Code.NODE_NOT_SELECTED, detail))
            unique = tuple(dict.fromkeys(reasons))
            candidates.append(Candidate(str(pod), key, unique, seen=drawn))
        return candidates

    @override
    def examine(self, scope: Scope, candidate: Candidate) -> Examined:
        """Check one pod, with its budgets and its node. ``candidate.seen`` is not read again.

        Under ``pdb: respect`` the budgets must allow one disruption.
        """
        policy = scope.policy
        action = pod_action(self._reads, policy.action)
        if action is None:
            detail = f"this release can't {policy.action} a pod"
            return Examined((Reason(Code.NOT_INSTALLED, detail),))
        key = candidate.workload
        name = candidate.key.partition("/")[2]
        drawn = candidate.seen or self.read(scope, key)
        if isinstance(drawn, Reason):
            return Examined((drawn,))
        pod = next((pod for pod in drawn.pods if pod.name == name), None)
        if pod is None:
            return Examined((Reason(Code.GONE, f"there is no pod {name} of {key}"),))
        container = ""
        container_reasons: Reasons = ()
        if drawn.rules.facts.keeps_pod:
            container, container_reasons = container_of(pod, policy.container)
            container_reasons += restart_reasons(pod, container, drawn.rules.facts)
        bypasses = policy.pdb is BudgetMode.BYPASS
        budgets = () if bypasses else read_budgets(self._reads, scope, key.namespace)
        node = read_node(self._reads, drawn, pod)
        over_budget = drawn.roles.budget_reasons(pod, budgets)
        reasons: Reasons = (
            *drawn.shared(),
            *read_placed_pod_reasons(self._reads, drawn, pod, node, is_spared=bool(over_budget)),
            *read_witness_pod_reasons(self._reads, pod),
            *over_budget,
            *container_reasons,
        )
        is_selected = not any(it.facts.is_selector or it.code is Code.OWN_POD for it in reasons)
        goes_on = scope.wants_all_reasons and is_selected and not container_reasons
        if reasons and not goes_on:
            return Examined(tuple(dict.fromkeys(reasons)))
        siblings = drawn.roles.siblings if policy.has_role else read_standbys(self._reads, drawn)
        outage = drawn.outage_check.one_pod_reasons(drawn, siblings, pod.uid, drawn.desired)
        # A `take` asks for the owner's consent instead. Missing pods already have their reason.
        if not (policy.take or any(reason.code in CAUSED_BY_KILL for reason in reasons)):
            reasons += outage
        if container and (goes_on or not reasons):
            reasons += read_helper_reasons(self._reads, drawn, pod, node, container)
        if reasons and not goes_on:
            return Examined(reasons)
        witnesses = drawn.witnesses or WitnessSearch(self._reads)
        harms = partial(read_harms, self._reads, self._has_route, scope)
        chosen = Chosen(drawn, key, pod, container, budgets, siblings, witnesses, harms)
        if reasons and (policy.take or policy.pdb is BudgetMode.EXERCISE):
            # Further pods can only be chosen from a workload that may lose the first.
            planned = plan_kill(chosen, removal_action(policy.pdb))
        else:
            planned = action.plan(chosen)
        reasons = tuple(dict.fromkeys((*reasons, *planned.reasons)))
        return replace(planned, reasons=reasons, annotations=read_keys(drawn.workload))

    @override
    def next(self, scope: Scope, intent: Intent) -> Next:
        """The next of several pods, or the last resort for a pod that stays frozen."""
        if not intent.owes_thaw and len(intent.steps) >= intent.pods_planned:
            return Next()
        drawn = self.read(scope, WorkloadKey.parse(intent.workload))
        if isinstance(drawn, Reason):
            return Next(why=drawn.text)
        if intent.fault:
            return lasting_action(self._reads, intent.action).last_resort(intent, drawn)
        return next_pod(self._reads, scope, intent, drawn)

    @override
    def recheck(self, scope: Scope, intent: Intent, step: Step) -> Examined:
        reasons = recheck_step(self._reads, self._has_route, self.read, scope, intent, step)
        return Examined(reasons, step.victim)

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        # By the step's action, not the intent's: a freeze can end with an eviction.
        action = pod_action(self._reads, action_of_step(step.action))
        return action.strike(intent, step, timeout) if action else refuse_unknown(step)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        action = pod_action(self._reads, action_of_step(step.action))
        return action.fence(intent, step, now) if action else fence_unknown(intent, step, now)

    @override
    def undo(self, intent: Intent, now: datetime, *, early: bool) -> Undone:
        if intent.fault is None:
            return Undone(done=True)
        return lasting_action(self._reads, intent.action).end(
            intent, intent.fault, now, early=early
        )

    def end_strays(
        self, settings: Helper | None, read_owners: Callable[[], HelperOwners], now: datetime
    ) -> Sequence[str]:
        """Stop the helpers that no intent owns. Returns what may still act."""
        return end_strays(self._reads, settings, read_owners, now)

    def is_still_broken(self, namespace: str, broken: BrokenPod) -> bool:
        """Whether that pod is still there, and hasn't restarted."""
        pod = self._reads.pod(namespace, broken.name)
        return pod is not None and broken.is_still(pod)

    @override
    def recovered(self, intent: Intent, now: datetime) -> Recovery:
        return read_recovery(self._reads, intent, intent.workload, now)

    def read(self, scope: Scope, key: WorkloadKey) -> DrawnWorkload | Reason:
        """Read a workload with its pods and namespace, or return why that is impossible."""
        if not key.namespace:
            return Reason(Code.GONE, "the policy is for pods, and this is not a workload")
        namespace = read_namespace_state(self._reads, scope, key.namespace)
        if isinstance(namespace, Reason):
            return namespace
        workload_pods = read_workload(self._reads, key)
        if workload_pods is None:
            return Reason(Code.GONE, "there is no such workload")
        rules = Filter(scope, self._own, declared_pods(scope.configuration, workload_pods.pods))
        roles = read_roles(self._reads, scope, workload_pods)
        return DrawnWorkload(
            *astuple(workload_pods),
            namespace=namespace,
            rules=rules,
            outage_check=OutageCheck(self._reads, scope, is_draw=True),
            roles=roles,
            witnesses=WitnessSearch(self._reads),
            family=read_family(self._reads, workload_pods.workload),
        )
