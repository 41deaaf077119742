"""When a drain may wait for CloudNativePG to move a primary, and when that is over. Pure.

The operator switches over as soon as the node has one of its DRAIN_TAINTS. So it is the taint that
hits the database, and the eviction only takes a standby.

The witness is unsafe until the old primary has caught up as a standby, which can take a minute. If
it objects when the drain gives up, a switchover may have begun, so the drain counts as a kill.

Two results can be "not measured". One is that of an application on the node whose check fails
during the switchover. The other is that of a database that switched over, while another one on the
node never did.
"""

from collections.abc import Callable, Sequence
from datetime import datetime

from chaosd.k8s.cloudnative_pg import is_primary
from chaosd.k8s.pods import Pod
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.eligibility import unhealthy_reasons
from chaosd.victims.node.blockers import is_left_by_drain
from chaosd.victims.serving import list_serving
from chaosd.victims.target import Scope
from chaosd.victims.workloads import WorkloadPods


def unplanned_reasons(primary: Pod, database: WorkloadPods | None) -> Reasons:
    """A reason if the taint may start a switchover that nothing would guard or measure.

    DRAIN_TAINTS is the operator's, so it applies to every policy, and chaosd can't see it.
    """
    if database is None or len(database.pods) < 2:
        return ()
    detail = f"{primary} is a CloudNativePG primary, spared unless node.switchover is true"
    return (Reason(Code.NEEDS_SWITCHOVER, detail),)


def standby_reasons(
    scope: Scope, primary: Pod, database: WorkloadPods | None, is_available: Callable[[str], bool]
) -> Reasons:
    """A reason unless the operator would switch over at once, while the checks still hold.

    ``is_available`` says whether the node of that name is in service.
    """
    # The other checks skip a pod that a drain leaves.
    if database and _is_healthy(database) and not is_left_by_drain(primary):
        usable = set(filter(is_available, {pod.node for pod in database.pods} - {primary.node, ""}))
        unusable = {pod.uid for pod in database.pods if pod.node not in usable}
        standbys = sum(not pod.finished for pod in database.pods) - 1
        if len(list_serving(scope, database, without=unusable)) == standbys > 0:
            return ()
    detail = f"the primary {primary} needs standbys, all Ready and on other nodes in service"
    return (Reason(Code.NO_STANDBY, detail),)


def is_untouched(pod: Pod, since: datetime) -> bool:
    """Whether a pod is still the primary, and has been Ready all the time."""
    has_stayed_ready = pod.ready and pod.ready_since is not None and pod.ready_since <= since
    return is_primary(pod) and has_stayed_ready


def switchover_blocker(
    here: Sequence[Pod], database: WorkloadPods | None, node: str, taint: str
) -> str | None:
    """Why a switchover away from ``node`` isn't over. ``here`` are the database's pods to evict.

    No budget may cover the old primary while its role changes, so it waits for a healthy database.
    Once it has gone, a new primary is enough: its replacement may need this very node.
    """
    if any(map(is_primary, here)):
        return f"waiting for CloudNativePG to switch over (is {taint} in its DRAIN_TAINTS?)"
    if database and (not here or _is_healthy(database)):
        elsewhere = (pod for pod in database.pods if pod.node != node and not pod.deleting)
        if any(is_primary(pod) and pod.ready for pod in elsewhere):
            return None
    return "waiting for CloudNativePG to finish the switchover"


def _is_healthy(database: WorkloadPods) -> bool:
    return not any(unhealthy_reasons(database.workload, pods=database.pods))
