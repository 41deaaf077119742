"""Whether a workload keeps data, and whether that goes with its pod."""

import re
from collections.abc import Collection, Iterable

from chaosd.k8s.mesh import mesh_sidecars
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Container, Pod
from chaosd.k8s.programs import STORE_COMMANDS, is_store_image
from chaosd.k8s.roles import MAX_IMAGE_LENGTH, names_of

_CACHE = "memcached"
"""No restart keeps its data, and no claim would help."""
_TOOLS = frozenset({"ui", "exporter", "operator", "client", "consumer", "producer"})
"""Words that make an image a tool for the store that it names."""
_SCRATCH_PATH = re.compile(r"/+(tmp|run|dev/shm|var/(tmp|run|cache))(/|$)")


def is_stateful_set(workload: WorkloadKey) -> bool:
    """Whether it is a StatefulSet, also another project's, as ``StatefulSet.apps.kruise.io``."""
    return workload.kind.partition(".")[0] == "StatefulSet"


def keeps_data(workload: WorkloadKey, pods: Iterable[Pod] = ()) -> bool:
    """Whether it is a StatefulSet, or one of these ``pods`` of it mounts a PersistentVolumeClaim.

    The claim of an ephemeral volume counts too, because its data outlives a crash.
    """
    return is_stateful_set(workload) or any(pod.claims for pod in pods)


def has_data_in_pod(workload: WorkloadKey, pod: Pod, injected: Collection[str] = ()) -> bool:
    """Whether a pod's replacement would lack data that the pod has now.

    Most emptyDirs hold none. ``injected`` names the volumes that came with an injected sidecar.
    """
    if pod.lasting_claims:  # its data is there, and an emptyDir beside that is scratch space
        return False
    is_stateful = is_stateful_set(workload)
    # A store keeps its data even without a volume: in memory, or in its container's files.
    if is_stateful and any(map(_is_store, pod.containers)):
        return True
    # Each rollout erases a Deployment's volumes, so only a store relies on them by mistake.
    is_rolled_out = pod.owner is not None and pod.owner.kind == "ReplicaSet"
    if is_rolled_out and not any(map(_may_be_store, pod.containers)):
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
        if volume.name not in written or volume.name in injected:
            continue
        if volume.empty_dir is not None and not volume.empty_dir.get("medium"):
            return True
        # Only a StatefulSet is likely to have its one copy in memory, or on an ephemeral claim.
        if is_stateful and (volume.empty_dir is not None or volume.ephemeral is not None):
            return True
    return False


def _is_store(container: Container) -> bool:
    program = next(iter(container.command_line), "").rpartition("/")[2]
    return (program in STORE_COMMANDS and program != _CACHE) or _names_store(names_of(container))


def _may_be_store(container: Container) -> bool:
    """Whether it is a store, or its image has the name of one in it, as ``cp-kafka`` does."""
    *folders, _ = container.image[:MAX_IMAGE_LENGTH].partition("@")[0].split("/")
    words = names_of(container)[1].split("-")
    # Only its own name makes it a tool: an operator's folder also holds the stores that it runs.
    is_tool = not _TOOLS.isdisjoint(words)
    return _is_store(container) or (not is_tool and _names_store((*folders, *words)))


def _names_store(names: Iterable[str]) -> bool:
    return any(is_store_image(name) and not name.startswith(_CACHE) for name in names)
