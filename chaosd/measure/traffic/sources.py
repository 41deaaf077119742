"""The gateways and meshes that count requests, and how each names a Service and an error."""

import re
from collections.abc import Sequence
from itertools import accumulate

from msgspec.structs import replace

from chaosd.k8s.mesh import MESHES
from chaosd.k8s.request_counters import GRPC_ERRORS, Source

__all__ = [
    "ENVOY_GATEWAY",
    "SOURCES",
    "TRAEFIK",
    "Source",
    "is_traefik_name_of",
    "list_traefik_namespaces",
    "selector_of_rules",
    "selectors_for",
]

TRAEFIK, ENVOY_GATEWAY = "Traefik", "Envoy Gateway"
"""The sources whose names for a Service may be those of another one too."""
_DNS_LABEL = re.compile("[a-z0-9-]{1,63}")
"""The names of namespaces and Services. None of these characters has a meaning in a selector."""
_HTTP_ERRORS = "5..|429|499"
"""With 429, the pods that are left may be shedding load. With 499, the client gave up waiting."""
_HASH = "[0-9a-f]{20}"
_LOOK_ALIKE = f".+-{_HASH}-svc-.+-{_HASH}-svc-.+"
"""Traefik's name for a Service of any namespace whose own name ends like that for another."""

# For gRPC, `code` is the gRPC status, and Unknown where Traefik answered itself. Without a ready
# pod it answers 503, or drops the route and answers 404.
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
# It counts by HTTPRoute, which often has the name of its Service. Without a ready pod, the route
# becomes a direct response of 500 or 503, which no cluster counts.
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
)


def _with_total(source: Source) -> Source:
    """The source behind an OpenTelemetry Collector, which ends every counter's name in `_total`."""
    other_errors = tuple((f"{metric}_total", matcher) for metric, matcher in source.other_errors)
    return replace(source, metric=f"{source.metric}_total", other_errors=other_errors)


SOURCES = (
    *_AS_EXPOSED,
    *(_with_total(source) for source in _AS_EXPOSED if not source.metric.endswith("_total")),
)
"""Each name is a source of its own, so requests that are stored under both don't count twice."""


def selectors_for(source: Source, namespace: str, service: str, ports: Sequence[str]) -> list[str]:
    """The selectors of a source for one Service, whose ports have these names."""
    if not (_DNS_LABEL.fullmatch(namespace) and _DNS_LABEL.fullmatch(service)):
        return []  # the label of an EndpointSlice may hold more than a Service's name can
    traefik = _traefik_names(namespace, service, ports)
    return [
        selector.format(
            namespace=namespace, service=service, traefik=traefik, look_alike=_LOOK_ALIKE
        )
        for selector in source.selectors
    ]


def selector_of_rules(namespace: str, route: str, rules: Sequence[int]) -> str:
    """Envoy Gateway's selector for some rules of an HTTPRoute, by their positions."""
    positions = "|".join(map(str, rules))
    return f'envoy_cluster_name=~"httproute/{namespace}/{route}/rule/({positions})(/.+)?"'


def list_traefik_namespaces(name: str) -> list[str]:
    """The namespaces that one of Traefik's names may begin with, before a Service and a port."""
    words = re.split(f"-{_HASH}-svc-", name.partition("@")[0], maxsplit=1)[-1].split("-")
    prefixes = accumulate(words[:-2], lambda prefix, word: f"{prefix}-{word}")
    return [prefix for prefix in prefixes if _DNS_LABEL.fullmatch(prefix)]


def is_traefik_name_of(name: str, namespace: str, service: str, ports: Sequence[str]) -> bool:
    """Whether Traefik may give this name to a Service whose ports have these names."""
    if not _DNS_LABEL.fullmatch(service) or _normalized(service) not in _normalized(name):
        return False
    return bool(re.fullmatch(_traefik_names(namespace, service, ports), name))


def _traefik_names(namespace: str, service: str, ports: Sequence[str]) -> str:
    """A regular expression for what Traefik's providers call a Service (pkg/provider/kubernetes).

    They join all parts by hyphens, so ``shop-web-admin-http`` may be the port ``admin-http`` of
    ``web``, or the port ``http`` of ``web-admin``. What probably belongs to another is left out.
    """
    usual_names = ["[^-]+", "(https?|http2|h2c|grpc|tcp)(-[a-z][^-]*)+"]
    names = [_normalized(name) for name in ports if name] if ports else usual_names
    port = "|".join(["[0-9]+", *names])
    place = _normalized(namespace)
    name = _normalized(service)
    ingress = f"[^-]+|{name}(-[^-]+)?|.+-ingress"
    return "|".join(
        (
            f"{place}-{name}-({port})@kubernetes(crd)?",
            f"{place}-{name}-{_HASH}@kubernetescrd",
            f"{place}-(({ingress})-)?{name}-({port})(-canary)?@kubernetesingressnginx",
            f"{place}-{name}-(http-)?[0-9]+(-grpc)?@kubernetesgateway",
            f"[a-z]+route-.+-{_HASH}-svc-{namespace}-{service}-[0-9]+@kubernetesgateway",
        )
    )


def _normalized(name: str) -> str:
    return "-".join(re.findall("[a-zA-Z0-9]+", name))
