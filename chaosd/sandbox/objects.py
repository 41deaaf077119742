"""Kubernetes objects as plain dicts, the kinds that are served, and common accessors.

Stored objects are never changed in place: copy one with `thaw`, change the copy, and put it into
the cluster. That makes snapshots and watch history free.
"""

from dataclasses import dataclass
from datetime import UTC, datetime
from ipaddress import ip_address
from typing import Any

import msgspec

from chaosd.k8s.selector import from_label_selector

type Json = dict[str, Any]
"""A JSON object."""

type Key = tuple[str, str]
"""Namespace ("" for cluster-scoped kinds) and name."""


def thaw(value: Any) -> Any:
    """A deep copy of a JSON value (several times faster than copy.deepcopy)."""
    return msgspec.json.decode(msgspec.json.encode(value))


def for_status(item: Json) -> Json:
    """A copy whose status alone may be changed in place: cheap, however heavy the object is."""
    return {**item, "status": thaw(item.get("status") or {})}


def stamp(when: datetime) -> str:
    """RFC 3339 in UTC with whole seconds, as metav1.Time is written."""
    return when.astimezone(UTC).isoformat(timespec="seconds").replace("+00:00", "Z")


def field(item: Any, path: str) -> Any:
    """The value at a path such as `spec.nodeName`, or None."""
    for part in path.split("."):
        item = item.get(part) if isinstance(item, dict) else None
    return item


def is_loopback(address: str) -> bool:
    """Whether a text is an IP address that never leaves this machine."""
    try:
        return ip_address(address).is_loopback
    except ValueError:
        return False


def key_of(item: Json) -> Key:
    """The namespace and name of an object."""
    meta = item["metadata"]
    return meta.get("namespace", ""), meta["name"]


def labels_of(item: Json) -> dict[str, str]:
    """Its labels, {} where there are none."""
    return item["metadata"].get("labels") or {}


def annotations_of(item: Json) -> dict[str, str]:
    """Its annotations, {} where there are none."""
    return item["metadata"].get("annotations") or {}


def selected(selector: Json | None, items: list[Json]) -> list[Json]:
    """The objects whose labels fit a LabelSelector; none for a missing one."""
    parsed = from_label_selector(selector)
    return [] if parsed is None else [item for item in items if parsed.matches(labels_of(item))]


@dataclass(frozen=True, slots=True)
class Resource:
    """One served kind, of version v1. `plural` is its name in URLs."""

    group: str
    plural: str
    kind: str
    short_name: str = ""
    namespaced: bool = True

    @property
    def id(self) -> str:
        """The key of this resource in the cluster: `pods`, `deployments.apps`."""
        return f"{self.plural}.{self.group}" if self.group else self.plural

    @property
    def api_version(self) -> str:
        """`v1`, `apps/v1`."""
        return f"{self.group}/v1" if self.group else "v1"

    @property
    def root(self) -> str:
        """The path below which its group is served."""
        return f"/apis/{self.api_version}" if self.group else "/api/v1"


BUILTIN = (
    Resource("", "configmaps", "ConfigMap", "cm"),
    Resource("", "events", "Event", "ev"),
    Resource("", "namespaces", "Namespace", "ns", namespaced=False),
    Resource("", "nodes", "Node", "no", namespaced=False),
    Resource("", "persistentvolumeclaims", "PersistentVolumeClaim", "pvc"),
    Resource("", "persistentvolumes", "PersistentVolume", "pv", namespaced=False),
    Resource("", "pods", "Pod", "po"),
    Resource("", "services", "Service", "svc"),
    Resource("apps", "daemonsets", "DaemonSet", "ds"),
    Resource("apps", "deployments", "Deployment", "deploy"),
    Resource("apps", "replicasets", "ReplicaSet", "rs"),
    Resource("apps", "statefulsets", "StatefulSet", "sts"),
    Resource("batch", "cronjobs", "CronJob", "cj"),
    Resource("batch", "jobs", "Job"),
    Resource("coordination.k8s.io", "leases", "Lease"),
    Resource("discovery.k8s.io", "endpointslices", "EndpointSlice"),
    Resource("networking.k8s.io", "ingresses", "Ingress", "ing"),
    Resource("networking.k8s.io", "networkpolicies", "NetworkPolicy", "netpol"),
    Resource("policy", "poddisruptionbudgets", "PodDisruptionBudget", "pdb"),
    Resource("storage.k8s.io", "volumeattachments", "VolumeAttachment", namespaced=False),
)


def controller_of(item: Json) -> Json | None:
    """The owner reference with `controller: true`, if any."""
    owners = item["metadata"].get("ownerReferences") or ()
    return next((dict(owner) for owner in owners if owner.get("controller")), None)


def kind_of(owner: Json) -> str:
    """The cluster's key of the kind that an owner reference names: `deployments.apps`."""
    group = owner["apiVersion"].rpartition("/")[0]
    return f"{owner['kind'].lower()}s" + (f".{group}" if group else "")


