"""Tell from a manifest that no Service can select a workload's pods, without reading them."""

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.k8s.meta import Texts
from chaosd.k8s.workloads import Workload

_MAX_SELECTORS = 200
"""Of one namespace. Each is compared with each workload there, and a tenant chooses both."""
_MANY_NAMESPACES = 100
"""From so many on, one list of all Services is cheaper than one for each namespace."""


class ServiceSelectors:
    """The selectors of Services, read when they are first needed."""

    def __init__(self, reads: ClusterClient, *, may_list_all: bool) -> None:
        self._reads = reads
        self._may_list_all = may_list_all
        self._by_place: dict[str | None, dict[str, list[Texts]] | None] = {}

    def may_select(self, workload: Workload) -> bool:
        """False only if each selector contradicts its template. Pods can have further labels."""
        namespace = workload.namespace
        is_many = namespace not in self._by_place and len(self._by_place) >= _MANY_NAMESPACES
        place = None if is_many and self._may_list_all else namespace
        if place not in self._by_place:
            self._by_place[place] = self._read(place)
        if (by_namespace := self._by_place[place]) is None:
            return True
        selectors = by_namespace.get(namespace, ())
        labels = workload.template.metadata.labels or {}
        return len(selectors) > _MAX_SELECTORS or any(
            all(labels.get(key, value) == value for key, value in selector.items())
            for selector in selectors
        )

    def _read(self, place: str | None) -> dict[str, list[Texts]] | None:
        by_namespace: dict[str, list[Texts]] = {}
        try:
            for service in self._reads.services(place):
                selectors = by_namespace.setdefault(service.namespace, [])
                if service.spec.selector and len(selectors) <= _MAX_SELECTORS:
                    selectors.append(service.spec.selector)
        except CallFailed:  # the draw decides then
            return None
        return by_namespace
