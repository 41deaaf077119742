"""Note the pods of a node, and watch what becomes of them, whoever takes them away."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.meta import WorkloadKey, find_condition, is_workload_key
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.ledger.fair_bound import in_turns
from chaosd.ledger.ledger import Intent, StepState
from chaosd.ledger.node_pods import (
    MAX_NOTED,
    MAX_NOTED_LENGTH,
    MAX_REASON_LENGTH,
    Fate,
    NodePods,
    Wait,
    bound_daemons,
)
from chaosd.ledger.node_rules import unsettled_workloads
from chaosd.text import clipped
from chaosd.victims.node.blockers import Owned, is_left_by_drain
from chaosd.victims.node.machine import boot_id_before_reboot, was_terminated
from chaosd.victims.recovery import is_unschedulable, judge_recovery
from chaosd.victims.timing import ready_since, seconds_until
from chaosd.victims.workloads import BARE, pods_on, read_workload

_MAY_HAVE_EVICTED = (StepState.KILLED, StepState.UNCLEAR, StepState.RESERVED)


def note_pods(node: Node, pods: Sequence[Pod], owned: Iterable[Owned]) -> NodePods:
    """Note which of a node's ``pods`` could leave it. ``owned`` has at least those."""
    running = [(pod, key) for pod, key in owned if not (is_left_by_drain(pod) or pod.deleting)]
    entries = []
    for pod, key in in_turns(running, lambda pair: pair[0].namespace)[:MAX_NOTED]:
        has_workload = key is not None and is_workload_key(str(key))
        workload = key if has_workload else _own_key(pod)
        entries.append((str(workload), pod.uid, pod.name))
    # The longest names go first, so a tenant can't crowd out the pods of others.
    while sum(len(text) for entry in entries for text in entry) > MAX_NOTED_LENGTH:
        entries.remove(max(entries, key=lambda entry: sum(map(len, entry))))
    noted: dict[str, dict[str, str]] = {}
    for workload_key, uid, name in entries:
        noted.setdefault(workload_key, {})[uid] = name
    finite = {pod.uid for pod, _ in running if _is_finite(pod)}
    staying = [pod for pod in pods if (pod.of_daemon_set or pod.mirror) and not pod.finished]
    daemons = [
        str(pod.owner.key(pod.namespace) if pod.owner and pod.of_daemon_set else _own_key(pod))
        for pod in in_turns(staying, lambda pod: pod.namespace)
    ]
    return NodePods(
        noted=noted,
        finite=tuple(uid for _, uid, _ in entries if uid in finite),
        unnoted=len(running) - len(entries),
        daemon_pods=len(staying),
        daemons=bound_daemons(daemons),
        is_of_karpenter=node.is_of_karpenter,
    )


def _own_key(pod: Pod) -> WorkloadKey:
    return WorkloadKey(pod.namespace, BARE, pod.name)


def read_fates(
    reads: ClusterClient, intent: Intent, now: datetime, workloads: Collection[str] | None = None
) -> NodePods:
    """Read the node, its pods and the unsettled ``workloads`` (None: all). Raises CallFailed."""
    known = intent.node_pods or NodePods()
    name = intent.victim.name
    node = reads.node(name)
    is_gone = node is None or node.uid != intent.victim.uid or node.deleting
    known = replace(known, is_node_gone=is_gone and not was_terminated(intent))
    if (old_boot_id := boot_id_before_reboot(intent)) and node and node.uid == intent.victim.uid:
        is_back = node.ready and node.boot_id != old_boot_id
        if is_back and known.back_seconds is None:
            since = ready_since([node], 1, intent.steps[-1].reserved_at)
            known = replace(known, back_seconds=seconds_until(intent, since or now, now))
        known = replace(known, has_rebooted=known.has_rebooted or is_back)
    if intent.undo is None:  # without a drain, the pods went down with the machine
        return known
    if staying := _not_seen_to_leave(intent, known):
        # The pods of a deleted node are listed until the garbage collector has found them.
        known = _with_departures(known, staying, pods_on(reads, name) if node else ())
    intent = replace(intent, node_pods=known)
    return known.with_fates(
        {
            workload: _read_replacements(reads, intent, workload, now)
            for workload in unsettled_workloads(intent)
            if workloads is None or workload in workloads
        }
    )


