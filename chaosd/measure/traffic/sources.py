"""Lists the gateways and meshes that count requests, and how their metrics name a Service.

After a kill, chaosd asks Prometheus how many real requests to the workload's Service failed. It
needs no configuration for that: it tries each *source* in :data:`SOURCES`. A source has the name of
a counter, the *selectors* (PromQL label matchers) that pick one Service's series, and the matchers
that pick the errors among them.

The functions fill a Service's name into those selectors. Most of them are about Traefik, whose
names for a Service depend on its provider, and can be ambiguous. Nothing here sends a query.
"""

import re
from collections.abc import Mapping, Sequence
from itertools import accumulate, batched

from msgspec.structs import replace

from chaosd.k8s.mesh import MESHES
from chaosd.k8s.request_counters import GRPC_ERRORS, Source

TRAEFIK, ENVOY_GATEWAY = "Traefik", "Envoy Gateway"
"""The sources whose names for a Service may be those of another one too."""
_DNS_LABEL = re.compile("[a-z0-9-]{1,63}")
"""The names of namespaces and Services. None of these characters has a meaning in a selector."""
_ROUTE_NAME = re.compile("[a-z0-9.-]{1,253}")
_ROUTES_PER_SELECTOR = 5
"""More could make the URL of a query too long for a proxy."""
_HTTP_ERRORS = "5..|429|499"
"""With 429, the pods that are left may be shedding load. With 499, the client gave up waiting."""
_HASH = "[0-9a-f]{20}"
"""The hash that Traefik puts into some of its names."""
_LOOK_ALIKE = f".+-{_HASH}-svc-.+-{_HASH}-svc-.+"
"""A name in which the part before a Service, ``-<hash>-svc-``, comes twice. A Service of any
namespace can be named so that Traefik's name for it ends like that for another one. The selectors
leave such names out."""

# For gRPC, Traefik's `code` is the gRPC status, and Unknown where Traefik answered itself. Without
# a ready pod it answers 503, or drops the route and answers 404.
# pkg/middlewares/metrics/metrics.go and pkg/server/router/router.go of Traefik
_TRAEFIK_ROUTERS = Source(
    TRAEFIK,
    "traefik_router_requests_total",
    (
        'exported_service=~"{traefik}",exported_service!~"{look_alike}"',
        'exported_service="",service=~"{traefik}",service!~"{look_alike}"',
    ),
    (f'code=~"{_HTTP_ERRORS}|{GRPC_ERRORS}"',),
    lacks_unrouted=True,
)
# Envoy Gateway counts by HTTPRoute, which often has the name of its Service. Without a ready pod,
# the route becomes a direct response of 500 or 503, which no Envoy cluster counts.
# internal/gatewayapi/route.go of Envoy Gateway
_ENVOY_GATEWAY = Source(
    ENVOY_GATEWAY,
    "envoy_cluster_upstream_rq_xx",
    ('envoy_cluster_name=~"httproute/{namespace}/{service}/rule/.+"',),
    ('envoy_response_code_class="5"',),
    other_errors=(("envoy_cluster_upstream_rq", 'envoy_response_code="429"'),),
    lacks_unrouted=True,
)

_AS_EXPOSED = (
    # Prometheus puts `exported_` before labels that it has set itself, unless told to honor them.
    # https://kubernetes.github.io/ingress-nginx/user-guide/monitoring/
    Source(
        "ingress-nginx",
        "nginx_ingress_controller_requests",
        (
            'exported_namespace="{namespace}",exported_service="{service}"',
            'exported_namespace="{namespace}",exported_service="",service="{service}"',
            'exported_namespace="",namespace="{namespace}",exported_service="{service}"',
            'exported_namespace="",namespace="{namespace}",exported_service="",service="{service}"',
        ),
        (f'status=~"{_HTTP_ERRORS}"',),
    ),
    *(mesh.requests for mesh in MESHES if mesh.requests),
    _TRAEFIK_ROUTERS,
    # Routers are only counted with `addRoutersLabels`, and name no Service behind an HTTPRoute.
    replace(_TRAEFIK_ROUTERS, metric="traefik_service_requests_total", is_fallback=True),
    _ENVOY_GATEWAY,
    # AltStatName in Contour's source. Envoy counts "no healthy upstream" for the cluster too.
    replace(
        _ENVOY_GATEWAY,
        name="Contour",
        selectors=('envoy_cluster_name=~"{namespace}_{service}_[0-9]+"',),
        lacks_unrouted=False,
    ),
    # buildClusterName in kgateway's source. A Gateway's client certificate adds a cluster.
    replace(
        _ENVOY_GATEWAY,
        name="kgateway",
        selectors=(
            'envoy_cluster_name=~"kube_{namespace}_{service}_(gw_backend_client_cert_.+_)?[0-9]+"',
        ),
        lacks_unrouted=False,
    ),
)
"""The sources, with the metric names that they expose themselves."""


def _with_total(source: Source) -> Source:
    """Rename a source's counters as an OpenTelemetry Collector does: each ends in ``_total``."""
    other_errors = tuple((f"{metric}_total", matcher) for metric, matcher in source.other_errors)
    return replace(source, metric=f"{source.metric}_total", other_errors=other_errors)


SOURCES = (
    *_AS_EXPOSED,
    *(_with_total(source) for source in _AS_EXPOSED if not source.metric.endswith("_total")),
)
"""All sources. A metric with and without ``_total`` makes two sources, so that requests that are
stored under both names don't count twice."""


