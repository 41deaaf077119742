"""Why a helper pod could not start on a node, or not reach its victim there. Pure."""

from collections.abc import Iterable

from chaosd.k8s.meta import find_condition
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped
from chaosd.victims.platforms import FARGATE, WINDOWS, Feature, obstacle_on, special_platform

REQUESTED_MILLICORES = 10
REQUESTED_MEBIBYTES = 32
_SANDBOXES = {"gvisor": "gVisor", "runsc": "gVisor", "kata": "Kata"}
"""By a part of the name of a RuntimeClass or of its handler."""
_HOST_RUNTIMES = ("runc", "crun")
_FARGATE_PROFILE = "eks.amazonaws.com/fargate-profile"
_REJECTING_CONDITIONS = ("DiskPressure", "PIDPressure")
"""A kubelet then admits only critical pods (pkg/kubelet/eviction/eviction_manager.go)."""


def unsupported_node_reasons(node: Node) -> Reasons:
    """A reason if this kind of node never runs a helper pod."""
    why = obstacle_on(node, Feature.HELPERS) if node.is_linux else WINDOWS.obstacle(Feature.HELPERS)
    detail = f"no helper pod can run on node {node.name}: {why}"
    return (Reason(Code.NO_HELPER, detail),) if why else ()


def unsupported_pod_reasons(pod: Pod) -> Reasons:
    """A reason if the pod itself shows that it is out of reach. Its node may be unreadable."""
    selected = special_platform(pod.spec.node_selector or {})
    platform = FARGATE if _FARGATE_PROFILE in pod.labels else selected
    if platform and (why := platform.obstacle(Feature.HELPERS)):
        return (Reason(Code.NO_HELPER, f"no helper pod can reach it: {why}"),)
    return sandbox_reasons(pod.spec.runtime_class_name)


def sandbox_reasons(
    runtime_class: str, handler: str | None = None, *, has_overhead: bool = False
) -> Reasons:
    """A reason if a RuntimeClass runs containers on a kernel of their own.

    ``handler`` is None if the class was not read. An overhead is what a sandbox usually declares.
    """
    if not runtime_class:
        return ()
    names = f"{runtime_class} {handler or ''}"
    sign = next((f"is {name}" for part, name in _SANDBOXES.items() if part in names), None)
    if sign is None and has_overhead and handler not in _HOST_RUNTIMES:
        sign = "has an overhead, as a sandbox does"
    subject = f"its RuntimeClass {clipped(runtime_class, 63)}"
    detail = f"{subject} {sign}, and no helper pod can reach into a sandbox"
    return (Reason(Code.NO_HELPER, detail),) if sign else ()


def room_reasons(node: Node, pods: Iterable[Pod], *, needs_thaw: bool = False) -> Reasons:
    """A reason if the kubelet would reject a helper pod beside ``pods``."""
    shortage = _find_shortage(node, [pod for pod in pods if not pod.finished], 1 + needs_thaw)
    helpers = "a helper pod and a second one to thaw" if needs_thaw else "a helper pod"
    detail = f"node {node.name} has no room for {helpers}: {shortage}"
    return (Reason(Code.NO_CAPACITY, detail),) if shortage else ()


def _find_shortage(node: Node, pods: list[Pod], helpers: int) -> str | None:
    """A thaw counts as a pod, but requests nothing. A limit that isn't reported is none."""
    for condition in _REJECTING_CONDITIONS:
        if find_condition(node.status.conditions, condition).status == "True":
            return f"it has {condition}"
    limit = node.allocatable
    if 0 < limit.pods < len(pods) + helpers:
        return f"it runs {len(pods)} of at most {limit.pods} pods"
    # Anybody can bind a huge pod to a node. It takes nothing unless the kubelet admits it.
    used = [pod.requests for pod in pods if pod.statuses]
    if 0 < limit.cpu < sum(requests.cpu for requests in used) + REQUESTED_MILLICORES:
        return f"its pods' requests leave less than {REQUESTED_MILLICORES}m of CPU"
    if 0 < limit.memory < sum(requests.memory for requests in used) + (REQUESTED_MEBIBYTES << 20):
        return f"its pods' requests leave less than {REQUESTED_MEBIBYTES}Mi of memory"
    return None
