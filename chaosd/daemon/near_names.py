"""Find out whether a typed name exists, and which names that chaosd knows are close to it."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from difflib import SequenceMatcher
from heapq import nlargest
from itertools import chain, product

from msgspec.structs import replace

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.config.model import COMPONENTS, Configuration
from chaosd.daemon.names import Names
from chaosd.history.answer import Place
from chaosd.k8s.meta import CONTROL_PLANE, ETCD, NODE, PARTS, Object, WorkloadKey
from chaosd.k8s.names import CLUSTER_SCOPED, POD, Name, is_kind
from chaosd.text import closest_match
from chaosd.victims.workloads import read_workload, read_workload_key

MAX_NEAR = 5
_MIN_LIKENESS = 0.75
"""One wrong letter in four."""
_TYPO_LIKENESS = 0.9
_MIN_PART_LENGTH = 3
"""Anything shorter is a part of too many names."""


class NearNames:
    """Compares names with the records, the configuration and the cluster.

    What it may not read counts as unknown. Its methods raise CallFailed.
    """

    def __init__(self, api: Api, names: Names, configuration: Configuration | None) -> None:
        self._api = api
        self._reads = ClusterClient(api)
        self._names = names
        self.forbidden: set[str] = set()
        """The kinds that it has tried to list, and may not."""
        self._namespaces = (configuration.namespaces if configuration else None) or (None,)
        clusters = configuration.etcd if configuration else ()
        self._declared = {
            *(WorkloadKey("", ETCD, cluster.name) for cluster in clusters),
            *(WorkloadKey("", CONTROL_PLANE, component) for component in COMPONENTS),
        }

    def is_known(self, place: Place) -> bool:
        """Whether it exists now, or is on record."""
        if not place.name:
            return not place.namespace or self._is_known_namespace(place.namespace)
        if self.find_named(place):
            return True
        with suppress(Forbidden):
            if place.namespace and place.kind and place.kind not in CLUSTER_SCOPED:
                key = WorkloadKey(place.namespace, place.kind, place.name)
                return read_workload(self._reads, key) is not None  # of a custom kind
        return False

    def find_named(self, place: Place) -> set[Place]:
        """The workloads, pods and nodes, in the cluster or on record, that a name can mean."""
        recorded = self._names.recorded_pods
        named = {
            Place.of(Name(key.namespace, key.kind, key.name))
            for key in chain(
                self._list(place, f"metadata.name={place.name}"), recorded, self._declared
            )
            if place.has(str(key))
        }
        owners = (key for key, pods in recorded.items() if place.has(str(key), pods))
        # What the records know only by a pod that it lost: that pod, or its ReplicaSet or Job.
        return named | {
            replace(place, namespace=key.namespace) for key in owners if not place.has(str(key))
        }

    def read_workload_of(self, part: Place) -> WorkloadKey | None:
        """The workload of a pod, ReplicaSet or Job that exists now; None for anything else."""
        kinds = [kind for kind in (POD, *sorted(PARTS)) if part.name and part.kind in ("", kind)]
        for key in self._list_kinds(kinds, part.namespace, f"metadata.name={part.name}"):
            with suppress(Forbidden):
                if key.kind == POD:
                    pod = self._reads.pod(key.namespace, key.name)
                    return read_workload_key(self._reads, pod) if pod else None
                if owner := self._reads.part_owner(key):
                    return owner.key(key.namespace)
        return None

    def find_near(self, place: Place) -> tuple[str, ...]:
        """The full names that an unknown one most likely stands for, the best first."""
        typed = place.name or place.namespace
        recorded = self._names.recorded_pods
        keys = {*recorded, *self._declared}
        if place.kind == NODE or not place.name:
            keys.update(self._list(Place(kind=NODE)))
        elif place.name and place.namespace:
            keys.update(self._list_workloads(place.namespace))
        keys.update(self._list_workloads("", f"metadata.name={typed}"))
        names = {str(key): (key.namespace, key.name) for key in keys}
        if not place.name:
            namespaces = {*self._list_namespaces(), *(key.namespace for key in keys)}
            names |= {name: ("", name) for name in namespaces if name}
        ranks = {
            full_name: (likeness, namespace == place.namespace)
            for full_name, (namespace, name) in names.items()
            if (likeness := _compare(typed, name)) >= _MIN_LIKENESS
        }
        # A part of a pod's name is offered only if it says more than its workload's name does.
        for key, pods in recorded.items():
            if len(typed) >= _MIN_PART_LENGTH and typed not in key.name:
                rank = (1.0, key.namespace == place.namespace)
                ranks |= {f"{key.namespace}/{pod}": rank for pod in pods if typed in pod}
        return tuple(nlargest(MAX_NEAR, sorted(ranks), key=ranks.__getitem__))

    def _is_known_namespace(self, name: str) -> bool:
        if self._names.is_namespace(name):
            return True
        # The name may be no namespace at all, so a refusal there says nothing about a permission.
        workloads = self._list_kinds(resources.WORKLOADS, name, "", is_guess=True)
        return self._names.read_existence(name) is None and any(workloads)

    def _list_namespaces(self) -> Iterator[str]:
        with suppress(Forbidden):
            yield from (item.name for page in self._reads.namespaces("") for item in page)

    def _list_workloads(self, namespace: str, fields: str = "") -> Iterator[WorkloadKey]:
        return self._list_kinds(resources.WORKLOADS, namespace, fields, only_topmost=True)

    def _list(self, place: Place, fields: str = "") -> Iterator[WorkloadKey]:
        """List the objects of a place's namespace and kind. Either may be left out."""
        kinds = [POD, *resources.WORKLOADS, *(() if place.namespace else (NODE,))]
        kinds = [kind for kind in kinds if not place.kind or is_kind(place.kind, kind)]
        return self._list_kinds(kinds, place.namespace, fields)

    def _list_kinds(
        self,
        kinds: Iterable[str],
        namespace: str,
        fields: str,
        *,
        only_topmost: bool = False,
        is_guess: bool = False,
    ) -> Iterator[WorkloadKey]:
        served = {**resources.WORKLOADS, POD: resources.PODS, NODE: resources.NODES}
        for kind, where in product(kinds, (namespace,) if namespace else self._namespaces):
            try:
                scope = None if kind == NODE else where
                pages = self._api.pages(served[kind], scope, Object, fields=fields)
                for item in chain.from_iterable(pages):
                    if not (only_topmost and item.owner):
                        yield WorkloadKey(item.namespace, kind, item.name)
            except Forbidden:
                if not is_guess:
                    self.forbidden.add(kind)


def _compare(typed: str, name: str) -> float:
    """How alike two names are, from 0 to 1."""
    if typed == name:
        return 1.0
    is_part = len(typed) >= _MIN_PART_LENGTH and typed in name
    if is_part or typed.startswith(f"{name}-"):  # the latter may be one of its pods
        return _MIN_LIKENESS + 0.2 * min(len(typed), len(name)) / max(len(typed), len(name))
    if closest_match(typed, (name,)):
        return _TYPO_LIKENESS
    matcher = SequenceMatcher(None, typed, name)
    if matcher.real_quick_ratio() < _MIN_LIKENESS or matcher.quick_ratio() < _MIN_LIKENESS:
        return 0.0
    return matcher.ratio()
