"""Find the configuration of an installation of chaosd, in a cluster or in its manifests."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import PurePosixPath

import msgspec
from msgspec import Struct

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.api_client.cluster import Json
from chaosd.api_client.config_map import PodSpec
from chaosd.calls import NotFound
from chaosd.k8s.meta import Object, Record, without_null

_NAME_LABEL = "app.kubernetes.io/name"
_FILE = "chaosd.yaml"


class NotInstalled(Exception):
    """There is no chaosd, or its configuration can't be found."""


class Installed(Struct, frozen=True):
    """A configuration's location and text, and the environment variables that override it."""

    where: str
    text: str
    environ: dict[str, str]
    indirect: tuple[str, ...] = ()
    """The names of the variables with ``valueFrom``, whose values are unknown."""


class _Template(Record, frozen=True):
    spec: PodSpec


class _Spec(Record, frozen=True):
    template: _Template


class _Deployment(Record, frozen=True):
    spec: _Spec


class _ConfigMap(Record, frozen=True):
    data: dict[str, str] | None = None


def read_installed(api: Api, namespace: str) -> Installed:
    """Read the configuration that chaosd's Deployment mounts. Raises NotInstalled, CallFailed."""

    def read_config_map(name: str) -> Json | None:
        try:
            return api.get(resources.CONFIG_MAPS, namespace, name, Json)
        except NotFound:
            return None

    pages = api.pages(resources.DEPLOYMENTS, namespace, Json, labels=f"{_NAME_LABEL}=chaosd")
    place = f"in namespace {namespace}"
    deployment = _require_one([deployment for page in pages for deployment in page], place)
    return _find_mounted(deployment, read_config_map, place)


def find_installed(manifests: Sequence[Json]) -> Installed:
    """Find the configuration that these objects would install. Raises NotInstalled."""
    deployments = [
        manifest
        for manifest in manifests
        if manifest.get("kind") == resources.DEPLOYMENTS.kind
        and _read_field(manifest, "metadata", "labels", _NAME_LABEL) == "chaosd"
    ]
    deployment = _require_one(deployments, "in the manifests")
    namespace = _read_field(deployment, "metadata", "namespace")
    place = f"in namespace {namespace}" if namespace else "in the manifests"

    def find_config_map(name: str) -> Json | None:
        matches = [
            manifest
            for manifest in manifests
            if manifest.get("kind") == resources.CONFIG_MAPS.kind
            and _read_field(manifest, "metadata", "name") == name
            and _read_field(manifest, "metadata", "namespace") == namespace
        ]
        if len(matches) > 1:
            raise NotInstalled(f"the manifests have ConfigMap {name} more than once")
        return matches[0] if matches else None

    return _find_mounted(deployment, find_config_map, place)


def find_config_map_alone(manifests: Sequence[Json]) -> Installed | None:
    """Find chaosd's ConfigMap among objects without any Deployment. Raises NotInstalled."""
    if any(manifest.get("kind") == resources.DEPLOYMENTS.kind for manifest in manifests):
        return None
    matches = [
        manifest
        for manifest in manifests
        if manifest.get("kind") == resources.CONFIG_MAPS.kind
        and _read_field(manifest, "data", _FILE) is not None
    ]
    if not matches:
        raise NotInstalled(f"there is no Deployment of chaosd, and no ConfigMap with a {_FILE}")
    if len(matches) > 1:
        raise NotInstalled(f"{len(matches)} ConfigMaps have a {_FILE}: check one at a time")
    where = f"ConfigMap {_read_field(matches[0], 'metadata', 'name') or 'without a name'}"
    data = _decode(matches[0], _ConfigMap, where).data or {}
    return Installed(where, data[_FILE], {})


def read_deployment_name(api: Api, namespace: str) -> str | None:
    """Read the name of chaosd's Deployment; None if there is none. Raises CallFailed."""
    pages = api.pages(resources.DEPLOYMENTS, namespace, Object, labels=f"{_NAME_LABEL}=chaosd")
    return next((deployment.name for page in pages for deployment in page), None)


def _require_one(deployments: Sequence[Json], place: str) -> Json:
    if not deployments:
        raise NotInstalled(f"there is no Deployment of chaosd {place}")
    if len(deployments) > 1:
        raise NotInstalled(f"there are {len(deployments)} Deployments of chaosd {place}")
    return deployments[0]


def _find_mounted(
    deployment: Json, find_config_map: Callable[[str], Json | None], place: str
) -> Installed:
    pod = _decode(deployment, _Deployment, f"Deployment of chaosd {place}").spec.template.spec
    container = pod.containers[0]
    paths = [argument for argument in container.args if argument.endswith(".yaml")]
    path = PurePosixPath(paths[0]) if paths else PurePosixPath("/etc/chaosd", _FILE)
    file = path.name
    # The innermost mount provides the file, as when a Secret is mounted over the chart's ConfigMap.
    mounted = next(filter(None, map(pod.mounts.get, (path, *path.parents))), None)
    volumes = (volume for volume in pod.volumes if mounted in (None, volume.name))
    environ = {variable.name: variable.value for variable in container.env if variable.value}
    indirect = tuple(variable.name for variable in container.env if variable.value_from)
    names = [volume.config_map.name for volume in volumes if volume.config_map]
    for name in names:
        where = f"ConfigMap {name} {place}"
        data = _decode(find_config_map(name) or {}, _ConfigMap, where).data
        if data and file in data:
            return Installed(where, data[file], environ, indirect)
    if mounted and not names:
        raise NotInstalled(f"chaosd {place} reads {file} from volume {mounted}, not a ConfigMap")
    searched = f"ConfigMap {' or '.join(names)}" if names else "a ConfigMap"
    raise NotInstalled(f"chaosd's Deployment {place} has no {file} in {searched}")


def _decode[T](manifest: Json, record: type[T], what: str) -> T:
    try:
        return msgspec.convert(without_null(manifest), record)
    except msgspec.ValidationError as error:
        raise NotInstalled(f"invalid {what}: {error}") from None


def _read_field(value: object, *path: str) -> object:
    """The value at ``path`` in a manifest that no API server has validated, or None."""
    for key in path:
        value = value.get(key) if isinstance(value, Mapping) else None
    return value
