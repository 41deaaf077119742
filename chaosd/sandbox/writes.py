"""Changes objects as the API server does: create, update, patch, scale and delete.

It only validates what chaosd relies on being refused, and what chaosd or the controllers couldn't
read. The tests in tests/contract check the rest against a real API server.
"""

from datetime import datetime, timedelta
from typing import Annotated, Any

import jsonpatch
import msgspec
from jsonpointer import JsonPointerException

from chaosd.k8s.budgets import Budget
from chaosd.k8s.meta import Object, without_null
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import from_label_selector
from chaosd.k8s.workloads import Workload
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import (
    Json,
    Resource,
    complete,
    field,
    is_deleting,
    is_finished,
    is_loopback,
    stamp,
    thaw,
)
from chaosd.sandbox.requests import (
    ApiError,
    Target,
    bad_request,
    conflict,
    details_of,
    invalid,
    not_found,
)

CONFIG_MAP_BYTES = 1_048_576
_SERVER_OWNED_FIELDS = (
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "generation",
)
_MODIFIED = (
    "the object has been modified; please apply your changes to the latest version and try again"
)


def read(cluster: Cluster, target: Target) -> Json:
    """The object a target names. Raises the 404."""
    item = cluster.get(target.resource.id, target.namespace, target.name)
    if item is None:
        raise not_found(target.resource, target.name)
    return item


def with_kind(resource: Resource, item: Json) -> Json:
    """The object as it leaves the API: with its kind and apiVersion in front."""
    return {"kind": resource.kind, "apiVersion": resource.api_version, **item}


def create(cluster: Cluster, target: Target, item: Json, *, dry_run: bool) -> Json:
    """Store an object that a client sends, and return it."""
    resource = target.resource
    item = _normalize_body(target, item)
    meta = item["metadata"]
    if resource.namespaced and cluster.get("namespaces", "", target.namespace) is None:
        raise not_found(cluster.resources["namespaces"], target.namespace)
    if "name" not in meta:
        meta["name"] = meta.get("generateName", "") + cluster.suffix()
    if resource.id != "nodes":
        item.pop("status", None)
    if cluster.get(resource.id, target.namespace, meta["name"]) is not None:
        message = f'{resource.id} "{meta["name"]}" already exists'
        raise ApiError(409, "AlreadyExists", message, details_of(resource, meta["name"]))
    if resource.id == "services":
        _check_service(resource, item)
    item = cluster.complete(resource.id, item)
    _check(resource, item)
    return item if dry_run else cluster.add(resource.id, item)


def patch(cluster: Cluster, target: Target, media_type: str, changes: Any) -> Json:
    """Patch an object or its status and return what is stored."""
    return _replace(cluster, target, apply_patch(media_type, read(cluster, target), changes))


def update(cluster: Cluster, target: Target, item: Json) -> Json:
    """Replace an object or its status, and return what is stored.

    Without a resourceVersion, the update is unconditional.
    """
    old = read(cluster, target)["metadata"]
    item = _normalize_body(target, item)
    for name in ("uid", "resourceVersion"):
        item["metadata"].setdefault(name, old[name])
    return _replace(cluster, target, item)


def _replace(cluster: Cluster, target: Target, item: Json) -> Json:
    resource = target.resource
    existing = read(cluster, target)
    item = _normalize_body(target, item)
    meta = item["metadata"]
    old = existing["metadata"]
    if meta.get("resourceVersion") != old["resourceVersion"]:
        raise conflict(resource, target.name, _MODIFIED)
    if meta.get("uid") != old["uid"]:
        why = f'Invalid value: "{meta.get("uid")}": field is immutable'
        raise invalid(resource, target.name, "metadata.uid", why)
    meta |= {name: old[name] for name in _SERVER_OWNED_FIELDS if name in old}
    if target.subresource == "status":
        item = {**existing, "metadata": meta, "status": item.get("status", {})}
    elif "status" in existing:
        item["status"] = existing["status"]
    # A Deployment's controller copies its annotations to the ReplicaSet, so they count too.
    is_annotated = (meta.get("annotations") or {}) != (old.get("annotations") or {})
    counts_annotations = resource.id == "deployments.apps" and not target.subresource
    if item.get("spec") != existing.get("spec") or (is_annotated and counts_annotations):
        meta["generation"] = old.get("generation", 0) + 1
    if resource.id == "services":
        _keep_cluster_ip(resource, item, existing)
        _check_service(resource, item)
    complete(resource.id, item)
    _check(resource, item)
    return cluster.put(resource.id, item)


def scale(cluster: Cluster, target: Target, wanted: Json | None) -> Json:
    """The Scale (autoscaling/v1) of a workload, after it was changed to the one `wanted`."""
    workload = read(cluster, target)
    if wanted is not None:
        changes = {"spec": {"replicas": field(wanted, "spec.replicas")}}
        workload = patch(cluster, target, MERGE_PATCH, changes)
    return {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {key: workload["metadata"][key] for key in ("name", "namespace", "uid")},
        "spec": {"replicas": workload["spec"]["replicas"]},
        "status": {"replicas": field(workload, "status.replicas") or 0},
    }


