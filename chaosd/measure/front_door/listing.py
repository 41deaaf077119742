"""Lists the Ingresses and HTTPRoutes of a namespace, or of the cluster."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from http import HTTPStatus
from itertools import islice

from chaosd.api_client.api import Api
from chaosd.api_client.resources import HTTP_ROUTES, INGRESSES
from chaosd.calls import Answered, CallFailed
from chaosd.ledger.request_path import quotable_path
from chaosd.measure.front_door.objects import HttpRoute, Ingress
from chaosd.measure.front_door.rules import Match, Rule, rules_of
from chaosd.measure.service.routed import RoutedPort

MAX_RULES = 5_000
"""In one namespace. They are read every few seconds."""
PER_PAGE = 100
_MAX_ROUTED_PORTS = 200
_PROTOCOL_KEYS = ("backend-protocol", "backend-protocol-version", "server-proto")
"""The annotations by which ingress-nginx, the AWS load balancer and HAProxy choose a protocol."""


def list_routes(api: Api, namespace: str | None) -> Iterator[Ingress | HttpRoute]:
    """Yield the routes, page by page. Raises CallFailed."""
    for ingresses in api.pages(INGRESSES, namespace, Ingress, limit=PER_PAGE):
        yield from ingresses
    try:
        for routes in api.pages(HTTP_ROUTES, namespace, HttpRoute, limit=PER_PAGE):
            yield from routes
    except Answered as error:
        # Without Gateway API, the 404 is plain text, and so no NotFound.
        if error.status != HTTPStatus.NOT_FOUND:
            raise


def has_route(api: Api, namespace: str, services: Collection[str]) -> bool:
    """Whether a route is known to lead to one of these Services."""
    return next(_routed_ports(api, namespace, services), None) is not None


def read_routed_ports(api: Api, namespace: str, services: Collection[str]) -> list[RoutedPort]:
    """List the first rules that lead to these Services, as far as routes can be read."""
    return list(islice(_routed_ports(api, namespace, services), _MAX_ROUTED_PORTS))


def _routed_ports(api: Api, namespace: str, services: Collection[str]) -> Iterator[RoutedPort]:
    def with_protocols() -> Iterator[tuple[Rule, str | None]]:
        for source in list_routes(api, namespace):
            protocol = _backend_protocol(source)
            yield from ((rule, protocol) for rule in rules_of(source))

    with suppress(CallFailed):  # the permission is optional
        for rule, protocol in islice(with_protocols(), MAX_RULES):
            for backend in rule.backends:
                if backend.namespace == namespace and backend.service in services:
                    yield RoutedPort(backend.service, backend.port, _plain_path(rule), protocol)


def _plain_path(rule: Rule) -> str | None:
    is_plain = rule.match is not Match.UNCLEAR and rule.doubt is None
    return rule.path if is_plain and quotable_path(rule.path) == rule.path else None


def _backend_protocol(source: Ingress | HttpRoute) -> str | None:
    settings = {key.rpartition("/")[2]: value.lower() for key, value in source.annotations.items()}
    if settings.get("ssl-passthrough") == "true":
        return None
    named = {settings[key] for key in _PROTOCOL_KEYS if key in settings} - {"http", "http1"}
    if not named:
        return "http"
    return named.pop() if named in ({"https"}, {"grpc"}) else None
