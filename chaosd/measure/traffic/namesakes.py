"""Keeps the errors of one Service from counting for a *namesake*, a Service with a similar name.

After a kill, chaosd reads a Service's errors from a gateway's metrics in Prometheus. Two gateways
don't name a Service exactly there, so one team's errors could be held against another team:

- Traefik joins a namespace, a Service and a port by hyphens, so ``shop-web-api-80`` may be
  ``shop/web-api`` or ``shop-web/api``.
- Envoy Gateway counts by HTTPRoute, which may have any name, and lead to several Services.

Only the cluster's objects tell, so this module reads EndpointSlices and HTTPRoutes. It narrows a
counter to the Service's own series, or marks it as shared. Such a counter blames nobody. It also
goes the other way, and finds the Service behind a name in the metrics.
"""

from collections.abc import Sequence
from functools import cache
from itertools import chain, islice

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import ENDPOINT_SLICES, HTTP_ROUTES, Resource
from chaosd.calls import CallFailed, Forbidden, NotFound
from chaosd.k8s.endpoints import EndpointPort
from chaosd.k8s.meta import Object
from chaosd.k8s.request_counters import Source
from chaosd.ledger.traffic import MAX_PORTS
from chaosd.measure.front_door.objects import HttpRoute, RouteRule
from chaosd.measure.service.services import SERVICE_NAME_LABEL
from chaosd.measure.traffic.prometheus import (
    IncompleteError,
    RequestCounter,
    Sharing,
    Store,
    Surveyed,
)
from chaosd.measure.traffic.sources import (
    ENVOY_GATEWAY,
    TRAEFIK,
    guess_namespaces,
    is_traefik_name_of,
    list_traefik_namespaces,
    selectors_for,
    selectors_of_rules,
)

_MAX_OBJECTS = 2000
"""How many objects of one kind are read in one namespace. With more, a namesake may be missed."""
_MAX_NAMES = 20
"""How many of Traefik's names for one Service are checked. With more, a namesake may be missed."""
_MAX_ROUTES = 100
"""How many HTTPRoutes of one Service are counted."""


class _Slice(Object, frozen=True):
    """An EndpointSlice, without its endpoints."""

    ports: tuple[EndpointPort, ...] | None = None

    @property
    def service(self) -> str:
        return self.labels.get(SERVICE_NAME_LABEL, "")

    @property
    def port_names(self) -> list[str]:
        return [port.name or "" for port in (self.ports or ())[:MAX_PORTS]]


class _Service(Struct, frozen=True):
    namespace: str
    name: str