def selectors_for(source: Source, namespace: str, service: str, ports: Sequence[str]) -> list[str]:
    """Return a source's selectors for one Service, whose ``ports`` have these names."""
    # The name comes from the label of an EndpointSlice, which may hold more than a Service's name
    # can. It must not change the meaning of the query.
    if not (_DNS_LABEL.fullmatch(namespace) and _DNS_LABEL.fullmatch(service)):
        return []
    traefik = _traefik_names(namespace, service, ports)
    return [
        selector.format(
            namespace=namespace, service=service, traefik=traefik, look_alike=_LOOK_ALIKE
        )
        for selector in source.selectors
    ]


def selectors_for_all(source: Source) -> list[str]:
    """Return a source's selectors for every Service at once."""
    name = _DNS_LABEL.pattern
    return [
        selector.replace('="{', '=~"{').format(
            namespace=name, service=name, traefik=".+", look_alike=_LOOK_ALIKE
        )
        for selector in source.selectors
    ]


def list_naming_labels(source: Source) -> list[str]:
    """Return the labels by which a source's series tell one Service from another."""
    return sorted({*re.findall(r'(\w+)=~?"[^"]*\{', ",".join(source.selectors))})


def guess_namespaces(name: str) -> list[str]:
    """Return all that may be the namespace in a source's ``name`` for a Service."""
    words = (*re.split("[ ./_@]", name), *list_traefik_namespaces(name))
    return sorted({word for word in words if _DNS_LABEL.fullmatch(word)})


def selectors_of_rules(namespace: str, rules: Mapping[str, Sequence[int]]) -> list[str]:
    """Return Envoy Gateway's selectors for some rules: their positions, by their HTTPRoute."""
    patterns = [
        f"{route.replace('.', '[.]')}/rule/({'|'.join(map(str, positions))})"
        for route, positions in rules.items()
        if _ROUTE_NAME.fullmatch(route)
    ]
    return [
        f'envoy_cluster_name=~"httproute/{namespace}/({"|".join(batch)})(/.+)?"'
        for batch in batched(patterns, _ROUTES_PER_SELECTOR, strict=False)
    ]


def list_traefik_namespaces(name: str) -> list[str]:
    """Return the namespaces that one of Traefik's names for a Service may begin with.

    For ``shop-web-api-80@kubernetes``, these are ``shop`` and ``shop-web``.
    """
    without_provider = name.partition("@")[0]
    # A name from the Gateway API may begin with its route.
    words = re.split(f"-{_HASH}-svc-", without_provider, maxsplit=1)[-1].split("-")
    # The Service and the port take at least one word each.
    prefixes = accumulate(words[:-2], lambda prefix, word: f"{prefix}-{word}")
    return [prefix for prefix in prefixes if _DNS_LABEL.fullmatch(prefix)]


def is_traefik_name_of(name: str, namespace: str, service: str, ports: Sequence[str]) -> bool:
    """Whether Traefik may give this name to a Service whose ports have these names."""
    if not _DNS_LABEL.fullmatch(service) or _normalized(service) not in _normalized(name):
        return False
    # Unlike a selector, this can compare the name of any Ingress with the length that follows it.
    sized = f"{_with_length(namespace)}-(.+)-([0-9]{{1,3}})-{_with_length(service)}-.+"
    if (match := re.fullmatch(sized, name)) and len(match[1]) == int(match[2]):
        return True
    return bool(re.fullmatch(_traefik_names(namespace, service, ports), name))


def _traefik_names(namespace: str, service: str, ports: Sequence[str]) -> str:
    """Return a regular expression for the names that Traefik's providers give a Service.

    They join all parts by hyphens, so ``shop-web-admin-http`` may be the port ``admin-http`` of
    ``web``, or the port ``http`` of ``web-admin``. What probably belongs to another is left out.
    The formats are from pkg/provider/kubernetes in Traefik's source.
    """
    if ports:
        port_names = [_normalized(name) for name in ports if name]
    else:
        # The ports are unknown. Accept one word, or several that begin with a protocol.
        port_names = ["[^-]+", "(https?|http2|h2c|grpc|tcp)(-[a-z][^-]*)+"]
    port = "|".join(["[0-9]+", *port_names])
    prefix = _normalized(namespace)
    name = _normalized(service)
    ingress = f"[^-]+|{name}(-[^-]+)?|.+-ingress"
    # Since 3.7.17, the ingress-nginx provider puts each part's length after it. A number among the
    # words of an Ingress could be the length of a longer namespace, such as `shop-4`.
    sized_service = _with_length(service)
    sized_ingress = f"{sized_service}|([0-9.]*[a-z][^-]*-+)+[0-9]+"
    sized = f"{_with_length(namespace)}-({sized_ingress})-{sized_service}-({port})-[0-9]+"
    # With `safeNaming`, parts are joined by `_`, which no name can contain. The only Service of a
    # route is named after the IngressRoute. One of several has its own name after its parent's.
    parent = "[^_]+_[^_]+_(([0-9]+_)?(wrr|hrw)_[0-9]+|mirroring|failover|fallback)"
    return "|".join(
        (
            f"{sized}@kubernetesingressnginx",
            f"({namespace}_{service}_[0-9]+_lb|{parent}_{namespace}_{service}_[^_]+)@kubernetescrd",
            f"{prefix}-{name}-({port})@kubernetes(crd)?",
            f"{prefix}-{name}-{_HASH}@kubernetescrd",
            f"{prefix}-(({ingress})-)?{name}-({port})(-canary)?@kubernetesingressnginx",
            f"{prefix}-{name}-(http-)?[0-9]+(-grpc)?@kubernetesgateway",
            f"[a-z]+route-.+-{_HASH}-svc-{namespace}-{service}-[0-9]+@kubernetesgateway",
        )
    )


def _with_length(name: str) -> str:
    return f"{name}-{len(name)}"


def _normalized(name: str) -> str:
    """Spell a name as Traefik does: its runs of letters and digits, joined by single hyphens."""
    return "-".join(re.findall("[a-zA-Z0-9]+", name))
