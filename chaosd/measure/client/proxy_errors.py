"""Recognize the errors that a proxy sends by itself when it can't reach the application.

Through a proxy, an answer to the probe's path counts as follows:

- A failure: none, 502, 504, or gRPC status 4 or 14. Also a 503 with the error page of Apache,
  Envoy, HAProxy or Traefik, or without Envoy's mark if earlier answers had it.
- A success: 2xx, or gRPC status 0, 5 or 12, unless Envoy sent 12 because it has no route. A custom
  ``server`` header or error message hides that.

Another 503 may be a stopping pod's own: see :mod:`chaosd.measure.service.readiness_path`.
"""

import re
from collections.abc import Mapping
from http import HTTPStatus

_BODIES = re.compile(
    rb"upstream connect error|no healthy upstream"  # Envoy
    rb"|No server is available to handle this request"  # HAProxy
    rb"|no available server"  # Traefik
)
_APACHE_BODY = b"<p>The server is temporarily unable to service"
_ENVOY_MARK = b"x-envoy-upstream-service-time"
GATEWAY_ERRORS = (HTTPStatus.BAD_GATEWAY, HTTPStatus.GATEWAY_TIMEOUT)
GRPC_OF_PROXY = (4, 14)
"""DEADLINE_EXCEEDED and UNAVAILABLE, which a proxy sends with HTTP status 200."""
GRPC_OF_APPLICATION = (0, 5, 12)
"""OK, NOT_FOUND and UNIMPLEMENTED. Any other answer to a health call may be a denial."""


def has_envoy_mark(head: bytes) -> bool:
    """Whether a response has the header that Envoy adds only to those that it passes on."""
    return b"\n%b:" % _ENVOY_MARK in head.lower()


def is_unrouted_call(headers: Mapping[bytes, bytes]) -> bool:
    """Whether UNIMPLEMENTED is Envoy's own 404, and not a server's lack of a health service."""
    return (
        headers.get(b"grpc-status") == b"12"
        and headers.get(b"server", b"").endswith(b"envoy")
        and _ENVOY_MARK not in headers
        and not headers.get(b"grpc-message")
    )


def is_proxy_error(status: int, body_start: bytes, *, is_proxied: bool = False) -> bool:
    """Whether a response is a proxy's own 503. False proves nothing: a custom page hides that.

    Apache is often the application itself, so its page counts only if the pod ``is_proxied``.
    """
    if status != HTTPStatus.SERVICE_UNAVAILABLE:
        return False
    return _BODIES.search(body_start) is not None or (is_proxied and _APACHE_BODY in body_start)
