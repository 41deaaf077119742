"""Whether a workload keeps data, and whether that goes with its pod."""

import re
from collections.abc import Container, Iterable

from chaosd.k8s.mesh import mesh_sidecars
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.k8s.programs import STORE_COMMANDS, is_store_image
from chaosd.k8s.roles import names_of

_SCRATCH_PATH = re.compile(r"/+(tmp|run|dev/shm|var/(tmp|run|cache))(/|$)")


def is_stateful_set(workload: WorkloadKey) -> bool:
    """Whether it is a StatefulSet, also another project's, as ``StatefulSet.apps.kruise.io``."""
    return workload.kind.partition(".")[0] == "StatefulSet"


def keeps_data(workload: WorkloadKey, pods: Iterable[Pod] = ()) -> bool:
    """Whether it is a StatefulSet, or one of these ``pods`` of it mounts a PersistentVolumeClaim.

    The claim of an ephemeral volume counts too, because its data outlives a crash.
    """
    return is_stateful_set(workload) or any(pod.claims for pod in pods)


def has_data_in_pod(
    workload: WorkloadKey, pod: Pod, declared: Container[str] | None = None
) -> bool:
    """Whether a pod's replacement would lack data that the pod has now.

    Most emptyDirs hold none. ``declared`` names the volumes of the workload's template, if that is
    known: any other volume was injected with a sidecar.
    """
    if pod.lasting_claims:  # its data is there, and an emptyDir beside that is scratch space
        return False
    is_stateful = is_stateful_set(workload)
    runs_store = any(
        any(map(is_store_image, names_of(container)))
        or any(word.rpartition("/")[2] in STORE_COMMANDS for word in container.command_line[:1])
        for container in pod.containers
    )
    if is_stateful and runs_store:  # even without a volume: in memory, or in its container's files
        return True
    # Each rollout erases a Deployment's volumes, so only a store relies on them by mistake.
    if pod.owner and pod.owner.kind == "ReplicaSet" and not runs_store:
        return False
    sidecars = mesh_sidecars(pod.containers)
    written = {
        mount.name
        for container in pod.containers
        for mount in container.volume_mounts or ()
        if not (
            container.name in sidecars or mount.read_only or _SCRATCH_PATH.match(mount.mount_path)
        )
    }
    for volume in pod.spec.volumes or ():
        if volume.name not in written or (declared is not None and volume.name not in declared):
            continue
        if volume.empty_dir is not None and not volume.empty_dir.get("medium"):
            return True
        # Only a StatefulSet is likely to have its one copy in memory, or on an ephemeral claim.
        if is_stateful and (volume.empty_dir is not None or volume.ephemeral is not None):
            return True
    return False
