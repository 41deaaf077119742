"""What a hostile tenant can write into routes, Gateways and the status of a Service.

Controllers copy its values into a status, and validation depends on what is installed, so these
count on none. They are only ever judged: no test sends anything to them.
"""

from dataclasses import replace

from tests.years.hostile import INT32, NAME, ODD, Add, Field

ROUTE_KINDS = ("Ingress", "HTTPRoute", "Gateway")
_TEXTS = ("", ODD, "x" * 3_000)
_NUMBERS = (-1, 0, 22, INT32)
_HOSTS = (*_TEXTS, NAME, "*.example.com", "example.com", "a.example.com\r\nX: y.example.com")
_ADDRESSES = (
    *_HOSTS,
    *("192.0.2.99", "::ffff:192.0.2.4", "3221225988", "0xc0.0.2.4", "192.0.2.4/28", "192.0.2.4:22"),
    *("lb.example.com", "a.lb.example.com.example.net", "example.net/.lb.example.com"),
)
_PATHS = (*_TEXTS, "/api/../..", "/(a+)+$", "/x|.*", "/API")


def _each(prefix, names, values):
    return [Field(f"{prefix}.{name}", values) for name in names.split()]


def _backend(prefix):
    yield from _each(f"{prefix}.service", "name port.name", _TEXTS)
    yield Field(f"{prefix}.service.port.number", _NUMBERS)


def _parent(prefix):
    yield from _each(prefix, "name namespace group kind sectionName", (*_TEXTS, "..", "Service"))
    yield Field(f"{prefix}.port", _NUMBERS)


def _ingress():
    yield from _each("spec", "ingressClassName rules.host", _HOSTS)
    yield Field("spec.tls", [[{"hosts": _HOSTS}], [{}]])
    yield from _each("spec.rules.http.paths", "path pathType", _PATHS)
    yield from _backend("spec.rules.http.paths.backend")
    yield from _backend("spec.defaultBackend")
    yield from _each("status.loadBalancer.ingress", "ip hostname", _ADDRESSES)


def _route():
    yield Field("spec.hostnames", [[], *([host] for host in _HOSTS)])
    yield from _parent("spec.parentRefs")
    yield from _parent("status.parents.parentRef")
    yield from _each("status.parents.conditions", "type status", _TEXTS)
    yield Field("status.parents.conditions.observedGeneration", _NUMBERS)
    yield from _each("spec.rules.matches", "path.type path.value method", _PATHS)
    yield from _each("spec.rules.matches", "headers queryParams", [[{"name": ODD}]])
    yield from _each("spec.rules", "filters backendRefs.filters", [[{"type": ODD}]])
    yield from _each("spec.rules.backendRefs", "name namespace group kind", _TEXTS)
    yield from _each("spec.rules.backendRefs", "port weight", _NUMBERS)
    yield Field("spec.rules.sessionPersistence", [{}])


def _gateway():
    yield Field("spec.gatewayClassName", _TEXTS)
    yield from _each("spec.listeners", "name hostname protocol", _HOSTS)
    yield Field("spec.listeners.port", _NUMBERS)
    yield Field("status.addresses.value", _ADDRESSES)


def _service():
    yield from _each("status.loadBalancer.ingress", "ip hostname ipMode", _ADDRESSES)
    yield Field("spec.loadBalancerClass", _TEXTS)
    yield Field("spec", [Add({"type": "ExternalName", "externalName": NAME, "clusterIP": ""})])


ROUTE_FIELDS = [
    replace(field, kinds=[kind])
    for kind, fields in zip(
        (*ROUTE_KINDS, "Service"), (_ingress(), _route(), _gateway(), _service()), strict=True
    )
    for field in fields
]
