"""The Eviction API, and the PodDisruptionBudgets that it spends, as the API server does it.

The order matters and is kept: the budget is spent first, the pod is deleted afterwards; so a
precondition that fails has already cost the budget.
https://kubernetes.io/docs/concepts/scheduling-eviction/api-eviction/
"""

import math
from datetime import datetime, timedelta

import msgspec

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import (
    Json,
    controller_of,
    for_status,
    is_deleting,
    is_finished,
    is_ready,
    kind_of,
    selected,
    set_condition,
    stamp,
)
from chaosd.sandbox.requests import ApiError, Target, bad_request
from chaosd.sandbox.writes import DeleteOptions, check_preconditions, delete, read, success

PDBS = "poddisruptionbudgets.policy"
WOULD_VIOLATE = "Cannot evict pod as it would violate the pod's disruption budget."
MORE_THAN_ONE = (
    "This pod has more than one PodDisruptionBudget, which the eviction subresource does not "
    "support."
)
DELETION_TIMEOUT = timedelta(minutes=2)
"""How long an evicted pod that doesn't terminate counts as disrupted."""


class Eviction(msgspec.Struct, frozen=True, rename="camel"):
    """The body of a request to evict."""

    metadata: Json | None = None
    delete_options: DeleteOptions | None = None


def evict(cluster: Cluster, target: Target, eviction: Eviction) -> Json:
    """Evict a pod and return a Status. Raises ApiError if the eviction is refused."""
    if (eviction.metadata or {}).get("name", target.name) != target.name:
        raise bad_request("name in URL does not match name in Eviction object")
    pod = read(cluster, target)
    options = eviction.delete_options or DeleteOptions()
    # Terminal, pending and terminating pods disrupt nothing (canIgnorePDB).
    if not (is_finished(pod) or pod["status"].get("phase") == "Pending" or is_deleting(pod)):
        _check_budget(cluster, pod)
    check_preconditions(target.resource, pod, options)
    copy = for_status(pod)
    details = {"reason": "EvictionByEvictionAPI", "message": "Eviction API: evicting"}
    set_condition(copy, "DisruptionTarget", "True", cluster.now(), **details)
    cluster.put("pods", copy)
    # The marking raised the version, so the preconditions would fail now.
    delete(cluster, target, DeleteOptions(options.grace_period_seconds))
    return success(code=201)


def _check_budget(cluster: Cluster, pod: Json) -> None:
    """Check the pod's budget and spend from it. Raises ApiError if it refuses."""
    budgets = cluster.all(PDBS, pod["metadata"]["namespace"])
    budgets = [budget for budget in budgets if selected(budget["spec"].get("selector"), [pod])]
    if len(budgets) > 1:
        raise ApiError(500, "", MORE_THAN_ONE)
    for budget in budgets:
        status = budget.get("status") or {}
        has_enough_healthy = status.get("currentHealthy", 0) >= status.get("desiredHealthy", 0) > 0
        always_allows = budget["spec"].get("unhealthyPodEvictionPolicy") == "AlwaysAllow"
        if is_ready(pod) or not (has_enough_healthy or always_allows):
            _spend(cluster, budget, pod)


def _spend(cluster: Cluster, budget: Json, pod: Json) -> None:
    """checkAndDecrement. Raises the 429 of a refusal."""
    name = budget["metadata"]["name"]
    status = budget.get("status") or {}
    if status.get("observedGeneration", 0) < budget["metadata"].get("generation", 0):
        cause = f"The disruption budget {name} is still being processed by the server."
        raise _refused(cause, retry_after=10)
    if status.get("disruptionsAllowed", 0) == 0:
        needed = status.get("desiredHealthy", 0)
        healthy = status.get("currentHealthy", 0)
        cause = f"needs {needed} healthy pods and has {healthy} currently"
        raise _refused(f"The disruption budget {name} {cause}")
    copy = for_status(budget)
    now = cluster.now()
    copy["status"]["disruptionsAllowed"] -= 1
    if copy["status"]["disruptionsAllowed"] == 0:
        why = {"reason": "InsufficientPods", "message": ""}
        set_condition(copy, "DisruptionAllowed", "False", now, **why)
    copy["status"].setdefault("disruptedPods", {})[pod["metadata"]["name"]] = stamp(now)
    cluster.put(PDBS, copy)


def _refused(cause: str, retry_after: int | None = None) -> ApiError:
    details: Json = {"causes": [{"reason": "DisruptionBudget", "message": cause}]}
    if retry_after:
        details["retryAfterSeconds"] = retry_after
    return ApiError(429, "TooManyRequests", WOULD_VIOLATE, details, retry_after=retry_after)


def reconcile_budget(cluster: Cluster, budget: Json, now: datetime) -> datetime | None:
    """Write the status of a budget, and return when its next disrupted pod times out.

    The arithmetic is that of k8s.io/kubernetes/pkg/controller/disruption.
    """
    pods = cluster.all("pods", budget["metadata"]["namespace"])
    pods = selected(budget["spec"].get("selector"), pods)
    disrupted = (budget.get("status") or {}).get("disruptedPods") or {}
    not_deleted = {pod["metadata"]["name"] for pod in pods if not is_deleting(pod)}
    timeouts = {
        name: datetime.fromisoformat(disrupted[name]) + DELETION_TIMEOUT for name in disrupted
    }
    still_disrupted = {
        name: at for name, at in timeouts.items() if name in not_deleted and at > now
    }
    expected, desired = _expected_and_desired(cluster, budget["spec"], pods)
    ready_names = [
        pod["metadata"]["name"] for pod in pods if is_ready(pod) and not is_deleting(pod)
    ]
    healthy = sum(name not in still_disrupted for name in ready_names)
    allowed = max(0, healthy - desired) if expected else 0
    copy = for_status(budget)
    copy["status"] |= {
        "currentHealthy": healthy,
        "desiredHealthy": desired,
        "expectedPods": expected,
        "disruptionsAllowed": allowed,
        "observedGeneration": budget["metadata"].get("generation", 1),
        "disruptedPods": {name: disrupted[name] for name in still_disrupted},
    }
    if not still_disrupted:
        del copy["status"]["disruptedPods"]
    details = {"reason": "SufficientPods" if allowed else "InsufficientPods", "message": ""}
    set_condition(copy, "DisruptionAllowed", "True" if allowed else "False", now, **details)
    cluster.put(PDBS, copy)
    return min(still_disrupted.values(), default=None)


def _expected_and_desired(cluster: Cluster, spec: Json, pods: list[Json]) -> tuple[int, int]:
    """How many pods are expected, and how many of them must be healthy."""
    min_available = spec.get("minAvailable", 0)
    max_unavailable = spec.get("maxUnavailable")
    if max_unavailable is None and isinstance(min_available, int):
        return len(pods), min_available
    scales: dict[str, int] = {}
    for pod in pods:
        workload = None
        owner = controller_of(pod)
        while owner is not None:
            workload = cluster.get(kind_of(owner), pod["metadata"]["namespace"], owner["name"])
            owner = controller_of(workload) if workload else None
        if workload is not None:  # without a scale it expects 0 pods, which allows no eviction
            scales[workload["metadata"]["uid"]] = workload["spec"].get("replicas", 0)
    expected = sum(scales.values())
    share = min_available if max_unavailable is None else max_unavailable
    if isinstance(share, str):
        share = math.ceil(int(share.rstrip("%")) * expected / 100)
    return expected, share if max_unavailable is None else max(0, expected - share)
