"""Traefik as the ingress of one namespace, and a Prometheus that scrapes it."""

import json
import shlex
from collections.abc import Mapping

from tests.e2e.manifests import Json, Workload, bare_pod

_RBAC = "rbac.authorization.k8s.io"
_SETTINGS = {
    "global": {"scrape_interval": "5s"},
    "scrape_configs": [{"job_name": "traefik", "static_configs": [{"targets": ["traefik:9100"]}]}],
}
_PROMETHEUS = (
    f"echo {shlex.quote(json.dumps(_SETTINGS))} >/tmp/settings && exec prometheus"
    " --config.file=/tmp/settings --storage.tsdb.path=/tmp/samples"
)


def traefik_command(namespace: str, routes: Mapping[Workload, int]) -> tuple[str, ...]:
    return (
        "traefik",
        "--global.checkNewVersion=false",
        f"--providers.kubernetesIngress.namespaces={namespace}",
        "--providers.kubernetesIngress.disableClusterScopeResources",
        "--entryPoints.metrics.address=:9100",
        "--metrics.prometheus.entryPoint=metrics",
        *(f"--entryPoints.{w.name}.address=:{port}" for w, port in routes.items()),
    )


def manifests(namespace: str, image: str, node: str, routes: Mapping[Workload, int]) -> list[Json]:
    """Each workload gets a port of the Service ``traefik``. Prometheus is ``prometheus:9090``."""
    traefik = bare_pod("traefik", image, traefik_command(namespace, routes), node, cpu="200m")
    traefik["spec"]["serviceAccountName"] = "traefik"
    return [
        *permissions(),
        traefik,
        _service("traefik", 9100, *routes.values()),
        bare_pod("prometheus", image, ("sh", "-c", _PROMETHEUS), node),
        _service("prometheus", 9090),
        *map(ingress_of, routes),
    ]


def permissions() -> list[Json]:
    metadata = {"name": "traefik"}
    rule = {
        "apiGroups": ["", "discovery.k8s.io", "networking.k8s.io"],
        "resources": ["services", "secrets", "endpointslices", "ingresses"],
        "verbs": ["get", "list", "watch"],
    }
    return [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
        {"apiVersion": f"{_RBAC}/v1", "kind": "Role", "metadata": metadata, "rules": [rule]},
        {
            "apiVersion": f"{_RBAC}/v1",
            "kind": "RoleBinding",
            "metadata": metadata,
            "roleRef": {"apiGroup": _RBAC, "kind": "Role", **metadata},
            "subjects": [{"kind": "ServiceAccount", **metadata}],
        },
    ]


def _service(name: str, *ports: int) -> Json:
    spec = {"selector": {"app": name}, "ports": [{"name": f"p{p}", "port": p} for p in ports]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def ingress_of(workload: Workload) -> Json:
    backend = {"service": {"name": workload.name, "port": {"name": "http"}}}
    path = {"path": "/", "pathType": "Prefix", "backend": backend}
    annotations = {"traefik.ingress.kubernetes.io/router.entrypoints": workload.name}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {"name": workload.name, "annotations": annotations},
        "spec": {"rules": [{"http": {"paths": [path]}}]},
    }