def _normalize_body(target: Target, item: Json) -> Json:
    """Copy a body without its nulls, and with the name and namespace from the URL."""
    item = without_null(item)
    meta = item.get("metadata") or {}
    item["metadata"] = meta
    if target.namespace:
        meta["namespace"] = target.namespace
    if target.name:
        meta["name"] = target.name
    return {name: value for name, value in item.items() if name not in ("kind", "apiVersion")}


_RECORDS: dict[str, type[Object]] = {
    "pods": Pod,
    "nodes": Node,
    "poddisruptionbudgets": Budget,
    **dict.fromkeys(("deployments", "replicasets", "statefulsets", "daemonsets", "jobs"), Workload),
}
_MAX_REPLICAS = 1000
"""The controllers create all pods of a workload in one step."""


def _check(resource: Resource, item: Json) -> None:
    """Raise a 422 for an object that chaosd couldn't read, or that is too large."""
    name = item["metadata"]["name"]
    try:
        msgspec.convert(item, _RECORDS.get(resource.plural, Object))
        if resource.id != "services":  # whose selector is plain labels
            from_label_selector(field(item, "spec.selector"))
    except ValueError as error:
        raise invalid(resource, name, "spec", str(error)) from error
    for path in ("spec.replicas", "spec.parallelism"):
        if isinstance(count := field(item, path), int) and count > _MAX_REPLICAS:
            raise invalid(resource, name, path, f"the sandbox allows at most {_MAX_REPLICAS}")
    if sum(len(text.encode()) for text in (item.get("data") or {}).values()) > CONFIG_MAP_BYTES:
        raise invalid(resource, name, "data", f"may not be more than {CONFIG_MAP_BYTES} bytes")


class _ServicePort(msgspec.Struct, rename="camel"):
    port: Annotated[int, msgspec.Meta(ge=1, le=65_535)]
    name: str = ""
    target_port: int | str = 0


class _ServiceSpec(msgspec.Struct):
    selector: dict[str, str] = {}
    ports: list[_ServicePort] = []
    cluster_ip: str = msgspec.field(default="", name="clusterIP")


def _check_service(resource: Resource, item: Json) -> None:
    """Raises the 422 of a Service that can't be read, or whose address is not on this machine."""
    name = item["metadata"]["name"]
    try:
        address = msgspec.convert(item.get("spec", {}), _ServiceSpec).cluster_ip
    except ValueError as error:
        raise invalid(resource, name, "spec", str(error)) from error
    if address not in ("", "None") and not is_loopback(address):
        why = f"failed to allocate IP {address}: the range of valid IPs is 127.0.0.0/8"
        raise invalid(resource, name, "spec.clusterIPs", why)


def _keep_cluster_ip(resource: Resource, item: Json, existing: Json) -> None:
    """A patch that leaves the cluster IP out keeps it. Raises the 422 of one that changes it."""
    address = field(existing, "spec.clusterIP")
    spec = item.setdefault("spec", {})
    if address and isinstance(spec, dict) and spec.setdefault("clusterIP", address) != address:
        name = item["metadata"]["name"]
        raise invalid(resource, name, "spec.clusterIPs[0]", "may not change once set")


JSON_PATCH = "application/json-patch+json"
MERGE_PATCH = "application/merge-patch+json"
STRATEGIC_PATCH = "application/strategic-merge-patch+json"
_MERGE_KEYS = {
    "conditions": "type",
    "containers": "name",
    "env": "name",
    "ownerReferences": "uid",
    "ports": "containerPort",
    "volumeMounts": "mountPath",
    "volumes": "name",
}
"""Lists whose items a strategic patch merges, and the field that tells the items apart."""


def apply_patch(kind: str, target: Json, changes: Any) -> Json:
    """Return a patched copy of `target`; `kind` is one of the three media types.

    Raises a 400 for a malformed patch, and a 422 for one that doesn't apply.
    """
    if kind != JSON_PATCH and isinstance(changes, dict):
        return _merge(target, changes, strategic=kind == STRATEGIC_PATCH)
    if kind != JSON_PATCH or not isinstance(changes, list):
        raise bad_request("a patch is a JSON object, or a list of operations")
    message = "the server rejected our request due to an error in our request"
    try:
        document = jsonpatch.apply_patch(thaw(target), changes, in_place=True)
    except (jsonpatch.JsonPatchException, JsonPointerException) as error:
        raise ApiError(422, "Invalid", message) from error
    if not isinstance(document, dict):
        raise ApiError(422, "Invalid", message)
    return document


