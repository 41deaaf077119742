"""Find out before a kill whether a proxy lets the request for a probe's path through."""

from collections.abc import Callable
from http import HTTPStatus

from msgspec.structs import replace

from chaosd.ledger.shown import CheckCause, Method
from chaosd.measure.service.routes import Request, Route
from chaosd.measure.shutdown.check import Sample


def settle_route(route: Route, send: Callable[[Request], Sample | None]) -> Route | None:
    """Return the route if its request answers 2xx, and else its fallback.

    None if ``send`` could not try. No owner has named this request, so its failure spares nobody.
    """
    request, fallback = route.request, route.fallback
    if request is None or fallback is None:
        return route
    tried = send(request)
    if tried and tried.wants_slash:
        request = request.with_slash()
        tried = send(request)
    if tried is None:
        return None
    if not tried.error and HTTPStatus.OK <= (tried.status or 0) < HTTPStatus.MULTIPLE_CHOICES:
        request = replace(request, expects_mark=tried.has_mark)
        return replace(route, request=request, fallback=None)
    if tried.error:
        problem = f"failed before the kill ({tried.error})"
    else:
        problem = "is refused" if request.grpc else f"answers {tried.status}, not 2xx"
    what = "the health call" if request.grpc else "the probe's path"
    # Under strict mTLS, a proxy closes the connection.
    is_denied = tried.status in (None, HTTPStatus.FORBIDDEN)
    is_mesh = fallback.method is Method.ENDPOINTS and not (
        route.proxied and route.proxied.container
    )
    cause = None
    if is_denied and is_mesh:
        cause = CheckCause.MESH_REFUSES
    elif tried.is_temporary_error:
        cause = CheckCause.TEMPORARY_ERROR
    return replace(fallback, why=f"through the proxy, {what} {problem}", cause=cause)
