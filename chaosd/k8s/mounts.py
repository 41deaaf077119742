"""A pod with the volume mounts of its containers. Lists of pods leave those out, to save memory."""

from __future__ import annotations

from chaosd.k8s.meta import Record
from chaosd.k8s.pods import Container, Pod, PodSpec


class VolumeMount(Record, frozen=True):
    name: str = ""
    read_only: bool = False


class MountingContainer(Container, frozen=True):
    volume_mounts: tuple[VolumeMount, ...] | None = None


class MountingSpec(PodSpec, frozen=True):
    containers: tuple[MountingContainer, ...] | None = None
    init_containers: tuple[MountingContainer, ...] | None = None


class MountingPod(Pod, frozen=True):
    spec: MountingSpec = MountingSpec()

    @property
    def has_writable_host_path(self) -> bool:
        """Whether a container can write to one of the pod's hostPath volumes."""
        host_paths = set(self.host_paths)
        containers = (*(self.spec.containers or ()), *(self.spec.init_containers or ()))
        mounts = (mount for container in containers for mount in container.volume_mounts or ())
        return any(mount.name in host_paths and not mount.read_only for mount in mounts)