class Namesakes:
    """Finds the request counters of Services in Prometheus, and checks whose requests they have.

    It reads each namespace's objects only once, so make a new one for each kill.
    """

    def __init__(self, api: Api, store: Store) -> None:
        self._api = api
        self._store = store
        self._list_slices = cache(lambda namespace: self._list(ENDPOINT_SLICES, namespace, _Slice))
        self._list_routes = cache(lambda namespace: self._list(HTTP_ROUTES, namespace, HttpRoute))

    def find_counters(
        self, namespace: str, service: str, port_names: Sequence[str]
    ) -> list[RequestCounter]:
        """Return the counters of a Service's requests, each with whether a namesake shares it.

        Raises CallFailed.
        """
        own = _Service(namespace, service)
        counters = self._store.find_counters(namespace, service, port_names, self._select)
        return [replace(counter, sharing=self._check(counter, own)) for counter in counters]

    def identify(self, surveyed: Surveyed) -> tuple[str, str] | None:
        """Return the namespace and name of a Service from a survey; None if that is in doubt.

        Raises CallFailed.
        """
        source = surveyed.counter.source
        for namespace in guess_namespaces(surveyed.name):
            slices = self._list_slices(namespace) or ()
            for name, ports in {part.service: part.port_names for part in slices}.items():
                own = _Service(namespace, name)
                routes = self._find_own_rules(own) if source.name == ENVOY_GATEWAY else None
                # Only a Service whose name occurs is worth a query.
                if not any(word in surveyed.name for word in (name, *(routes or ()))):
                    continue
                if self._store.includes(self._select(source, namespace, name, ports), surveyed):
                    is_own = self._check(surveyed.counter, own) is Sharing.NO
                    return (namespace, name) if is_own else None
        return None

    def _check(self, counter: RequestCounter, own: _Service) -> Sharing:
        """Decide whether a counter of this Service has the requests of another one too."""
        if counter.source.name == TRAEFIK:
            return self._check_traefik(counter, own)
        if counter.source.name == ENVOY_GATEWAY and self._find_own_rules(own) is None:
            return Sharing.UNKNOWN
        return Sharing.NO

    def _select(
        self, source: Source, namespace: str, service: str, ports: Sequence[str]
    ) -> list[str]:
        """Return a source's selectors for a Service. Envoy Gateway's follow from the HTTPRoutes."""
        selectors = selectors_for(source, namespace, service, ports)
        if source.name != ENVOY_GATEWAY or not selectors:
            return selectors
        rules = self._find_own_rules(_Service(namespace, service))
        return selectors if rules is None else selectors_of_rules(namespace, rules)

    def _check_traefik(self, counter: RequestCounter, own: _Service) -> Sharing:
        """Decide whether Traefik gives any of this Service's names to another Service too."""
        names = sorted(self._store.list_service_names(counter))
        sharing = Sharing.UNKNOWN if len(names) > _MAX_NAMES else Sharing.NO
        for name in names[:_MAX_NAMES]:
            namespaces = list_traefik_namespaces(name)
            # A name of three words can be split in only one way: namespace, Service and port.
            if len(namespaces) <= 1:
                continue
            for namespace in namespaces:
                slices = self._list_slices(namespace)
                if slices is None:
                    sharing = Sharing.UNKNOWN
                elif any(_is_namesake(endpoint_slice, name, own) for endpoint_slice in slices):
                    return Sharing.YES
        return sharing

    def _find_own_rules(self, own: _Service) -> dict[str, list[int]] | None:
        """Return the positions of the rules that lead only to this Service, by HTTPRoute.

        Returns None if chaosd can only assume that there is a route with the Service's name.
        """
        routes = self._list_routes(own.namespace) or ()
        own_rules: dict[str, list[int]] = {}
        for route in routes:
            for position, rule in enumerate(route.spec.rules or ()):
                if _leads_only_to(rule, own):
                    own_rules.setdefault(route.name, []).append(position)
        is_known = own_rules or any(route.name == own.name for route in routes)
        return dict(islice(own_rules.items(), _MAX_ROUTES)) if is_known else None

    def _list[T](self, resource: Resource, namespace: str, into: type[T]) -> list[T] | None:
        """Return a namespace's objects of one kind; None if they are forbidden, or too many."""
        try:
            pages = self._api.pages(resource, namespace, into, limit=100)
            objects = [*islice(chain.from_iterable(pages), _MAX_OBJECTS + 1)]
        except NotFound:
            return []
        except Forbidden:
            return None
        except CallFailed as error:
            raise IncompleteError(f"chaosd could not list {resource.plural}") from error
        return objects if len(objects) <= _MAX_OBJECTS else None


def _is_namesake(endpoint_slice: _Slice, traefik_name: str, own: _Service) -> bool:
    """Whether an EndpointSlice belongs to another Service that Traefik may call by this name."""
    other = _Service(endpoint_slice.namespace, endpoint_slice.service)
    ports = [port.name or "" for port in endpoint_slice.ports or ()]
    return other != own and is_traefik_name_of(traefik_name, other.namespace, other.name, ports)


def _leads_only_to(rule: RouteRule, own: _Service) -> bool:
    """Whether a rule sends all its requests to this Service. A backend of weight 0 gets none."""
    backends = [ref for ref in rule.backend_refs or () if ref.weight]
    if any(ref.kind != "Service" for ref in backends):
        return False
    return {_Service(ref.namespace or own.namespace, ref.name) for ref in backends} == {own}
