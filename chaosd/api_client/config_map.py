"""Read the ConfigMap from which the kubelet writes the configuration file in chaosd's pod."""

from collections.abc import Callable
from contextlib import suppress
from pathlib import PurePosixPath
from typing import Annotated

from msgspec import Meta, Struct

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.calls import Forbidden, NotFound
from chaosd.k8s.meta import Record

DEFAULT_NAME = "chaosd-config"
NAME_VARIABLE = "POD_CONFIG_MAP"
"""Names the ConfigMap for a pod that may not read itself. Empty if no ConfigMap is mounted."""


class Source(Struct, frozen=True):
    """The ConfigMap, and the key in it, that a file is a copy of."""

    name: str
    key: str


class _Mount(Record, frozen=True):
    name: str
    mount_path: str


class _Variable(Record, frozen=True):
    name: str
    value: str = ""
    value_from: Record | None = None


class _Container(Record, frozen=True):
    args: tuple[str, ...] = ()
    env: tuple[_Variable, ...] = ()
    volume_mounts: tuple[_Mount, ...] = ()


class _Item(Record, frozen=True):
    key: str
    path: str


class _Reference(Record, frozen=True):
    name: str = ""
    items: tuple[_Item, ...] = ()


class _Volume(Record, frozen=True):
    name: str = ""
    config_map: _Reference | None = None


class PodSpec(Record, frozen=True):
    """How chaosd's pod gets its configuration."""

    containers: Annotated[tuple[_Container, ...], Meta(min_length=1)]
    volumes: tuple[_Volume, ...] = ()

    @property
    def mounts(self) -> dict[PurePosixPath, str]:
        """The name of the volume at each path. The first container wins, which is chaosd's own."""
        return {
            PurePosixPath("/", mount.mount_path): mount.name
            for container in reversed(self.containers)
            for mount in container.volume_mounts
        }


class _Pod(Record, frozen=True):
    spec: PodSpec


class _ConfigMap(Record, frozen=True):
    data: dict[str, str] | None = None
    binary_data: dict[str, bytes] | None = None


class MountedConfigMap:
    """The ConfigMap that a process mounts. ``pod`` is its pod, or empty outside of one.

    The pod's spec says which it is. Namespaced mode grants no permission to read that pod, so the
    chart also gives its ``name`` in the environment.
    """

    def __init__(self, api: Api, namespace: str, pod: str, name: str | None) -> None:
        self._api = api
        self._namespace = namespace
        self._pod = pod
        self._name = DEFAULT_NAME if name is None else name
        self._sources: dict[str, Source | None] = {}  # the volumes of a pod never change

    def find(self, mounted: str, may_read_pod: Callable[[], bool]) -> Source | None:
        """Find the source of a mounted file; None if that is no ConfigMap. Raises CallFailed."""
        if mounted not in self._sources:
            self._sources[mounted] = self._find(PurePosixPath(mounted), may_read_pod)
        return self._sources[mounted]

    def _find(self, file: PurePosixPath, may_read_pod: Callable[[], bool]) -> Source | None:
        # It asks first, because a denied request is an alarm in the cluster's audit log.
        if self._pod and may_read_pod():
            with suppress(Forbidden, NotFound):
                pod = self._api.get(resources.PODS, self._namespace, self._pod, _Pod)
                # A path that leads through a link isn't found among the mounts.
                if folder := next((path for path in file.parents if path in pod.spec.mounts), None):
                    return _source_of(file, folder, pod.spec)
        return Source(self._name, file.name) if self._name else None

    def read(self, source: Source) -> bytes | None:
        """Read what the file should contain; None if the key is missing. Raises CallFailed."""
        stored = self._api.get(resources.CONFIG_MAPS, self._namespace, source.name, _ConfigMap)
        text = (stored.data or {}).get(source.key)
        return (stored.binary_data or {}).get(source.key) if text is None else text.encode()


def _source_of(file: PurePosixPath, folder: PurePosixPath, pod: PodSpec) -> Source | None:
    # A file that is mounted over the volume's own is never updated. It still looks like a part of
    # the volume, because the runtime follows the link and mounts it on the link's target.
    if file in pod.mounts:
        return None
    volumes = {volume.name: volume.config_map for volume in pod.volumes}
    reference = volumes.get(pod.mounts[folder])
    if reference is None:
        return None
    keys = {item.path: item.key for item in reference.items}
    path = str(file.relative_to(folder))
    return Source(reference.name, keys.get(path, path))
