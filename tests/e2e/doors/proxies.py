"""How HAProxy and Traefik are set up, each for the doors of one test."""

import json
from collections.abc import Sequence

from tests.e2e.doors.routes import GATEWAY_API, Door
from tests.e2e.manifests import Json
from tests.e2e.stores.manifests import resource

IS_VISITOR = "{ req.hdr(user-agent) visitor }"
_RBAC = "rbac.authorization.k8s.io"
_GATEWAY_KINDS = {
    "GatewayClass": "gatewayclasses",
    "Gateway": "gateways",
    "HTTPRoute": "httproutes",
    "GRPCRoute": "grpcroutes",
    "TLSRoute": "tlsroutes",
    "ReferenceGrant": "referencegrants",
    "BackendTLSPolicy": "backendtlspolicies",
}
"""Traefik serves no route until it can list all of them."""
_HAPROXY = f"""
global
  maxconn 500
  nbthread 1
  stats socket /run/haproxy.sock level admin
  log stdout format raw daemon
defaults
  mode http
  timeout connect 5s
  timeout client 10s
  timeout server 10s
cache pages
  total-max-size 1
  max-age 3600
frontend doors
  bind :80
  log global
  log-format "answered %b %ST"
  http-request set-log-level silent if {IS_VISITOR}
"""


def haproxy_settings(namespace: str, doors: Sequence[Door]) -> str:
    lines = [_HAPROXY]
    for door in doors:
        match = f"req.hdr(host) {door.host(namespace)}"
        if door.kind == "Service":
            lines.append(f"bind :{door.port}")
            match = f"dst_port {door.port}"
        lines.append(f"use_backend {door.name} if {{ {match} }}")
    for door in doors:
        lines += [f"backend {door.name}", f"balance {door.balance}", *door.rules]
        lines.append("server-template pod 99 127.0.0.1:8080 disabled")
    return "\n".join([*lines, ""])


def haproxy_command(doors: Sequence[Door]) -> tuple[str, ...]:
    script = (
        "haproxy -db -f /scripts/haproxy.cfg &"
        " until [ -S /run/haproxy.sock ]; do sleep 0.1; done;"
        ' exec python3 /scripts/controller.py "$@"'
    )
    return ("sh", "-c", script, "sh", *(f"{door.name}={door.lag}" for door in doors))


def traefik_command(namespaces: Sequence[str], throttle: int) -> tuple[str, ...]:
    """After each change, it applies no other for ``throttle`` seconds."""
    return (
        "traefik",
        "--global.checkNewVersion=false",
        "--entryPoints.web.address=:80",
        f"--providers.providersThrottleDuration={throttle}s",
        "--providers.file.filename=/scripts/traefik.yaml",
        f"--providers.kubernetesIngress.namespaces={','.join(namespaces)}",
        "--providers.kubernetesIngress.allowExternalNameServices",
        "--providers.kubernetesIngress.ingressEndpoint.ip=$(POD_IP)",
        f"--providers.kubernetesGateway.namespaces={','.join(namespaces)}",
        "--providers.kubernetesGateway.statusAddress.ip=$(POD_IP)",
    )


def traefik_settings() -> str:
    """Routes to the canary that no object shows, so chaosd can't avoid them as rivals."""
    rule = "HostRegexp(`[.]test$`) || PathPrefix(`/admin`)"
    router = {"rule": rule, "priority": 10_000, "service": "canary"}
    service = {"loadBalancer": {"servers": [{"url": "http://canary"}]}}
    return json.dumps({"http": {"routers": {"canary": router}, "services": {"canary": service}}})


def gateway_definitions() -> list[Json]:
    """CRDs with the names of the Gateway API, and without its schemas."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"served": True, "schema": schema, "subresources": {"status": {}}}
    versions = [{"name": name, "storage": name == "v1", **version} for name in ("v1", "v1beta1")]
    annotations = {"api-approved.kubernetes.io": "unapproved, for tests"}
    return [
        {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{GATEWAY_API}", "annotations": annotations},
            "spec": {
                "group": GATEWAY_API,
                "scope": "Cluster" if kind == "GatewayClass" else "Namespaced",
                "names": {"kind": kind, "plural": plural},
                "versions": versions,
            },
        }
        for kind, plural in _GATEWAY_KINDS.items()
    ]


def traefik_classes() -> list[Json]:
    ingress = {"controller": "traefik.io/ingress-controller"}
    gateways = {"controllerName": "traefik.io/gateway-controller"}
    return [
        resource("networking.k8s.io/v1", "IngressClass", "traefik", spec=ingress),
        resource(f"{GATEWAY_API}/v1", "GatewayClass", "traefik", spec=gateways),
    ]


def gateway() -> Json:
    allowed = {"namespaces": {"from": "All"}}
    listener = {"name": "web", "port": 80, "protocol": "HTTP", "allowedRoutes": allowed}
    spec = {"gatewayClassName": "traefik", "listeners": [listener]}
    return resource(f"{GATEWAY_API}/v1", "Gateway", "traefik", spec=spec)


def permissions(namespace: Json) -> list[Json]:
    """The service account ``proxy``. Its cluster role is deleted with this namespace."""
    name, uid = namespace["metadata"]["name"], namespace["metadata"]["uid"]
    groups = ["networking.k8s.io", GATEWAY_API]
    core = ["services", "secrets", "configmaps", "namespaces", "nodes", "endpointslices"]
    rules = [
        {"apiGroups": ["", "discovery.k8s.io"], "resources": core, "verbs": ["list", "watch"]},
        {"apiGroups": groups, "resources": ["*"], "verbs": ["get", "list", "watch"]},
        {"apiGroups": groups, "resources": ["*/status"], "verbs": ["update"]},
    ]
    role = resource(f"{_RBAC}/v1", "ClusterRole", name, rules=rules)
    binding = resource(f"{_RBAC}/v1", "ClusterRoleBinding", name)
    binding["roleRef"] = {"apiGroup": _RBAC, "kind": "ClusterRole", "name": name}
    binding["subjects"] = [{"kind": "ServiceAccount", "name": "proxy", "namespace": name}]
    owner = {"apiVersion": "v1", "kind": "Namespace", "name": name, "uid": uid}
    for owned in (role, binding):
        owned["metadata"]["ownerReferences"] = [owner]
    return [resource("v1", "ServiceAccount", "proxy"), role, binding]
