"""Find where the API server serves a custom kind, since a policy names it without its group.

https://kubernetes.io/docs/concepts/overview/kubernetes-api/#discovery-api
"""

from collections.abc import Iterator

from chaosd.api_client.api import JSON, Api
from chaosd.api_client.resources import REPLICATION_CONTROLLERS, Resource
from chaosd.calls import Answered
from chaosd.k8s.meta import Owner, Record

_AGGREGATED = ",".join(
    f"{JSON};g=apidiscovery.k8s.io;v={version};as=APIGroupDiscoveryList"
    for version in ("v2", "v2beta1")
)
_MAX_AGE_SECONDS = 600.0


class _Named(Record, frozen=True):
    """An entry of the older discovery: a group, or a resource of one."""

    name: str = ""
    kind: str = ""
    namespaced: bool = False
    versions: tuple[_Version, ...] | None = None


class _Served(Record, frozen=True):
    resource: str = ""
    response_kind: _Named | None = None
    scope: str = ""


class _Version(Record, frozen=True):
    version: str = ""
    resources: tuple[_Served, ...] | None = None


class _Group(Record, frozen=True):
    metadata: _Named = _Named()
    versions: tuple[_Version, ...] | None = None


class _Document(Record, frozen=True):
    """A discovery response, in either format.

    Aggregated discovery has ``items``. The older has ``groups``, each with its ``resources``.
    """

    items: tuple[_Group, ...] | None = None
    groups: tuple[_Named, ...] | None = None
    resources: tuple[_Named, ...] | None = None


class Discovery:
    """Looks up namespaced kinds, and remembers them for a while. Thread-safe."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._known: dict[str, tuple[float, tuple[Resource, ...]]] = {}

    def find(self, kind: str) -> tuple[Resource, ...]:
        """Find the resources that serve a kind of workload.

        Returns the preferred version in each group that has the kind. Raises CallFailed.
        """
        if kind == REPLICATION_CONTROLLERS.kind:
            return (REPLICATION_CONTROLLERS,)
        now = self._api.clock.boot()
        expires, resources = self._known.get(kind, (now, ()))
        if now >= expires or not resources:
            by_group: dict[str, Resource] = {}
            for resource in self._read():
                if Owner(resource.kind, "", "", resource.api_version).key("").kind == kind:
                    by_group.setdefault(resource.group, resource)
            resources = tuple(by_group.values())
            self._known[kind] = now + _MAX_AGE_SECONDS, resources
        return resources

    def _read(self) -> Iterator[Resource]:
        document = self._api.discover("/apis", _Document, f"{_AGGREGATED},{JSON}")
        for group in document.items or ():
            for version in group.versions or ():
                for served in version.resources or ():
                    if served.response_kind and served.scope == "Namespaced":
                        kind = served.response_kind.kind
                        yield Resource(group.metadata.name, version.version, served.resource, kind)
        for named in document.groups or ():
            # The group of a custom kind has a dot, and those under k8s.io are Kubernetes' own.
            if "." in named.name and not named.name.endswith(".k8s.io"):
                for version in named.versions or ():
                    yield from self._read_group(named.name, version.version)

    def _read_group(self, group: str, version: str) -> Iterator[Resource]:
        try:
            document = self._api.discover(f"/apis/{group}/{version}", _Document)
        except Answered:
            return  # an extension server that is down must not hide the other groups
        for served in document.resources or ():
            if served.namespaced and "/" not in served.name:
                yield Resource(group, version, served.name, served.kind)
