"""Why the pods on a node forbid its drain. Pure.

A drain evicts the same pods as ``kubectl drain``, but it can't be forced, and all pods are checked
before the first is evicted.
https://kubernetes.io/docs/tasks/administer-cluster/safely-drain-node/
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import timedelta

from msgspec import Struct, field

from chaosd.config.model import Action, NodeRules, OptIn
from chaosd.k8s.budgets import Budget
from chaosd.k8s.cloudnative_pg import as_standby, is_left_by_switchover, is_primary
from chaosd.k8s.data import is_stateful_set
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.k8s.owner_keys import PAUSED_UNTIL, WINDOWS, read_key
from chaosd.k8s.pods import HELPER_LABEL, Pod
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import listed
from chaosd.victims.budgets import budget_reasons, budgets_of
from chaosd.victims.eligibility import CHAOSD_LABEL, etcd_signs, job_reasons
from chaosd.victims.majority import majority_reason
from chaosd.victims.opt_in import UNMARKED, OptInState, opt_in_state, pod_opt_outs, vetoes
from chaosd.victims.target import Scope

_MAX_DETAILS_PER_CODE = 3
_TIME_TO_SYNC = timedelta(minutes=1)
_DRILL_LABEL = ("app.kubernetes.io/name", "chaosd-restore-drill")


type Owned = tuple[Pod, WorkloadKey | None]
"""A pod and its workload; None when the workload can't be named."""


class Surroundings(Struct, frozen=True, kw_only=True):
    """What else was read to judge the pods of a node."""

    opt_in: OptIn = OptIn()
    namespaces: Mapping[str, OptInState | None] = field(default_factory=dict)
    """By name. Those without a veto may be left out."""
    workloads: Mapping[WorkloadKey, OptInState] = field(default_factory=dict)
    """Those without a veto may be left out."""
    unreadable: Mapping[WorkloadKey, Reasons] = field(default_factory=dict)
    """Why a workload's object couldn't be read. It may hold a veto, or name a witness."""
    local_claims: frozenset[str] = frozenset()
    """The claims (``namespace/name``) whose volumes live on one node."""
    members: frozenset[str] = frozenset()
    """The pods (``namespace/name``) of declared etcd clusters. The etcd guard judges those."""
    own: str = ""
    """The pod that this process runs in."""
    jobs: Mapping[str, Workload] = field(default_factory=dict)
    """The Jobs of the pods, by UID."""
    with_own_data: frozenset[str] = frozenset()
    """The UIDs of the pods whose replacements would lack some of their data."""
    evicts: bool = True
    """Whether pods are moved away before the node goes down."""
    scope: Scope | None = None
    """Needed to tell whether a pause label has expired. Without it, none has."""

    def state_of(self, obj: Object) -> OptInState:
        """Evaluate the labels and annotations of a pod or a Job."""
        if self.scope:
            return opt_in_state(obj, self.scope)
        return OptInState(obj.labels, read_key(obj, PAUSED_UNTIL), read_key(obj, WINDOWS))


def is_left_by_drain(pod: Pod) -> bool:
    """Whether a drain leaves ``pod`` where it is.

    It leaves mirror pods, finished pods, chaosd's helper pods, and DaemonSet pods, which would come
    back to the same node at once. Like kubectl, it recognizes those by the owner's kind alone.
    """
    return pod.of_daemon_set or pod.mirror or pod.finished or HELPER_LABEL in pod.labels


def pods_reasons(
    pods: Sequence[Owned], surroundings: Surroundings, action: Action, rules: NodeRules
) -> Reasons:
    """Every reason why a node's pods forbid ``action``. Each code comes once, with example pods.

    ``pods`` are all pods of the node. Every running pod that goes down can veto: in a drain those
    that are evicted, and in a reboot or termination DaemonSet pods too.
    """
    # A Job loses all its pods on this node. Terminating ones already count among its failures.
    evicted = (pod for pod, _ in pods if not pod.deleting and not is_left_by_drain(pod))
    lost_by_owner = Counter(pod.owner.uid for pod in evicted if pod.owner)

    def reasons_with_pods() -> Iterator[tuple[Reason, Pod]]:
        for pod, workload in pods:
            yield from (
                (reason, pod) for reason in _pod_reasons(pod, workload, surroundings, action, rules)
            )
            uid = pod.owner.uid if pod.owner else ""
            if lost_by_owner[uid] and (job := surroundings.jobs.get(uid)):
                would_fail = job_reasons(job, lost_by_owner[uid], evicted=surroundings.evicts)
                job_vetoes = vetoes(
                    surroundings.opt_in, f"Job {job.name}", surroundings.state_of(job)
                )
                yield from ((reason, pod) for reason in (*would_fail, *job_vetoes))

    return _group_by_code(reasons_with_pods())


def budget_reasons_of(
    pods: Iterable[Pod], budgets: Sequence[Budget], action: Action, *, switchover: bool = False
) -> Reasons:
    """Every reason why ``budgets`` would keep a drain of a node's ``pods`` from finishing.

    A budget only has to allow one eviction now, since the others wait for replacements. Pods that a
    drain leaves and a reboot or termination takes down can't wait for any budget. With
    ``switchover``, the drain waits until a primary has left its budget.
    """

    def reasons_with_pods() -> Iterator[tuple[Reason, Pod]]:
        for pod in pods:
            if switchover and is_primary(pod):
                yield from ((reason, pod) for reason in budget_reasons(as_standby(pod), budgets))
            covering = budgets_of(pod, budgets)
            if not covering or pod.finished:
                continue
            if not is_left_by_drain(pod) and not pod.deleting:
                reasons = _eviction_reasons(pod, covering, switchover=switchover)
                yield from ((reason, pod) for reason in reasons)
            elif is_left_by_drain(pod) and action is not Action.DRAIN:
                names = ", ".join(sorted(budget.name for budget in covering))
                detail = f"the disruption budget {names} covers what no drain evicts"
                yield Reason(Code.DISRUPTION_BUDGET, detail), pod

    return _group_by_code(reasons_with_pods())


