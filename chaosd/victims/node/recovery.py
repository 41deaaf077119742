"""Whether a node is back in service, and each workload that lost pods with it.

A drained node that somebody has removed needn't return: an autoscaler does that to an empty one.
Its workloads are judged all the same. One that wasn't seen again after its reboot may have been
removed because it stayed down, so it is judged like a terminated one.
"""

from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.nodes import Node
from chaosd.ledger.ledger import Intent
from chaosd.ledger.node_pods import NodePods
from chaosd.victims.node.eligibility import is_in_service
from chaosd.victims.node.machine import boot_id_before_reboot, was_terminated
from chaosd.victims.recovery import read_recovery
from chaosd.victims.target import Recovery
from chaosd.victims.timing import MAX_GAP, latest, ready_since

POOL_LOCK = "pool/"
_RETURNED_LATE = "chaosd returned the node to service late, and pods may have waited for it"


def pool_lock(label: str, value: str) -> str:
    """The lock on a pool, which names it by its label selector; without a label, all nodes."""
    if not label:
        return POOL_LOCK
    return f"{POOL_LOCK}{label}={value}" if value else f"{POOL_LOCK}!{label}"


def read_node_recovery(reads: ClusterClient, intent: Intent, now: datetime) -> Recovery:
    """Check the node and then each workload. The first that isn't healthy is the result.

    When the verdict is due, the result's ``parts`` have them all. Raises CallFailed.
    """
    node = reads.node(intent.victim.name)
    is_due = now > intent.recover_by
    parts: dict[str, Recovery] = {}
    for name, part in _read_parts(reads, intent, node, now):
        parts[name] = part
        if _is_down(part) and not is_due:
            break
    return replace(_combine(intent, parts), parts=parts)


def _read_parts(
    reads: ClusterClient, intent: Intent, node: Node | None, now: datetime
) -> Iterator[tuple[str, Recovery]]:
    for name in intent.awaited:
        if name != intent.workload:
            gone_node = None if node else intent.victim.name
            progress = read_recovery(reads, intent, name, now, gone_node=gone_node)
            yield name, _with_excuse(intent, name, progress)
        elif _needs_new_machine(intent, node):
            yield name, _read_pool_recovery(reads, intent, node)
        else:
            yield name, _judge_node(intent, node)


def _is_down(part: Recovery) -> bool:
    """Whether it isn't healthy, and nothing else explains that."""
    return not (part.whole or part.closed or part.disturbed)


def _combine(intent: Intent, parts: Mapping[str, Recovery]) -> Recovery:
    """Return the worst of the parts. If all are healthy, the last one times the recovery."""
    node = parts.get(intent.workload, Recovery(whole=True))
    if not node.whole:
        return node
    unhealthy = {name: part for name, part in parts.items() if not (part.whole or part.closed)}
    if unhealthy:
        name, worst = min(unhealthy.items(), key=lambda item: not _is_down(item[1]))
        detail = "; ".join(filter(None, (node.detail, f"{name}: {worst.detail}")))
        return replace(worst, detail=detail)
    healthy = [part for part in parts.values() if part.whole]
    excuses = [part.disturbed for part in healthy if part.since and part.since > intent.recover_by]
    return replace(
        node,
        detail=node.detail or "its workloads are healthy",
        since=latest([part.since for part in healthy]),
        disturbed=excuses[0] if excuses and all(excuses) else "",
    )


def _with_excuse(intent: Intent, workload: str, progress: Recovery) -> Recovery:
    """Add what would leave a missed deadline without blame, apart from the workload's own state."""
    pods = intent.node_pods or NodePods()
    fate = pods.fate_of(workload)
    may_have_waited = progress.whole or progress.has_found_no_node or fate.waited or fate.returned
    if may_have_waited and _was_returned_late(intent):
        return replace(progress, disturbed=_RETURNED_LATE)
    was_in_time = fate.is_confirmed and fate.seconds is not None and fate.seconds <= intent.deadline
    has_lost_node = progress.has_found_no_node and pods.is_node_gone
    if was_in_time and not (fate.verdict or progress.closed or has_lost_node):
        # It must not fail only because a neighbor has kept the kill open.
        why = f"{workload} had recovered after {fate.seconds} s, but later lacked Ready pods again"
        return replace(progress, disturbed=why)
    if workload in intent.incomplete:
        return replace(progress, disturbed=f"{workload} was not fully Ready before, either")
    return progress


