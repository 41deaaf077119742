"""How CloudNativePG marks its primary, and the budget that protects it."""

from msgspec.structs import replace

from chaosd.k8s.budgets import Budget
from chaosd.k8s.pods import Pod

_ROLE = "cnpg.io/instanceRole"
_OLD_ROLE = "role"
"""Deprecated, but the operator still sets it."""


def is_primary(pod: Pod) -> bool:
    """Whether a pod is the primary of a CloudNativePG Cluster."""
    is_instance = pod.owner is not None and pod.owner.api_version.startswith("postgresql.cnpg.io/")
    return is_instance and pod.labels.get(_ROLE) == "primary" and not pod.finished


def as_standby(pod: Pod) -> Pod:
    """A primary as it will be after a switchover."""
    roles = {key: "replica" for key in (_ROLE, _OLD_ROLE) if pod.labels.get(key) == "primary"}
    return replace(pod, metadata=replace(pod.metadata, labels={**pod.labels, **roles}))


def is_left_by_switchover(budget: Budget, pod: Pod) -> bool:
    """Whether ``pod`` is a primary that its ``budget`` no longer covers once it is a standby."""
    if not is_primary(pod) or budget.selector is None:
        return False
    return not budget.selector.matches(as_standby(pod).labels)
