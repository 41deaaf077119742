"""What the cluster says about a replacement that is missing, or isn't Ready."""

import re
from collections.abc import Iterable
from datetime import datetime
from textwrap import shorten

from chaosd.k8s.meta import Event, find_condition
from chaosd.k8s.pods import ContainerStatus, Phase, Pod
from chaosd.k8s.workloads import Workload

PULL_ERRORS = frozenset(
    {"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}
)
_STARTING_REASONS = frozenset({"", "ContainerCreating", "PodInitializing"})
_FORBIDDEN_PREFIX = re.compile(
    r"^(Error creating: |[Cc]reate Pod \S+ in StatefulSet \S+ failed error: )?"
    r'(pods? "[^"]*" is forbidden: )?'
)


def find_pod_rejection(workload: Workload, events: Iterable[Event], since: datetime) -> str | None:
    """Why the API server rejects the workload's new pods; None if it doesn't.

    For StatefulSets, DaemonSets and Jobs, only their FailedCreate ``events`` show this.
    """
    messages = [
        (since, condition.message or condition.reason)
        for condition in workload.status.conditions or ()
        if condition.type == "ReplicaFailure" and condition.status == "True"
    ]
    messages += [(event.last_timestamp or event.created, event.message) for event in events]
    at, text = max(messages, default=(since, ""))
    # An Event's time is in whole seconds, and a refusal often comes in the second of the kill.
    is_recent = at >= since.replace(microsecond=0)
    return shorten_message(_FORBIDDEN_PREFIX.sub("", text)) if text and is_recent else None


def explain_unready_pod(pod: Pod) -> str:
    """Why a pod isn't Ready, by the scheduler, its containers or its gates; empty if unknown."""
    if pod.sealed:
        return f"{pod.name} is sealed: unseal it"
    status = pod.status
    containers = (*(status.init_container_statuses or ()), *(status.container_statuses or ()))
    why = _scheduling_trouble(pod) or next(filter(None, map(_container_trouble, containers)), "")
    ready = find_condition(status.conditions, "Ready")
    if not why and ready.reason == "ReadinessGatesNotReady":
        why = f"{pod.name} is waiting for a readiness gate: {ready.message}"
    return shorten_message(why)


def _scheduling_trouble(pod: Pod) -> str | None:
    if gates := ", ".join(gate.name for gate in pod.spec.scheduling_gates or ()):
        return f"{pod.name} can't be scheduled until its scheduling gates are removed: {gates}"
    scheduled = find_condition(pod.status.conditions, "PodScheduled")
    if scheduled.status == "False":
        what = "fits on no node" if scheduled.reason == "Unschedulable" else "is not scheduled"
        return f"{pod.name} {what}: {scheduled.message or scheduled.reason}"
    if pod.node or pod.phase != Phase.PENDING:
        return None
    # The scheduler leaves no condition on a pod whose claims don't exist yet.
    claims = ", ".join(claim.name for claim in pod.spec.resource_claims or ())
    check = f"its resource claims ({claims})" if claims else "its scheduler"
    return f"no scheduler has tried to place {pod.name}: check {check}"


def explain_failed_pods(pods: Iterable[Pod], since: datetime) -> str | None:
    """Why the newest pod since then has failed, as when its kubelet didn't admit it."""
    failed = (pod for pod in pods if pod.phase == Phase.FAILED and not pod.deleting)
    pod = max(failed, key=lambda pod: (pod.created, pod.name), default=None)
    if pod is None or pod.created < since.replace(microsecond=0):
        return None
    why = pod.status.message or pod.status.reason or explain_unready_pod(pod)
    return shorten_message(": ".join(filter(None, (f"{pod.name} failed", why))))


def _container_trouble(container: ContainerStatus) -> str | None:
    waiting = container.state.waiting
    name = f"container {container.name}"
    ended = container.state.terminated or container.last_state.terminated
    if waiting is not None and waiting.reason in PULL_ERRORS:
        why = "not found" if "not found" in waiting.message else "can't be pulled"
        return f"image {container.image} {why}"
    if container.ready:
        return None
    if ended is not None and ended.reason == "OOMKilled":
        return f"{name} ran out of memory"
    if ended is not None and ended.exit_code:
        return f"{name} ended with exit code {ended.exit_code}"
    if waiting is not None and waiting.reason not in _STARTING_REASONS:
        return f"{name}: {waiting.message or waiting.reason}"
    return f"{name} runs and is not ready" if container.state.running is not None else None


def shorten_message(text: str) -> str:
    """Limit a message to 200 characters. It is cut first: ``shorten`` is slow on long words."""
    return shorten(text[:1000], width=200, placeholder="...")
