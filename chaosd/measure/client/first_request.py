"""Finds out before a kill whether the proxy in front of an application lets chaosd's request pass.

A proxy (a mesh's sidecar, or nginx in the same pod) accepts connections even while its application
is down, so only a request shows anything. Unless the owner has named a path, chaosd guesses one:
that of the application's probe, or gRPC's health call. A ``Route``, which says how a Service is
tested, then has a weaker ``fallback``. One trial request chooses between the two, before the first
try of the Service.
"""

from collections.abc import Callable
from http import HTTPStatus

from msgspec.structs import replace

from chaosd.ledger.shown import CheckCause, Method
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import Sample


def settle_route(route: Route, send: Callable[[Request], Sample | None]) -> Route | None:
    """Return the route if its request answers 2xx, and else its fallback, with the reason.

    ``send`` makes the trial. If it couldn't, this returns None, and the caller asks again. A failed
    trial doesn't call off the kill, because no owner has named this request.
    """
    request, fallback = route.request, route.fallback
    # Nothing was guessed, so there is nothing to find out.
    if request is None or fallback is None:
        return route
    trial = send(request)
    # The server redirects /path to /path/, and chaosd follows no redirects.
    if trial and trial.wants_slash:
        request = request.with_slash()
        trial = send(request)
    if trial is None:
        return None
    if trial.is_served:
        # If Envoy has marked this answer as passed on, a later 503 without the mark is Envoy's own.
        request = replace(request, expects_mark=trial.has_mark)
        return replace(route, request=request, fallback=None)
    if trial.error:
        problem = f"failed before the kill ({trial.error})"
    else:
        problem = "is refused" if request.grpc else f"answers {trial.status}, not 2xx"
    what = "the health call" if request.grpc else "the probe's path"
    # Under strict mTLS, a proxy closes the connection.
    is_denied = trial.status in (None, HTTPStatus.FORBIDDEN)
    is_own_proxy = route.proxied and route.proxied.container  # one of the owner's containers
    is_mesh = fallback.method is Method.ENDPOINTS and not is_own_proxy
    cause = None
    if is_denied and is_mesh:
        cause = CheckCause.MESH_REFUSES
    elif trial.is_temporary_error:
        cause = CheckCause.TEMPORARY_ERROR
    return replace(fallback, why=f"through the proxy, {what} {problem}", cause=cause)
