"""Whether a pod's requests fit on a node. Both the scheduler and the kubelet check this."""

from collections.abc import Sequence
from dataclasses import dataclass

import msgspec

from chaosd.k8s.pods import PodSpec
from chaosd.k8s.quantity import Resources, amount
from chaosd.sandbox.objects import Json, field

REJECTED = "OutOf"
"""The prefix of `status.reason` for a pod that its kubelet had no room for: `OutOfcpu`."""
_DEFAULT_MAX_PODS = 110


@dataclass(frozen=True, slots=True)
class Shortage:
    """A resource that a node lacks. CPU is in thousandths, memory in bytes."""

    resource: str
    requested: int
    used: int
    capacity: int

    @property
    def scheduler_message(self) -> str:
        """Why the scheduler skips the node."""
        return "Too many pods" if self.resource == "pods" else f"Insufficient {self.resource}"

    @property
    def rejected_status(self) -> Json:
        """The complete status of a rejected pod: it has no conditions and no containers."""
        message = (
            f"Pod was rejected: Node didn't have enough resource: {self.resource}, "
            f"requested: {self.requested}, used: {self.used}, capacity: {self.capacity}"
        )
        return {"phase": "Failed", "reason": REJECTED + self.resource, "message": message}


def find_shortage(pod: Json, node: Json, others: Sequence[Json]) -> Shortage | None:
    """What the node lacks to run this pod besides the `others`, or None if it fits."""
    allocatable = field(node, "status.allocatable") or {}
    max_pods = int(allocatable.get("pods") or _DEFAULT_MAX_PODS)
    if len(others) >= max_pods:
        return Shortage("pods", 1, len(others), max_pods)
    requests = _requests(pod)
    for resource, scale in (("cpu", 1000), ("memory", 1)):
        requested = getattr(requests, resource)
        if requested and resource in allocatable:
            used = sum(getattr(_requests(other), resource) for other in others)
            capacity = _quantity(allocatable[resource], scale)
            if used + requested > capacity:
                return Shortage(resource, requested, used, capacity)
    return None


def _requests(pod: Json) -> Resources:
    try:
        return msgspec.convert(pod["spec"], PodSpec).requests
    except ValueError:  # a typo in a quantity must not stop the controllers
        return Resources(pods=1)


def _quantity(text: str, scale: int) -> int:
    try:
        return amount(text, scale)
    except ValueError:
        return 0