def owner_reference(api_version: str, kind: str, owner: Json) -> Json:
    """A controller's reference to `owner`."""
    named = {field: owner["metadata"][field] for field in ("name", "uid")}
    flags = {"controller": True, "blockOwnerDeletion": True}
    return {"apiVersion": api_version, "kind": kind, **named, **flags}


def find_condition(item: Json, kind: str) -> Json:
    """The condition of that type in its status, {} for none."""
    conditions: list[Json] = (item.get("status") or {}).get("conditions") or []
    for condition in conditions:
        if condition.get("type") == kind:
            return condition
    return {}


def set_condition(item: Json, kind: str, status: str, now: datetime, **fields: Any) -> None:
    """Set a condition in place, with `fields` such as its reason.

    lastTransitionTime only moves when the status changes.
    """
    condition = find_condition(item, kind)
    if not condition:
        item.setdefault("status", {}).setdefault("conditions", []).append(condition)
    since = condition.get("lastTransitionTime") if condition.get("status") == status else None
    new = {"type": kind, "status": status, "lastTransitionTime": since or stamp(now), **fields}
    condition.clear()
    condition.update(new)


def is_ready(item: Json) -> bool:
    """Whether a pod or node has the condition Ready=True."""
    return bool(find_condition(item, "Ready").get("status") == "True")


def is_deleting(item: Json) -> bool:
    """Whether it has a deletionTimestamp."""
    return "deletionTimestamp" in item["metadata"]


def is_finished(pod: Json) -> bool:
    """Whether a pod is in a phase that it does not leave."""
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def is_active(pod: Json) -> bool:
    """Whether a controller counts this pod: neither finished nor being deleted."""
    return not is_finished(pod) and not is_deleting(pod)


_PRIORITIES = {"system-cluster-critical": 2_000_000_000, "system-node-critical": 2_000_001_000}
_ROLLING = {"updateStrategy": {"type": "RollingUpdate"}}
_SPECS: dict[str, Json] = {
    "deployments.apps": {"replicas": 1},
    "replicasets.apps": {"replicas": 1},
    "statefulsets.apps": {"replicas": 1, **_ROLLING},
    "daemonsets.apps": _ROLLING,
    "jobs.batch": {"parallelism": 1, "completions": 1, "backoffLimit": 6},
}


def complete(kind: str, item: Json) -> None:
    """Fill in the API server's defaults in place, as far as the sandbox or kubectl reads them.

    The object must have a name and a uid.
    """
    meta = item["metadata"]
    meta.setdefault("generation", 1)
    if kind == "namespaces":
        item.setdefault("status", {"phase": "Active"})
        meta.setdefault("labels", {}).setdefault("kubernetes.io/metadata.name", meta["name"])
    if kind == "pods":
        item.setdefault("status", {"phase": "Pending"})
        _complete_pod(item.setdefault("spec", {}))
    if kind == "services":
        item.setdefault("status", {"loadBalancer": {}})
        _complete_service(item.setdefault("spec", {}))
    if kind not in _SPECS:
        return
    spec = {**_SPECS[kind], **(item.get("spec") or {})}
    item["spec"] = spec
    template = spec.setdefault("template", {})
    labels = template.setdefault("metadata", {}).setdefault("labels", {})
    _complete_pod(template.setdefault("spec", {}))
    if kind == "jobs.batch" and "selector" not in spec:
        job_label = {"batch.kubernetes.io/controller-uid": meta["uid"]}
        spec["selector"] = {"matchLabels": job_label}
        labels |= job_label | {"controller-uid": meta["uid"]}
        labels |= dict.fromkeys(("batch.kubernetes.io/job-name", "job-name"), meta["name"])


def _complete_service(spec: Json) -> None:
    """Defaults of a Service's spec, in place."""
    spec.setdefault("type", "ClusterIP")
    spec.setdefault("sessionAffinity", "None")
    for port in spec.get("ports") or ():
        port.setdefault("protocol", "TCP")
        port.setdefault("targetPort", port.get("port"))
    if "clusterIP" in spec:
        spec["clusterIPs"] = [spec["clusterIP"]]
        spec.setdefault("ipFamilies", ["IPv4"])
        spec.setdefault("ipFamilyPolicy", "SingleStack")
        spec.setdefault("internalTrafficPolicy", "Cluster")


def _complete_pod(spec: Json) -> None:
    """Fill in the defaults of a pod's spec, in place. Requests default to limits."""
    spec.setdefault("restartPolicy", "Always")
    spec.setdefault("terminationGracePeriodSeconds", 30)
    for container in spec.setdefault("containers", []):
        resources: Json = container.setdefault("resources", {})
        if resources.get("limits"):
            resources["requests"] = {**resources["limits"], **(resources.get("requests") or {})}
    if spec.get("priorityClassName") in _PRIORITIES:
        spec.setdefault("priority", _PRIORITIES[spec["priorityClassName"]])
