"""Applies objects without kubectl, which parses the API's schemas for half a second each time."""

from collections.abc import Iterable
from contextlib import closing

from tests.contract.manifests import Json
from tests.contract.site import Caller
from tests.real.control_plane import ControlPlane

_APPLY = "application/apply-patch+yaml"
_OPTIONS = {"fieldManager": "tests", "force": "true", "fieldValidation": "Strict"}


def apply(plane: ControlPlane, objects: Iterable[Json], **query: str) -> None:
    """Apply on the server's side. Unknown fields and warnings, as of Pod Security, are errors."""
    with closing(Caller(plane.kubeconfig)) as admin:
        for item in objects:
            answer = admin.call("PATCH", _path(item), item, kind=_APPLY, **_OPTIONS, **query)
            assert answer.status < 300, answer.body
            assert "warning" not in map(str.lower, answer.headers), answer.headers


def _path(item: Json) -> str:
    version, meta, kind = item["apiVersion"], item["metadata"], item["kind"].lower()
    root = "/api/v1" if version == "v1" else f"/apis/{version}"
    namespace = f"/namespaces/{meta['namespace']}" if "namespace" in meta else ""
    plural = f"{kind[:-1]}ies" if kind.endswith("y") else f"{kind}s"
    return f"{root}{namespace}/{plural}/{meta['name']}"