def _not_seen_to_leave(intent: Intent, known: NodePods) -> dict[str, str]:
    """Return the workload of each noted pod that may still be on the node, by the pod's UID."""
    evicted = {step.victim.uid for step in intent.steps if step.state in _MAY_HAVE_EVICTED}
    return {
        uid: workload
        for workload, names in known.noted.items()
        for uid, name in names.items()
        if uid not in evicted and name not in known.fate_of(workload).left
    }


def _with_departures(known: NodePods, staying: Mapping[str, str], pods: Iterable[Pod]) -> NodePods:
    """Record which of the ``staying`` pods have left. Those that ran to their end are forgotten."""
    listed = {pod.uid: pod for pod in pods}
    noted = {workload: dict(names) for workload, names in known.noted.items()}
    fates: dict[str, Fate] = {}
    for uid, workload in staying.items():
        pod = listed.get(uid)
        fate = fates.get(workload) or known.fate_of(workload)
        if pod is None and uid in known.finite and not known.is_node_gone:
            # A Job's pod can end and be deleted between two reads.
            fates[workload] = replace(fate, vanished=(*fate.vanished, noted[workload].pop(uid)))
        elif pod and pod.finished and not _was_disrupted(pod):
            del noted[workload][uid]
        elif pod is None or pod.deleting or pod.finished:
            left = (*fate.left, noted[workload][uid])
            fates[workload] = replace(
                fate, left=left, is_settled=False, is_confirmed=False, seconds=None
            )
    return replace(known.with_fates(fates), noted=noted)


def _was_disrupted(pod: Pod) -> bool:
    """Whether a pod that has finished was made to."""
    is_marked = find_condition(pod.status.conditions, "DisruptionTarget").status == "True"
    is_deleted = pod.deleting and not _is_finite(pod)
    return is_marked or is_deleted or pod.status.reason == "Evicted"


def _is_finite(pod: Pod) -> bool:
    is_of_job = pod.owner is not None and pod.owner.kind == "Job"
    return is_of_job or pod.spec.restart_policy in ("Never", "OnFailure")


def _read_replacements(reads: ClusterClient, intent: Intent, workload: str, now: datetime) -> Fate:
    """Find out where the replacements of a workload's lost pods are."""
    known = intent.node_pods or NodePods()
    fate = known.fate_of(workload)
    members = read_workload(reads, WorkloadKey.parse(workload))
    if members is None:
        return fate  # a custom kind can't be found while it has no pod
    lost = len(intent.taken.get(workload, ())) + (0 if intent.is_partial_drain else len(fate.left))
    began = intent.reserved_at.replace(microsecond=0)
    new = [
        pod for pod in members.pods if pod.created >= began and not (pod.deleting or pod.finished)
    ]
    elsewhere = [pod for pod in new if pod.node not in ("", intent.victim.name)]
    returned = sorted(pod.name for pod in new if pod.node == intent.victim.name)
    pending = next(filter(is_unschedulable, new), None)
    staying = [
        pod for pod in members.pods if not known.is_node_gone or pod.node != intent.victim.name
    ]
    recovery = judge_recovery(members.workload, staying, intent.victim, 0, now, began)
    if fate.is_settled:
        return replace(fate, is_confirmed=recovery.whole or recovery.closed)
    has_replacements = sum(pod.ready for pod in new) >= lost
    is_back = recovery.whole and has_replacements
    is_settled = recovery.closed or is_back
    return replace(
        fate,
        moved=min(lost, sum(pod.ready for pod in elsewhere)),
        returned=tuple(returned[: max(0, lost - len(elsewhere))]),
        waited=fate.waited or (_describe_wait(pending) if pending else None),
        is_placed=fate.is_placed
        or recovery.whole
        or is_settled
        or len(elsewhere) + len(returned) >= lost,
        is_settled=is_settled,
        is_confirmed=is_settled and not intent.owes_undo,
        seconds=seconds_until(intent, recovery.since or now, now) if is_back else None,
    )


def _describe_wait(pod: Pod) -> Wait:
    condition = find_condition(pod.status.conditions, "PodScheduled")
    # The scheduler goes on to say why preemption wouldn't help either.
    reason = condition.message[: 10 * MAX_REASON_LENGTH].partition(" preemption: ")[0]
    return Wait(pod.name, clipped(reason, MAX_REASON_LENGTH))
