"""Lists the Ingresses and HTTPRoutes of a namespace, or of the cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from http import HTTPStatus
from itertools import islice

from chaosd.api_client.api import Api
from chaosd.api_client.resources import HTTP_ROUTES, INGRESSES
from chaosd.calls import Answered, CallFailed
from chaosd.measure.front_door.objects import HttpRoute, Ingress
from chaosd.measure.front_door.rules import rules_of

MAX_RULES = 5_000
"""In one namespace. They are read every few seconds."""
PER_PAGE = 100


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
    rules = (rule for source in list_routes(api, namespace) for rule in rules_of(source))
    backends = (backend for rule in islice(rules, MAX_RULES) for backend in rule.backends)
    try:
        return any(each.namespace == namespace and each.service in services for each in backends)
    except CallFailed:  # the permission is optional
        return False
