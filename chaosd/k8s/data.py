"""Whether a workload keeps data, and whether that goes with its pod."""

import re
from collections.abc import Collection, Iterable, Iterator

from chaosd.k8s.default_container import name_default_container
from chaosd.k8s.mesh import mesh_sidecars
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Container, Pod, Volume
from chaosd.k8s.programs import (
    Trait,
    is_store_image,
    name_product,
    name_store_of_command,
    names_with,
)
from chaosd.k8s.roles import MAX_IMAGE_LENGTH, Role, names_of, role_of
from chaosd.k8s.scheduling import find_only_node, required_terms

_CACHE = "memcached"
"""No restart keeps its data, and no claim would help."""
_TOOLS = frozenset({"ui", "exporter", "operator", "client", "consumer", "producer"})
"""Words that make an image a tool for the store that it names."""
NODE_SERVICES = re.compile(
    r"/(?:etc/(?:localtime|timezone|ssl|pki|ca-certificates)|usr/share/(?:zoneinfo|ca-certificates)"
    r"|lib/modules|proc|sys|(?:var/)?run|var/log|dev/(?:net|fuse|kvm|dri|log)|var/lib/kubelet)"
    r"(?:/.*)?"
)
"""Host paths that are alike on every node, and so are no data of the pod."""
_STORES = names_with(Trait.STORE) - {_CACHE}
_VOTERS = names_with(Trait.VOTES)
_SCRATCH_PATH = re.compile(r"/+(tmp|run|dev/shm|var/(tmp|run|cache))(/|$)")


def is_stateful_set(workload: WorkloadKey) -> bool:
    """Whether it is a StatefulSet, also another project's, as ``StatefulSet.apps.kruise.io``."""
    return workload.kind.partition(".")[0] == "StatefulSet"


def keeps_data(workload: WorkloadKey, pods: Iterable[Pod] = ()) -> bool:
    """Whether it is a StatefulSet, or one of these ``pods`` of it mounts a PersistentVolumeClaim.

    The claim of an ephemeral volume counts too, because its data outlives a crash.
    """
    return is_stateful_set(workload) or any(pod.claims for pod in pods)


def is_known_store(workload: WorkloadKey, pod: Pod) -> bool:
    """Whether a pod is there to run a well-known store. A cache in a sidecar doesn't count."""
    return not _STORES.isdisjoint(_name_programs(pod)) or is_voting_store(workload, pod)


def is_voting_store(workload: WorkloadKey, pod: Pod) -> bool:
    """Whether a pod is a member of a well-known store that needs a majority of its members."""
    # Without data, it is a client, such as Consul's agent, or no member of a cluster.
    return keeps_data(workload, [pod]) and not _VOTERS.isdisjoint(_name_programs(pod))


def _name_programs(pod: Pod) -> Iterator[str | None]:
    """Yield what the names, images and commands of a pod's main containers suggest."""
    default = name_default_container(pod)
    proxies = mesh_sidecars(pod.containers)
    own = [each for each in pod.containers if each.name not in proxies]
    # Vault's agent has the image of the server, and a Redis beside an application is its cache.
    main = [it for it in own if it.name == default or role_of(it) is not Role.HELPER]
    if all(role_of(it) is Role.HELPER for it in main):  # such as Redis after its exporter
        main = list(filter(_is_store, own))
    for container in main:
        yield container.name
        yield name_product(container.image[:MAX_IMAGE_LENGTH])
        yield name_store_of_command(_name_executable(container))


def has_data_in_pod(workload: WorkloadKey, pod: Pod, harmless: Collection[str] = ()) -> bool:
    """Whether a pod's replacement would lack data that the pod has now.

    Most emptyDirs hold none. A hostPath is like one, if the pod may start on another node.
    ``harmless`` names volumes that don't count, such as those of an injected sidecar.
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
        if volume.name not in written or volume.name in harmless:
            continue
        if volume.empty_dir is not None and not volume.empty_dir.get("medium"):
            return True
        # Only a StatefulSet is likely to have its one copy in memory, on an ephemeral claim, or on
        # its node.
        is_transient = volume.empty_dir is not None or volume.ephemeral is not None
        if is_stateful and (is_transient or _stays_behind(volume, pod)):
            return True
    return False


def _stays_behind(volume: Volume, pod: Pod) -> bool:
    """Whether a volume is a folder of the pod's node, and its replacement may get another node."""
    if volume.host_path is None or NODE_SERVICES.fullmatch(volume.host_path.path):
        return False
    required = required_terms(pod.spec)
    terms = (required.node_selector_terms if required else None) or ()
    return find_only_node(pod.spec.node_selector, terms) is None


def _name_executable(container: Container) -> str:
    return next(iter(container.command_line), "").rpartition("/")[2]


def _is_store(container: Container) -> bool:
    is_server = name_store_of_command(_name_executable(container)) in _STORES
    return is_server or _names_store(names_of(container))


def _may_be_store(container: Container) -> bool:
    """Whether it is a store, or its image has the name of one in it, as ``cp-kafka`` does."""
    *folders, _ = container.image[:MAX_IMAGE_LENGTH].partition("@")[0].split("/")
    words = names_of(container)[1].split("-")
    # Only its own name makes it a tool: an operator's folder also holds the stores that it runs.
    is_tool = not _TOOLS.isdisjoint(words)
    return _is_store(container) or (not is_tool and _names_store((*folders, *words)))


def _names_store(names: Iterable[str]) -> bool:
    return any(is_store_image(name) and not name.startswith(_CACHE) for name in names)
