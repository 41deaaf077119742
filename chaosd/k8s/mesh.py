"""Where a service mesh has put a proxy, and how a pod stays out of every mesh."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set

from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Container, Pod

LINKERD = "linkerd-proxy"
_CONSUL = "consul-dataplane"
_ISTIO = "istio-proxy"
_PROXIES = frozenset({_ISTIO, LINKERD, "kuma-sidecar", _CONSUL})
"""The names that the injectors give them, as containers and as native sidecars."""
_ZTUNNEL = "ztunnel"
_CILIUM_ZTUNNEL = "Cilium's ztunnel"
_ISTIO_GATEWAY = ("proxy", "router")
_AMBIENT = "ambient.istio.io/redirection"
_ISTIO_TEMPLATES = "inject.istio.io/templates"
_LINKERD_INJECT = "linkerd.io/inject"
_CONSUL_INJECT = "consul.hashicorp.com/connect-inject"
_ISTIO_REWRITES = "sidecar.istio.io/rewriteAppHTTPProbers"
_CILIUM_MTLS = "io.cilium/mtls-enabled"
_CILIUM_L7 = "service.cilium.io/lb-l7"

INJECTION_KEYS = (_LINKERD_INJECT, _CONSUL_INJECT, _ISTIO_REWRITES)
"""The annotations of a template that are read here."""

OPT_OUT_LABELS = {
    "sidecar.istio.io/inject": "false",
    "istio.io/dataplane-mode": "none",
    "kuma.io/sidecar-injection": "disabled",
}
OPT_OUT_ANNOTATIONS = {_LINKERD_INJECT: "disabled", _CONSUL_INJECT: "false"}
"""On a pod, these and the labels override its namespace. The chart has a copy for its Jobs."""


def mesh_sidecars(containers: Iterable[Container]) -> frozenset[str]:
    """Name the proxies among all containers of one pod, or of one template.

    A gateway runs the same proxy, but as its own program. That is no sidecar.
    """
    is_proxy = {container.name: _is_proxy(container) for container in containers}
    if all(is_proxy.values()):
        return frozenset()
    return frozenset(name for name in is_proxy if is_proxy[name])


def _is_proxy(container: Container) -> bool:
    if (container.args or ())[:2] == _ISTIO_GATEWAY:
        return False
    # In a pod with several Services, Consul adds one proxy for each.
    return container.name in _PROXIES or container.name.startswith(f"{_CONSUL}-")


def mesh_proxy(pod: Pod) -> str | None:
    """Name the proxy that accepts a pod's connections: a sidecar, or Istio's on the node."""
    ambient = _ZTUNNEL if pod.annotations.get(_AMBIENT) == "enabled" else None
    sidecars = mesh_sidecars(pod.containers)
    if pod.annotations.get(_ISTIO_TEMPLATES) == "grpc-agent":
        sidecars -= {_ISTIO}  # for proxyless gRPC, it only fetches routes and certificates
    return min(sidecars, default=ambient)


def namespace_proxy(labels: Mapping[str, str]) -> str | None:
    """Name the proxy that Cilium puts before each pod of a namespace. The pods show no sign."""
    return _CILIUM_ZTUNNEL if labels.get(_CILIUM_MTLS) == "true" else None


def only_relays_tcp(proxy: str) -> bool:
    """Whether a mesh's proxy passes whole connections on, and so can't move calls between pods."""
    return proxy in (_ZTUNNEL, _CILIUM_ZTUNNEL)


def service_proxy(service: Object | None) -> str | None:
    """Name the proxy that accepts the connections to a Service, on the caller's node."""
    is_enabled = service is not None and service.annotations.get(_CILIUM_L7) == "enabled"
    return "Cilium's Envoy" if is_enabled else None


def mesh_that_passes_tcp_probes(
    containers: Set[str], annotations: Mapping[str, str], of_namespace: Mapping[str, str]
) -> str | None:
    """Name the mesh whose proxy will accept the TCP probes of a template's pods.

    By default, Istio and Kuma rewrite such probes, so that they reach the application.
    """
    linkerd = annotations.get(_LINKERD_INJECT, of_namespace.get(_LINKERD_INJECT))
    if LINKERD in containers or linkerd in ("enabled", "ingress"):
        return "Linkerd"
    if annotations.get(_CONSUL_INJECT) == "true":
        return "Consul"
    return "Istio" if annotations.get(_ISTIO_REWRITES) == "false" else None