def _eviction_reasons(pod: Pod, covering: Sequence[Budget], *, switchover: bool) -> Reasons:
    reasons = budget_reasons(pod, covering)
    if not (reasons and len(covering) == 1 and is_left_by_switchover(covering[0], pod)):
        return reasons
    detail = (
        f"the disruption budget {covering[0].name} protects a CloudNativePG primary,"
        " spared unless node.switchover is true"
    )
    return () if switchover else (Reason(Code.DISRUPTION_BUDGET, detail),)


def majority_reasons(
    pods: Iterable[Owned],
    workloads: Mapping[WorkloadKey, Workload | None],
    budgets: Sequence[Budget],
) -> Reasons:
    """A reason if a StatefulSet would lose its majority with the node's ``pods``.

    ``budgets`` are those that a drain respects. It evicts no more pods at once than they allow.
    """
    ready_pods: dict[WorkloadKey, list[Pod]] = {}
    for pod, key in pods:
        if key and pod.ready and not pod.deleting:
            ready_pods.setdefault(key, []).append(pod)

    def reasons_with_pods() -> Iterator[tuple[Reason, Pod]]:
        for key, members in ready_pods.items():
            # A custom kind has no such count. `read_majority_reasons` counts its pods.
            if (workload := workloads.get(key)) is None or workload.counts.ready is None:
                continue
            covering = budgets_of(members[0], budgets)
            allowed = (budget.status.disruptions_allowed for budget in covering)
            at_once = min([len(members), *allowed])
            if reason := majority_reason(workload, members, workload.counts.ready - at_once):
                yield from ((reason, pod) for pod in members)

    return _group_by_code(reasons_with_pods())


def _group_by_code(reasons_with_pods: Iterable[tuple[Reason, Pod]]) -> Reasons:
    """One reason for each code, naming its pods. The most common detail comes first."""
    by_code: dict[Code, dict[str, list[str]]] = {}
    for reason, pod in reasons_with_pods:
        by_code.setdefault(reason.code, {}).setdefault(reason.detail, []).append(str(pod))
    reasons = []
    for code in sorted(by_code, key=[*Code].index):
        ranked = sorted(by_code[code].items(), key=lambda item: (-len(item[1]), item[0]))
        details = [
            f"{detail}: {listed(sorted(pods))}" for detail, pods in ranked[:_MAX_DETAILS_PER_CODE]
        ]
        rest = {pod for _, pods in ranked[_MAX_DETAILS_PER_CODE:] for pod in pods}
        if rest:
            details.append(f"and more of {listed(sorted(rest))}")
        reasons.append(Reason(code, "; ".join(details)))
    return tuple(reasons)


def _pod_reasons(
    pod: Pod,
    workload: WorkloadKey | None,
    surroundings: Surroundings,
    action: Action,
    rules: NodeRules,
) -> Iterator[Reason]:
    if str(pod) == surroundings.own or (CHAOSD_LABEL in pod.labels.items() and not pod.finished):
        yield Reason(Code.OWN_POD, "chaosd itself runs here")
    # A CronJob keeps its finished pods for days, and those of the restore drill were no members.
    signs = () if pod.finished and _DRILL_LABEL in pod.labels.items() else etcd_signs(pod)
    if signs and str(pod) not in surroundings.members:
        detail = f"what looks like etcd runs here ({', '.join(signs)})"
        yield Reason(Code.LOOKS_LIKE_ETCD, detail)
    if pod.finished or (is_left_by_drain(pod) and action is Action.DRAIN):
        return
    states = {
        "the pod": surroundings.state_of(pod),
        f"{workload}": surroundings.workloads.get(workload, UNMARKED) if workload else UNMARKED,
        f"namespace {pod.namespace}": surroundings.namespaces.get(pod.namespace) or UNMARKED,
    }
    for subject, state in states.items():
        yield from vetoes(surroundings.opt_in, subject, state)
    yield from surroundings.unreadable.get(workload, ()) if workload else ()
    scope = surroundings.scope
    yield from pod_opt_outs(pod, scope.now if scope else None)
    is_reset = action is Action.REBOOT and not surroundings.evicts
    # A reset syncs no disk. Without the file of its network, a pod stays stuck after the reboot.
    if (
        is_reset
        and scope
        and scope.now - pod.placed < _TIME_TO_SYNC
        and HELPER_LABEL not in pod.labels
    ):
        yield Reason(Code.TOO_YOUNG, "a reset could leave a pod stuck that is under a minute old")
    if is_left_by_drain(pod):
        return
    # What would not come back, or not with its data.
    if pod.owner is None:
        yield Reason(Code.NO_CONTROLLER, "nothing would bring back")
    if pod.writable_host_paths:
        yield Reason(Code.LOCAL_STORAGE, "data on the node itself (a writable hostPath)")
    if any(f"{pod.namespace}/{claim}" in surroundings.local_claims for claim in pod.claims):
        yield Reason(Code.LOCAL_STORAGE, "a claim bound to a volume that no other node can use")
    # For a StatefulSet, only its owner can consent, and `foresee_harms` asks for that.
    is_stateful = workload and workload in surroundings.workloads and is_stateful_set(workload)
    if pod.uid in surroundings.with_own_data and not (is_stateful or rules.empty_dir):
        detail = "data in an emptyDir, spared unless node.emptyDir is true"
        yield Reason(Code.LOCAL_STORAGE, detail)
