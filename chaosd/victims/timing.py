"""When pods and nodes recovered, by their own Ready conditions, and related time limits."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from chaosd.config.model import ETCD, TargetKind
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.ledger.ledger import Intent, Step

MAX_GAP = timedelta(seconds=20)
"""If two checks are further apart than this, chaosd was not watching in between."""
GRACE = timedelta(seconds=30)
"""How long after ``strike_by`` a helper pod may still act, since its image may have to be pulled.
There is no grace for etcd and the control plane: the check of the others must be fresh."""
_STATUS_LAG = timedelta(seconds=60)
CONTROL_PLANE_LOCK = "machines/control-plane"
"""Held by the reboot of a control plane node, which may run an etcd member that nobody declared."""


def not_after(intent: Intent, step: Step) -> datetime:
    """The time after which a step's helper refuses to act. It is never past the window."""
    hits_etcd = any(lock.startswith((f"{ETCD}/", CONTROL_PLANE_LOCK)) for lock in intent.locks)
    is_critical = hits_etcd or intent.target is TargetKind.CONTROL_PLANE
    latest = step.strike_by if is_critical else step.strike_by + GRACE
    return min(latest, intent.window_until) if intent.window_until else latest


def ready_since(members: Iterable[Pod | Node], needed: int, killed_at: datetime) -> datetime | None:
    """Since when ``needed`` of these Ready pods or nodes have been Ready.

    None if they don't say, or name a time before the kill: then the kill left no trace in them.
    """
    times = sorted(member.ready_since for member in members if member.ready_since)
    if not 0 < needed <= len(times):
        return None
    at = times[needed - 1]
    return at if at >= killed_at.replace(microsecond=0) else None


def seconds_until(intent: Intent, healthy_at: datetime, now: datetime) -> int:
    """Count the seconds from the start of a kill to a time in a pod's status, at most now."""
    return max(0, round((min(healthy_at, now) - intent.reserved_at).total_seconds()))


def latest(times: Sequence[datetime | None]) -> datetime | None:
    """The latest of these times; None if any of them is unknown."""
    return None if None in times else max(filter(None, times), default=None)


def may_predate_reboot(intent: Intent, pod: Pod, now: datetime) -> bool:
    """Whether a pod may look Ready only because its kubelet hasn't reported since a reboot.

    A machine that is back quickly was never NotReady, and reports its boot ID before its pods. The
    doubt ends after a while, because the node's clock may be behind.
    """
    if not (intent.is_without_drain and intent.settled_at and pod.node == intent.victim.name):
        return False
    changed = max(pod.started, pod.ready_since or pod.created)
    is_unchanged = pod.ready and changed < intent.reserved_at.replace(microsecond=0)
    return is_unchanged and now < min(intent.settled_at + _STATUS_LAG, intent.recover_by)


def changed_after_deadline(intent: Intent, pods: Iterable[Pod]) -> list[Pod]:
    """The pods that the kill did not touch and whose readiness changed after the deadline.

    They hide what state the workload was in at the deadline.
    """
    victims = {intent.victim.uid, *(step.victim.uid for step in intent.steps)}
    return [
        pod
        for pod in pods
        if pod.uid not in victims
        and not (intent.machine_struck and pod.node == intent.victim.name)
        and pod.created < intent.reserved_at.replace(microsecond=0)
        and pod.ready_since is not None
        and pod.ready_since > intent.recover_by
    ]
