"""Notice a rollout or scaling that has begun since a pod was chosen.

A rollout can still begin right after this check. A changed spec doesn't end a freeze, or stop the
eviction of a pod that can't be thawed. For a custom kind, the only sign is that several ReplicaSets
want pods. CronJobs and their Jobs aren't checked. An etcd policy notices rollouts only of
StatefulSets, Deployments and DaemonSets.
"""

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.workloads import Workload
from chaosd.ledger.ledger import Intent
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.recovery import spec_change


def recheck_spec(reads: ClusterClient, intent: Intent, workload: Workload) -> Reasons:
    """Check that the workload still has the spec that was examined.

    The pod's resourceVersion doesn't show that, because a rollout may begin with any other pod.
    """
    key = WorkloadKey.parse(intent.workload)
    # For a custom kind, the intent may have the generation of a ReplicaSet. Its rollout is among
    # the reasons that reading it finds.
    if key.kind == "CronJob" or key.kind not in reads.kinds:
        return ()
    if spec_change(intent, workload):
        detail = "the workload has changed since the pod was chosen, as by a rollout or scaling"
        return (Reason(Code.CHANGED, detail),)
    return ()
