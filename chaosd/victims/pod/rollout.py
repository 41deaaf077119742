"""Notice a rollout or scaling that has begun since a pod was chosen."""

from __future__ import annotations

from chaosd.k8s.meta import WorkloadKey
from chaosd.kube.cluster import ClusterClient
from chaosd.ledger.ledger import Intent
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.recovery import spec_change
from chaosd.victims.workloads import BARE, read_custom_rollout

_WITHOUT_ROLLOUTS = (BARE, "CronJob")


def recheck_spec(reads: ClusterClient, intent: Intent) -> Reasons:
    """Check that the workload still has the spec that was examined.

    The pod's resourceVersion doesn't show that, because a rollout may begin with any other pod.
    """
    key = WorkloadKey.parse(intent.workload)
    if key.kind in _WITHOUT_ROLLOUTS:
        return ()
    if key.kind not in reads.kinds:  # the intent may have the generation of its ReplicaSet
        return read_custom_rollout(reads, key)
    workload = reads.workload(key)
    if workload is None:
        return (Reason(Code.GONE, "the workload is gone"),)
    if spec_change(intent, workload):
        detail = "the workload has changed since the pod was chosen, as by a rollout or scaling"
        return (Reason(Code.CHANGED, detail),)
    return ()