def _was_returned_late(intent: Intent) -> bool:
    """Whether chaosd kept pods off the node for too long. A partial drain keeps none off."""
    released = _released_at(intent)
    if released is None or intent.undo is None or intent.is_partial_drain:
        return False
    return (intent.undo.done_at or released) > released + MAX_GAP


def _released_at(intent: Intent) -> datetime | None:
    """When a drained node was returned to service, or was due to be if chaosd was late.

    None if its machine went down, or if the drain itself outlasted the deadline.
    """
    undo = intent.undo
    drained_at = intent.settled_at
    if intent.machine_struck or not undo or not drained_at or drained_at > intent.recover_by:
        return None
    due = min(drained_at + timedelta(seconds=intent.hold), intent.recover_by)
    return min(undo.done_at or due, due)


def _judge_node(intent: Intent, node: Node | None) -> Recovery:
    """Judge a drained or rebooted node. It must be Ready without our taint, or gone."""
    name = intent.victim.name
    if node is None or _is_removed(intent, node):
        return _gone(intent)
    problem = ""
    if node.drained_by:
        problem = "still has chaosd's taint"
    elif node.boot_id and node.boot_id == boot_id_before_reboot(intent):
        problem = "has not rebooted"
    elif not node.ready:
        problem = "is not Ready"
    detail = f"node {name} {problem or 'is Ready'}"
    since = _released_at(intent)
    if intent.machine_struck:
        since = ready_since([node], 1, intent.steps[-1].reserved_at)
    return Recovery(
        whole=not problem, ready=int(not problem), desired=1, detail=detail, since=since
    )


def _is_removed(intent: Intent, node: Node | None) -> bool:
    return node is None or node.uid != intent.victim.uid or node.deleting


def _needs_new_machine(intent: Intent, node: Node | None) -> bool:
    """Whether its machine was terminated, or its node removed before it was back from a reboot."""
    is_back = intent.node_pods is not None and intent.node_pods.has_rebooted
    is_lost = intent.machine_struck and _is_removed(intent, node) and not is_back
    return is_lost or was_terminated(intent)


def _gone(intent: Intent) -> Recovery:
    """Nothing is awaited of a node that is gone, so only its workloads time the recovery."""
    since = intent.steps[-1].reserved_at if intent.steps else intent.reserved_at
    return Recovery(whole=True, detail=f"node {intent.victim.name} is gone", since=since)


def _read_pool_recovery(reads: ClusterClient, intent: Intent, victim: Node | None) -> Recovery:
    """Check whether a node whose machine went down is gone, and its pool is back to its size.

    Karpenter replaces no machine that it doesn't need, so its pools may stay smaller.
    """
    is_gone = victim is None or victim.uid != intent.victim.uid
    still_there = f"node {intent.victim.name} is still there"
    if intent.node_pods and intent.node_pods.is_of_karpenter:
        return _gone(intent) if is_gone else Recovery(whole=False, detail=still_there)
    lock = next((lock for lock in intent.locks if lock.startswith(POOL_LOCK)), POOL_LOCK)
    selector = lock.removeprefix(POOL_LOCK)
    nodes = {node.name: node for page in reads.nodes(selector) for node in page}
    # Control plane nodes without the label that names pools are a pool of their own.
    is_named_pool = selector and not selector.startswith("!")
    pool = [node for node in nodes.values() if is_named_pool or not node.control_plane]
    serving = [node for node in pool if is_in_service(node)]
    ready = len(serving)
    detail = f"{ready} of {intent.desired} nodes of the pool Ready"
    if not is_gone:
        detail += f", {still_there}"
    is_healthy = is_gone and ready >= intent.desired
    since = ready_since(serving, intent.desired, intent.reserved_at)
    return Recovery(
        whole=is_healthy, ready=ready, desired=intent.desired, detail=detail, since=since
    )
