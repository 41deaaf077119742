"""Components of the control plane as victims: choose one instance, and crash it."""

from collections.abc import Iterable, Sequence
from datetime import datetime
from functools import cached_property
from typing import override

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import COMPONENTS, CONTROL_PLANE, Configuration, TargetKind
from chaosd.k8s.meta import SYSTEM_NAMESPACE, WorkloadKey
from chaosd.ledger.ledger import Intent, Step, StepAction
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims import helper
from chaosd.victims.control_plane.eligibility import (
    absence_reasons,
    health_reasons,
    instance_reasons,
    may_be_stacked,
    opt_in_reasons,
    redundancy_reasons,
    stacked_etcd_reasons,
    undeclared_etcd_reasons,
)
from chaosd.victims.control_plane.instances import (
    ELECTED,
    Instance,
    read_control_plane,
    read_election,
    read_heartbeats,
)
from chaosd.victims.control_plane.recovery import judge_recovery
from chaosd.victims.etcd.clusters import EtcdClusters
from chaosd.victims.helper_reach import room_reasons
from chaosd.victims.opt_in import opt_in_state, vetoes
from chaosd.victims.pod.leaders import find_by_named_lease
from chaosd.victims.pod.roles import Roles, roles_under
from chaosd.victims.target import (
    Candidate,
    Examined,
    Impact,
    Recovery,
    Scope,
    Struck,
    Target,
    pod_victim,
)
from chaosd.victims.workloads import pods_on


class ControlPlaneTarget(Target):
    """Static pods of the control plane. A component is a workload, ``ControlPlane/name``.

    An instance opts in by its node. Its pod and ``kube-system`` can still veto.
    """

    kind = TargetKind.CONTROL_PLANE

    def __init__(self, reads: ClusterClient, etcd: EtcdClusters) -> None:
        self._reads = reads
        self._etcd = etcd

    @override
    def candidates(self, scope: Scope, only: WorkloadKey | None) -> Iterable[Candidate]:
        reading = _Reading(self._reads, self._etcd, scope)
        for component in dict.fromkeys(scope.policy.components) if only is None else (only.name,):
            key = WorkloadKey("", CONTROL_PLANE, component)
            if only in (None, key):
                yield Candidate(str(key), key, reading.component_reasons(component))

    @override
    def missing(self, configuration: Configuration, key: WorkloadKey) -> str:
        if key.name in COMPONENTS:
            return ""
        return f"the control plane has no component {key.name}: write {' or '.join(COMPONENTS)}"

    @override
    def victims(self, scope: Scope, candidate: Candidate) -> Sequence[Candidate]:
        """One candidate for each instance."""
        reading = _Reading(self._reads, self._etcd, scope)
        key = candidate.workload
        return [
            Candidate(str(instance.pod), key, reading.reasons(instance))
            for instance in reading.plane.of(key.name)
        ] or [Candidate(str(key), key, reading.component_reasons(key.name))]

    @override
    def examine(self, scope: Scope, candidate: Candidate) -> Examined:
        reading = _Reading(self._reads, self._etcd, scope)
        examined = reading.examine(candidate.workload, candidate.key)
        if examined.victim is None:
            return examined
        # Not in `recheck`, where the helper itself may have taken the last place.
        node = reading.plane.nodes[examined.victim.node]
        no_room = room_reasons(node, pods_on(self._reads, node.name))
        return Examined(no_room) if no_room else examined

    @override
    def recheck(self, scope: Scope, intent: Intent, step: Step) -> Examined:
        """Check everything again, and that it is still the same process."""
        victim = step.victim
        key = WorkloadKey.parse(intent.workload)
        examined = _Reading(self._reads, self._etcd, scope).examine(key, victim.path)
        current = examined.victim
        if current is None:
            return examined
        if current.uid != victim.uid or current.identity != victim.identity:
            return Examined((Reason(Code.CHANGED, f"{victim} has restarted since it was chosen"),))
        if step.action is not StepAction.CRASH:
            detail = f"the ledger says {step.action}, but the control plane is only crashed"
            return Examined((Reason(Code.CHANGED, detail),))
        return examined

    @override
    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        return helper.strike(self._reads, intent, step, timeout)

    @override
    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        return helper.fence(self._reads, intent, step, now)

    @override
    def recovered(self, intent: Intent, now: datetime) -> Recovery:
        election = read_election(self._reads, WorkloadKey.parse(intent.workload).name)
        return judge_recovery(intent, read_control_plane(self._reads), election, now)


