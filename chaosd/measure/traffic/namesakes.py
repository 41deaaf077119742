"""Keep the errors of one Service from counting for another that has a similar name.

Traefik joins a namespace, a Service and a port by hyphens, so ``shop-web-api-80`` may be
``shop/web-api`` or ``shop-web/api``. Envoy Gateway counts by HTTPRoute, whose rules may lead to
several Services. Only the cluster's objects tell. The other sources name a Service exactly.
"""

from collections.abc import Sequence
from itertools import chain, islice

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import ENDPOINT_SLICES, HTTP_ROUTES, Resource
from chaosd.calls import CallFailed, NotFound
from chaosd.k8s.endpoints import EndpointPort
from chaosd.k8s.meta import Object
from chaosd.measure.front_door.objects import HttpRoute, RouteRule
from chaosd.measure.service.services import SERVICE
from chaosd.measure.traffic.sources import (
    ENVOY_GATEWAY,
    TRAEFIK,
    is_traefik_name_of,
    list_traefik_namespaces,
    selector_of_rules,
)
from chaosd.measure.traffic.store import RequestCounter, Sharing, Store

_MAX_OBJECTS = 2000
"""Of one kind in one namespace. With more, a namesake can't be ruled out."""
_MAX_NAMES = 20
"""The same for Traefik's names of one Service."""


class _Slice(Object, frozen=True):
    """An EndpointSlice, without its endpoints."""

    ports: tuple[EndpointPort, ...] | None = None


class _Service(Struct, frozen=True):
    namespace: str
    name: str


class Namesakes:
    """Finds the counters of Services in a ``store``, and checks whose requests they have."""

    def __init__(self, api: Api, store: Store) -> None:
        self._api = api
        self._store = store
        self._slices: dict[str, list[_Slice] | None] = {}
        self._routes: dict[str, list[HttpRoute] | None] = {}

    def find_counters(
        self, namespace: str, service: str, ports: Sequence[str]
    ) -> list[RequestCounter]:
        """Like :meth:`Store.find_counters`. Raises CallFailed and InDoubtError."""
        own, counters = _Service(namespace, service), []
        for counter in self._store.find_counters(namespace, service, ports):
            if counter.source.name == TRAEFIK:
                counters.append(replace(counter, sharing=self._check_traefik(counter, own)))
            elif counter.source.name == ENVOY_GATEWAY:
                counters.append(self._keep_own_rules(counter, own))
            else:
                counters.append(counter)
        return [counter for counter in counters if counter.selectors]

    def _check_traefik(self, counter: RequestCounter, own: _Service) -> Sharing:
        names = sorted(self._store.list_service_names(counter))
        sharing = Sharing.UNKNOWN if len(names) > _MAX_NAMES else Sharing.NO
        for name in names[:_MAX_NAMES]:
            namespaces = list_traefik_namespaces(name)
            for namespace in namespaces if len(namespaces) > 1 else ():  # or it has three words
                if namespace not in self._slices:
                    self._slices[namespace] = self._list(ENDPOINT_SLICES, namespace, _Slice)
                if (slices := self._slices[namespace]) is None:
                    sharing = Sharing.UNKNOWN
                elif any(_is_namesake(part, name, own) for part in slices):
                    return Sharing.YES
        return sharing

    def _keep_own_rules(self, counter: RequestCounter, own: _Service) -> RequestCounter:
        if own.namespace not in self._routes:
            self._routes[own.namespace] = self._list(HTTP_ROUTES, own.namespace, HttpRoute)
        route = next((it for it in self._routes[own.namespace] or () if it.name == own.name), None)
        if route is None:
            return replace(counter, sharing=Sharing.UNKNOWN)
        rules = [n for n, rule in enumerate(route.spec.rules or ()) if _leads_only_to(rule, own)]
        selectors = (selector_of_rules(own.namespace, own.name, rules),) if rules else ()
        return replace(counter, selectors=selectors)

    def _list[T](self, resource: Resource, namespace: str, into: type[T]) -> list[T] | None:
        """Return a namespace's objects of one kind; None if they can't all be read."""
        try:
            pages = self._api.pages(resource, namespace, into, limit=100)
            objects = [*islice(chain.from_iterable(pages), _MAX_OBJECTS + 1)]
        except NotFound:
            return []
        except CallFailed:
            return None
        return objects if len(objects) <= _MAX_OBJECTS else None


def _is_namesake(part: _Slice, name: str, own: _Service) -> bool:
    other = _Service(part.namespace, part.labels.get(SERVICE, ""))
    ports = [port.name or "" for port in part.ports or ()]
    return other != own and is_traefik_name_of(name, other.namespace, other.name, ports)


def _leads_only_to(rule: RouteRule, own: _Service) -> bool:
    backends = (backend for backend in rule.backend_refs or () if backend.weight)
    return {_Service(it.namespace or own.namespace, it.name) for it in backends} == {own}
