"""Recognizes the errors that a proxy sends by itself when it can't reach the application.

During a kill, chaosd often requests the path of the application's probe through a proxy, such as a
mesh's sidecar or an ingress. An answer of the application shows that it still runs, and an error of
the proxy that it doesn't. The code that judges each answer uses these tests to tell them apart:

- A failure: no answer, 502, 504, or gRPC status 4 or 14. Also a 503 with the error page of Apache,
  Envoy, HAProxy or Traefik, or without Envoy's *mark* if earlier answers had it. The mark is a
  header that Envoy adds only to the responses that it passes on.
- A success: 2xx, or gRPC status 0, 5 or 12, unless Envoy sent 12 because it has no route. A custom
  ``server`` header or error message hides that.

Another 503 may be a stopping pod's own: see :mod:`chaosd.measure.service.readiness_path`.
"""

import re
from collections.abc import Mapping
from http import HTTPStatus

_PROXY_ERROR_PAGES = re.compile(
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
    """Whether a response's headers show that Envoy passed it on, and didn't make it up."""
    return b"\n%b:" % _ENVOY_MARK in head.lower()


def is_unrouted_call(headers: Mapping[bytes, bytes]) -> bool:
    """Whether a gRPC answer is Envoy's own "no route", given the headers that began it.

    Envoy sends that as UNIMPLEMENTED (12), like a server that has no health service.
    """
    return (
        headers.get(b"grpc-status") == b"12"
        and headers.get(b"server", b"").endswith(b"envoy")
        and _ENVOY_MARK not in headers
        and not headers.get(b"grpc-message")
    )


def is_proxy_error(status: int, body_start: bytes, *, is_proxied: bool = False) -> bool:
    """Whether a response is a proxy's own 503. False proves nothing: a custom page hides that.

    ``is_proxied`` says that the pod is known to have a proxy in front of its application.
    """
    if status != HTTPStatus.SERVICE_UNAVAILABLE:
        return False
    # Apache is often the application itself, so its page counts only in a pod with a proxy.
    is_apache_proxy = is_proxied and _APACHE_BODY in body_start
    return is_apache_proxy or _PROXY_ERROR_PAGES.search(body_start) is not None