class _Reading:
    """The control plane at one moment. Each part is read when a decision first needs it."""

    def __init__(self, reads: ClusterClient, etcd: EtcdClusters, scope: Scope) -> None:
        self._reads = reads
        self._etcd = etcd
        self._scope = scope
        self._known_roles: dict[str, Roles] = {}
        self.plane = read_control_plane(reads)

    @cached_property
    def _shared_reasons(self) -> Reasons:
        """The reasons against every component."""
        scope = self._scope
        heartbeats = read_heartbeats(self._reads, self.plane.nodes)
        clusters = [
            self._etcd.read_health(cluster, scope.now)
            for cluster in scope.configuration.etcd
            if may_be_stacked(cluster)
        ]
        # etcd comes first: a member that hangs also silences its node's API server and kubelet.
        reasons = (
            *stacked_etcd_reasons(self.plane, clusters),
            *undeclared_etcd_reasons(self.plane, clusters, scope),
            *health_reasons(self.plane, heartbeats, scope),
        )
        if namespace := self._reads.namespace(SYSTEM_NAMESPACE):
            subject = f"namespace {SYSTEM_NAMESPACE}"
            reasons += vetoes(scope.configuration.opt_in, subject, opt_in_state(namespace, scope))
        return reasons

    def _roles(self, component: str) -> Roles:
        """Which instance leads, or why that is unknown. Empty if all instances work at once."""
        if component in ELECTED and component not in self._known_roles:
            pods = [instance.pod for instance in self.plane.of(component)]
            lease = read_election(self._reads, component)
            leading = find_by_named_lease(component, lease, pods, self._scope.now)
            self._known_roles[component] = (
                Roles(reasons=(leading,))
                if isinstance(leading, Reason)
                else roles_under(leading, self._scope.policy, is_leader=True)
            )
        return self._known_roles.get(component, Roles())

    def component_reasons(self, component: str) -> Reasons:
        """The reasons against all instances of a component."""
        policy = self._scope.policy
        if component not in policy.components:
            detail = f"{component} is not among the components of policy {policy.name}"
            return (Reason(Code.NAME_NOT_SELECTED, detail),)
        if absent := absence_reasons(self.plane, component):
            return absent
        return (
            *opt_in_reasons(self.plane.of(component), self._scope),
            *redundancy_reasons(self.plane, component),
            *self._shared_reasons,
            *self._roles(component).reasons,
        )

    def reasons(self, instance: Instance) -> Reasons:
        """Every reason against one instance."""
        reasons = (
            *self.component_reasons(instance.component),
            *instance_reasons(instance, self._scope),
            *self._roles(instance.component).against(instance.pod),
        )
        return tuple(dict.fromkeys(reasons))

    def examine(self, key: WorkloadKey, path: str) -> Examined:
        """Plan the crash of the instance whose pod is ``path``, or say why not."""
        instances = self.plane.of(key.name)
        instance = next((item for item in instances if str(item.pod) == path), None)
        if instance is None:
            return Examined((Reason(Code.GONE, f"{path} isn't a static pod of {key.name}"),))
        if reasons := self.reasons(instance):
            return Examined(reasons)
        return Examined(
            victim=pod_victim(instance.pod, instance.container, instance.container_id or ""),
            impact=Impact(crashed=(path,), workloads=(str(key),), locks=(str(key),)),
            desired=len(instances),
            first=StepAction.CRASH,
            role=self._roles(key.name).role,
        )
