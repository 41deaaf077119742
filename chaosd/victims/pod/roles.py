"""Choose pods by their role (``member``), and check the role again right before the kill."""

from collections.abc import Sequence

from msgspec import Struct

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Policy
from chaosd.k8s.budgets import Budget
from chaosd.k8s.leases import Lease, is_system_lease
from chaosd.k8s.pods import Pod
from chaosd.ledger.action_state import Role
from chaosd.ledger.ledger import Intent, Step
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.budgets import budget_reasons, own_budget
from chaosd.victims.pod.leaders import (
    Leading,
    find_by_any_lease,
    find_by_labels,
    find_by_named_lease,
    unknown_leader,
)
from chaosd.victims.pod.siblings import pods_of, read_siblings, sibling_reasons
from chaosd.victims.target import Scope
from chaosd.victims.workloads import WorkloadPods

_MAX_HOLDER_LENGTH = 400
"""Of an identity in the ledger. A pod's name and a UUID fit, and Kubernetes sets no limit."""
_MAX_SECONDS = 86_400


class Roles(Struct, frozen=True):
    """Who leads a workload. All fields are empty for a policy that takes any pod."""

    role: Role | None = None
    """What the intent records about its victim."""
    reasons: Reasons = ()
    """Why no pod has a known role, or why none could take over."""
    siblings: tuple[WorkloadPods, ...] = ()
    """The other workloads whose pods take part in the same election."""

    def budget_reasons(self, pod: Pod, budgets: Sequence[Budget]) -> Reasons:
        """Why budgets forbid the kill, with advice if waiting won't help the leader's kill."""
        reasons = budget_reasons(pod, budgets)
        is_chosen_leader = self.role and self.role.is_leader and self.role.leader == pod.name
        if not (reasons and is_chosen_leader and (budget := own_budget(pod, budgets))):
            return reasons
        detail = (
            f"the disruption budget {budget.name} covers only the leader, so it never allows its"
            " kill: set pdb: bypass in this policy to test the failover, or use member: follower"
        )
        return (Reason(Code.DISRUPTION_BUDGET, detail),)

    def against(self, pod: Pod) -> Reasons:
        """A reason if the pod doesn't have the role that the policy asks for."""
        role = self.role
        if role is None or role.is_leader == (pod.name == role.leader):
            return ()
        sign = f"holds Lease {role.lease}" if role.lease else f"has the labels {role.labels}"
        if role.is_leader:
            detail = f"it is a follower, since {role.leader} {sign}"
        else:
            detail = f"it is the leader, since it {sign}"
        return (Reason(Code.MEMBER_NOT_SELECTED, detail),)


def read_roles(reads: ClusterClient, scope: Scope, drawn: WorkloadPods) -> Roles:
    """Find out which pod leads a workload, if the policy asks. Raises CallFailed."""
    policy = scope.policy
    if not (policy.has_role and drawn.pods):
        return Roles()
    siblings = read_siblings(reads, drawn)
    if isinstance(siblings, Reason):
        return Roles(reasons=(siblings,))
    leading = _read_leader(reads, scope, pods_of(drawn, *siblings))
    if isinstance(leading, Reason):
        return Roles(reasons=(leading,))
    roles = roles_under(leading, policy, is_leader=policy.member == "leader")
    return Roles(roles.role, (*roles.reasons, *sibling_reasons(siblings)), siblings)


def read_lease(reads: ClusterClient, namespace: str, name: str) -> Lease | None:
    """Read the Lease that ``leader.lease`` names for a workload in ``namespace``."""
    if is_system_lease(name):
        namespace, _, name = name.partition("/")
    return next(iter(reads.leases(namespace, name)), None)


def roles_under(leading: Leading, policy: Policy, *, is_leader: bool) -> Roles:
    """The role of a victim that is this leader, or one of its followers."""
    lease = leading.lease
    labels = policy.leader.labels if policy.leader else None
    named = policy.leader.lease if policy.leader else None
    role = Role(
        is_leader=is_leader,
        leader=leading.pod.name,
        lease=(named or lease.name) if lease else None,
        lease_seconds=lease.spec.lease_duration_seconds if lease else None,
        holder=lease.holder if lease else None,
        transitions=lease.spec.lease_transitions if lease else None,
        labels=labels.text if labels else None,
        tolerance=policy.tolerance.total_seconds(),
    )
    if len(role.holder or "") > _MAX_HOLDER_LENGTH or (role.lease_seconds or 0) > _MAX_SECONDS:
        detail = f"Lease {role.lease} has a holderIdentity or a duration that is too long"
        return Roles(reasons=(unknown_leader(detail),))
    return Roles(role)


def _read_leader(reads: ClusterClient, scope: Scope, pods: Sequence[Pod]) -> Leading | Reason:
    keys = scope.policy.leader
    namespace = pods[0].namespace
    if keys and keys.labels:
        return find_by_labels(keys.labels, pods)
    if keys and keys.lease:
        lease = read_lease(reads, namespace, keys.lease)
        return find_by_named_lease(keys.lease, lease, pods, scope.now)
    leading = find_by_any_lease(reads.leases(namespace), pods, scope.now)
    if isinstance(leading, Reason) or leading.lease is None or not leading.is_by_node:
        return leading
    if any(pod.spec.host_network and not pod.finished for pod in reads.pods_beside(leading.pod)):
        return unknown_leader(
            f"Lease {leading.lease.name} names only node {leading.pod.node}, where other pods use"
            " hostNetwork too; if it is this workload's, name it in leader.lease"
        )
    return leading


def new_leader_reasons(intent: Intent, step: Step, roles: Roles) -> Reasons:
    """A reason unless the same pod leads as when the first victim was chosen."""
    chosen = intent.role if step.number == 1 else None
    role = roles.role
    if chosen and role and (role.leader, role.holder) != (chosen.leader, chosen.holder):
        detail = f"the leader has changed since the pod was chosen, and {role.leader} leads now"
        return (Reason(Code.CHANGED, detail),)
    return ()
