"""Whether a component of the control plane has recovered from a crash. Pure."""

from datetime import datetime

from chaosd.k8s.leases import Lease
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent
from chaosd.victims.control_plane.instances import ControlPlane
from chaosd.victims.target import Recovery


def judge_recovery(
    intent: Intent, plane: ControlPlane, election: Lease | None, now: datetime
) -> Recovery:
    """It has recovered when the victim runs again, all instances are Ready, and one leads.

    The victim's old status stays Ready for as long as its kubelet can't reach an API server, so
    only a new container counts.
    """
    victim = intent.victim
    if victim.node not in plane.nodes:
        detail = f"node {victim.node} has left the control plane"
        return Recovery(whole=False, closed=True, desired=intent.desired, detail=detail)
    component = WorkloadKey.parse(intent.workload).name
    instances = plane.of(component)
    ready = [item for item in instances if item.is_ready and item.container_id != victim.identity]
    desired = max(len(instances), min(intent.desired, len(plane.expected_hosts(component))))
    detail = f"{len(ready)} of {desired} instances are Ready"
    times = [max(item.pod.started, item.pod.ready_since or item.pod.started) for item in ready]
    is_healthy = len(ready) >= desired
    if all(item.node.name != victim.node for item in ready):
        is_healthy = False
        detail += f", and the one on node {victim.node} is not back"
    if doubt := next(filter(None, (plane.serving_doubt(item, now) for item in ready)), None):
        is_healthy = False
        detail += f", but {doubt}"
    if any(item.is_unprobed_api_server for item in ready):
        times.append(now)  # nothing records when it began to serve
    if intent.role is not None:
        if election is None or not election.is_current(now):
            is_healthy = False
            detail += ", and none leads"
        elif election.holder == intent.role.holder:
            is_healthy = False
            detail += ", and the crashed process still holds the Lease"
        elif election.spec.acquire_time is not None:
            times.append(election.spec.acquire_time)
    return Recovery(
        whole=is_healthy,
        ready=len(ready),
        desired=desired,
        detail=detail,
        since=max(times) if is_healthy else None,
    )
