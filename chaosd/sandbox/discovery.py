"""What the API server says about itself: health, version, kinds and OpenAPI."""

from collections.abc import Mapping
from typing import Any

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import Json, Resource
from chaosd.sandbox.requests import no_such_path

OPENAPI = "/openapi/v3/all"
SCALED = ("deployments", "replicasets", "statefulsets")
SUBRESOURCES = {
    "pods": ("eviction", "policy", "Eviction"),
    **dict.fromkeys(SCALED, ("scale", "autoscaling", "Scale")),
}
"""The name, group and kind of each resource's subresource other than status."""


def document(cluster: Cluster, path: str) -> Any:
    """Answer the health, version and discovery paths that kubectl and chaosd use. Raises a 404."""
    path = path.rstrip("/")
    resources = cluster.resources
    if path in ("/healthz", "/livez", "/readyz"):
        return "ok"
    if path == "/version":
        major, minor, _ = cluster.version.removeprefix("v").split(".", 2)
        return {"major": major, "minor": minor, "gitVersion": cluster.version}
    if path == "/api":
        return {"kind": "APIVersions", "versions": ["v1"]}
    if path == "/apis":
        groups = []
        for name in {resource.group: None for resource in resources.values() if resource.group}:
            version = {"groupVersion": f"{name}/v1", "version": "v1"}
            groups.append({"name": name, "versions": [version], "preferredVersion": version})
        return {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}
    if path == "/openapi/v3":
        roots = {
            resource.root[1:]: {"serverRelativeURL": OPENAPI} for resource in resources.values()
        }
        return {"paths": roots}
    if path == OPENAPI:
        return _openapi(resources)
    served = [resource for resource in resources.values() if resource.root == path]
    if not served:
        raise no_such_path()
    kinds = [_api_resource(resource) for resource in served]
    for resource in served:
        if resource.plural in SUBRESOURCES:
            name, group, kind = SUBRESOURCES[resource.plural]
            fields = {
                "name": f"{resource.plural}/{name}",
                "group": group,
                "version": "v1",
                "kind": kind,
            }
            kinds.append({**_api_resource(resource), **fields, "shortNames": []})
    fields = {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": served[0].api_version}
    return {**fields, "resources": kinds}


def _openapi(resources: Mapping[str, Resource]) -> Json:
    """Declare that each kind supports dry runs and field validation, for `kubectl apply`."""
    parameters = [{"name": name, "in": "query"} for name in ("dryRun", "fieldValidation")]
    paths = {}
    for resource in resources.values():
        kind = {"group": resource.group, "version": "v1", "kind": resource.kind}
        operation = {"parameters": parameters, "x-kubernetes-group-version-kind": kind}
        paths[f"/{resource.id}"] = {"patch": operation}
    return {"openapi": "3.0.0", "info": {"title": "sandbox", "version": "v1"}, "paths": paths}


def _api_resource(resource: Resource) -> Json:
    return {
        "name": resource.plural,
        "singularName": resource.kind.lower(),
        "namespaced": resource.namespaced,
        "kind": resource.kind,
        "verbs": [
            "create",
            "delete",
            "deletecollection",
            "get",
            "list",
            "patch",
            "update",
            "watch",
        ],
        "shortNames": [resource.short_name] if resource.short_name else [],
    }
