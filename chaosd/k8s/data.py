"""Whether a workload keeps data. An open port says little about such a workload."""

from collections.abc import Iterable

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod


def keeps_data(workload: WorkloadKey, pods: Iterable[Pod] = ()) -> bool:
    """Whether it is a StatefulSet, or one of these ``pods`` of it mounts a PersistentVolumeClaim.

    Other projects' kinds of that name count too, as ``StatefulSet.apps.kruise.io``. So does the
    claim of an ephemeral volume, whose data outlives a crash.
    """
    return workload.kind.partition(".")[0] == "StatefulSet" or any(pod.claims for pod in pods)