def _merge(target: Any, changes: Json, *, strategic: bool) -> Json:
    """RFC 7386; a strategic one also merges lists whose items have a key."""
    merged: Json = dict(target) if isinstance(target, dict) else {}
    for name, value in changes.items():
        if strategic and name.startswith("$"):
            continue  # the order of a list, and what else only matters to a later apply
        if value is None:
            merged.pop(name, None)
        elif isinstance(value, dict):
            merged[name] = _merge(merged.get(name), value, strategic=strategic)
        elif strategic and isinstance(value, list) and name in _MERGE_KEYS:
            merged[name] = _merge_lists(_MERGE_KEYS[name], merged.get(name) or [], value)
        else:
            merged[name] = value
    return merged


def _merge_lists(merge_key: str, target: list[Json], changes: list[Json]) -> list[Json]:
    if merge_key == "containerPort" and all("port" in item for item in (*target, *changes)):
        merge_key = "port"  # the ports of a Service
    merged = {item.get(merge_key): item for item in target}
    for item in changes:
        if merge_key not in item:
            raise bad_request(f"map: {item} does not contain declared merge key: {merge_key}")
        if item.get("$patch") == "delete":
            merged.pop(item[merge_key], None)
        else:
            merged[item[merge_key]] = _merge(merged.get(item[merge_key]), item, strategic=True)
    return list(merged.values())


class Preconditions(msgspec.Struct, frozen=True, rename="camel"):
    """What the object must be for a deletion to take place."""

    uid: str | None = None
    resource_version: str | None = None


class DeleteOptions(msgspec.Struct, frozen=True, rename="camel"):
    """What a client may ask of a deletion."""

    grace_period_seconds: int | None = None
    preconditions: Preconditions | None = None
    dry_run: list[str] | None = None
    """The caller handles dry runs, on a copy of the cluster: see `is_dry_run`."""


def delete(cluster: Cluster, target: Target, options: DeleteOptions) -> Json:
    """Delete an object, or a namespace with its contents. Returns the pod, or else a Status."""
    resource = target.resource
    item = read(cluster, target)
    check_preconditions(resource, item, options)
    if resource.id == "pods":
        return with_kind(resource, delete_pod(cluster, item, options))
    if resource.id == "namespaces":
        for kind in cluster.resources:
            for inside in cluster.all(kind, target.name):
                cluster.remove(kind, target.name, inside["metadata"]["name"])
    cluster.remove(resource.id, target.namespace, target.name)
    return success(details=details_of(resource, target.name, uid=item["metadata"]["uid"]))


def success(**fields: Any) -> Json:
    """Build a Status that reports success."""
    return {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", **fields}


def check_preconditions(resource: Resource, item: Json, options: DeleteOptions) -> None:
    """Raises the 409 for a UID or resourceVersion that is not the object's."""
    meta = item["metadata"]
    preconditions = options.preconditions or Preconditions()
    for label, wanted, actual in (
        ("UID", preconditions.uid, meta["uid"]),
        ("ResourceVersion", preconditions.resource_version, meta["resourceVersion"]),
    ):
        if wanted and wanted != actual:
            why = (
                f"the {label} in the precondition ({wanted}) does not match the {label} in "
                f"record ({actual}). The object might have been deleted and then recreated"
            )
            # It names the kind, not the resource.
            raise conflict(resource, meta["name"], why, kind=resource.kind)


def delete_pod(cluster: Cluster, pod: Json, options: DeleteOptions) -> Json:
    """Start or shorten a pod's grace period, and return the pod. A period of zero removes it."""
    meta = pod["metadata"]
    spec = pod["spec"]
    grace = options.grace_period_seconds
    if not spec.get("nodeName") or is_finished(pod):
        grace = 0  # there is nothing to stop
    elif grace is None:
        grace = int(spec.get("terminationGracePeriodSeconds", 30))
    now = cluster.now()
    earlier_grace = meta.get("deletionGracePeriodSeconds", 0)
    if not is_deleting(pod) or grace < earlier_grace:
        deadline = now + timedelta(seconds=grace)
        if is_deleting(pod):  # the shorter period counts from the first deletion
            earlier_deadline = datetime.fromisoformat(meta["deletionTimestamp"])
            deadline = earlier_deadline - timedelta(seconds=earlier_grace - grace)
            if deadline < now:
                deadline = now
                grace = min(grace, 1)
        deletion = {"deletionTimestamp": stamp(deadline), "deletionGracePeriodSeconds": grace}
        generation = meta.get("generation", 1) + (0 if is_deleting(pod) else 1)
        pod = cluster.put(
            "pods", {**pod, "metadata": {**meta, **deletion, "generation": generation}}
        )
    if not pod["metadata"].get("deletionGracePeriodSeconds") and not meta.get("finalizers"):
        cluster.remove("pods", meta["namespace"], meta["name"])
    return pod
