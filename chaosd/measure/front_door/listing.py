"""Lists routes (Ingresses and HTTPRoutes), and finds the ports of Services that they lead to.

The test of a workload's load balancer reads all routes with :func:`list_routes`. The other
functions only give hints, such as which port of a Service gets users' requests and so should get
chaosd's test requests too. Reading routes is an optional permission, so a failed read costs such a
hint, and raises no error.
"""

from collections.abc import Collection, Iterator
from contextlib import suppress
from http import HTTPStatus
from itertools import chain, islice

from chaosd.api_client.api import Api
from chaosd.api_client.resources import HTTP_ROUTES, INGRESSES
from chaosd.calls import Answered, CallFailed
from chaosd.ledger.request_path import quotable_path
from chaosd.measure.front_door.objects import HttpRoute, Ingress
from chaosd.measure.front_door.rules import Match, Rule, rules_of
from chaosd.measure.service.containers import bare_path
from chaosd.measure.service.ingress_ports import RoutedPort

MAX_RULES = 5_000
"""How many rules (paths) of one namespace are read at most. They are read every few seconds."""
PER_PAGE = 100
_MAX_ROUTED_PORTS = 200
_PROTOCOL_KEYS = ("backend-protocol", "backend-protocol-version", "server-proto")
"""The annotations by which ingress-nginx, the AWS load balancer and HAProxy choose a protocol."""


def list_routes(api: Api, namespace: str | None) -> Iterator[Ingress | HttpRoute]:
    """Yield the routes of a namespace, or of all with None, page by page. Raises CallFailed."""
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
    """List the Service, port, path and protocol of the first rules that lead to these Services."""
    return list(islice(_routed_ports(api, namespace, services), _MAX_ROUTED_PORTS))


def read_rewritten_paths(api: Api, namespace: str, service: str, path: str) -> set[str]:
    """Return what the routes to a Service probably rewrite ``path`` to, whatever their hosts."""
    paths = set()
    with suppress(CallFailed):  # the permission is optional
        rules = chain.from_iterable(map(rules_of, list_routes(api, namespace)))
        for rule in islice(rules, MAX_RULES):
            is_own = any(backend.service == service for backend in rule.backends)
            if is_own and (rewritten := rule.guess_rewritten(bare_path(path))):
                paths.add(rewritten)
    return paths


def _routed_ports(api: Api, namespace: str, services: Collection[str]) -> Iterator[RoutedPort]:
    """Yield an entry for each rule that leads to one of ``services``, until a read fails."""

    def rules_with_protocols() -> Iterator[tuple[Rule, str | None]]:
        for source in list_routes(api, namespace):
            protocol = _backend_protocol(source)
            for rule in rules_of(source):
                yield rule, protocol

    with suppress(CallFailed):  # the permission is optional
        for rule, protocol in islice(rules_with_protocols(), MAX_RULES):
            for backend in rule.backends:
                if backend.namespace == namespace and backend.service in services:
                    yield RoutedPort(backend.service, backend.port, _plain_path(rule), protocol)


def _plain_path(rule: Rule) -> str | None:
    """Return a rule's path if it reaches the Service as written, and can be quoted in a result."""
    is_plain = rule.match is not Match.UNCLEAR and rule.doubt is None
    return rule.path if is_plain and quotable_path(rule.path) == rule.path else None


def _backend_protocol(source: Ingress | HttpRoute) -> str | None:
    """Return what a route's proxy speaks to pods: "http", "https", "grpc", or None if unclear."""
    settings = {key.rpartition("/")[2]: value.lower() for key, value in source.annotations.items()}
    # The proxy only passes encrypted bytes on, which may be any protocol.
    if settings.get("ssl-passthrough") == "true":
        return None
    named = {settings[key] for key in _PROTOCOL_KEYS if key in settings} - {"http", "http1"}
    if not named:
        return "http"
    # Any other protocol, or annotations that disagree, leave it unclear.
    return named.pop() if named in ({"https"}, {"grpc"}) else None
