"""When a drain may wait for CloudNativePG to move a primary, and when that is over. Pure.

The operator switches over as soon as the node has one of its DRAIN_TAINTS. So it is the taint that
hits the database, and the eviction only takes a standby.
"""

from __future__ import annotations

from datetime import datetime

from chaosd.k8s.cloudnative_pg import is_primary
from chaosd.k8s.pods import Pod
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.eligibility import unhealthy_reasons
from chaosd.victims.serving import count_serving
from chaosd.victims.target import Scope
from chaosd.victims.workloads import WorkloadPods


def standby_reasons(scope: Scope, primary: Pod, database: WorkloadPods | None) -> Reasons:
    """A reason unless the operator would switch over at once, while the checks still hold."""
    if database and _is_healthy(database):
        on_node = {pod.uid for pod in database.pods if pod.node == primary.node}
        standbys = sum(not pod.finished for pod in database.pods) - 1
        if count_serving(scope, database, without=on_node) == standbys > 0:
            return ()
    detail = f"the primary {primary} needs a standby, and all its standbys Ready on other nodes"
    return (Reason(Code.NO_STANDBY, detail),)


def is_untouched(pod: Pod, since: datetime) -> bool:
    """Whether a pod is still the primary, and has been Ready all the time."""
    has_stayed_ready = pod.ready and pod.ready_since is not None and pod.ready_since <= since
    return is_primary(pod) and has_stayed_ready


def switchover_blocker(pod: Pod, database: WorkloadPods | None) -> str | None:
    """Why the old primary can't be evicted yet. No budget may cover it while its role changes."""
    if is_primary(pod):
        return "waiting for CloudNativePG to switch over (is chaosd's taint in its DRAIN_TAINTS?)"
    if database and _is_healthy(database) and any(map(is_primary, database.pods)):
        return None
    return "waiting for CloudNativePG to finish the switchover"


def _is_healthy(database: WorkloadPods) -> bool:
    return not any(unhealthy_reasons(database.workload, pods=database.pods))
