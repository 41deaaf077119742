"""The spellings of the values that several of the owners' keys share."""

from __future__ import annotations

import re

from msgspec import Struct

_NAME = "[a-z0-9][a-z0-9-]{0,62}"
_SHORT_FORM = re.compile(rf"(?:(?P<namespace>{_NAME})/)?(?P<service>{_NAME}):(?P<port>{_NAME})")
# Without ".svc", or with another domain, the name may be of a host or of another cluster.
_DNS_FORM = re.compile(
    rf"(?P<service>{_NAME})\.(?P<namespace>{_NAME})\.svc(?:\.cluster\.local\.?)?:(?P<port>{_NAME})"
)


class ServicePort(Struct, frozen=True):
    """A Service's port, by name or number. Without a ``namespace``, it is in the workload's."""

    namespace: str | None
    service: str
    port: str


def parse_service_port(text: str) -> ServicePort | None:
    """Parse ``svc:port``, ``ns/svc:port`` or ``svc.ns.svc[.cluster.local]:port``, in any case."""
    text = text.strip().lower()
    parts = _SHORT_FORM.fullmatch(text) or _DNS_FORM.fullmatch(text)
    return ServicePort(**parts.groupdict()) if parts else None


def parse_local_service_port(text: str, namespace: str) -> ServicePort | None:
    """Like :func:`parse_service_port`, but None for a Service outside of ``namespace``."""
    named = parse_service_port(text)
    return named if named and named.namespace in (None, namespace) else None
