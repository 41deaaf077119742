"""The Table form of a response, which `kubectl get` prints."""

from datetime import datetime

from chaosd.sandbox.objects import Json, Resource, field, is_deleting, is_ready
from chaosd.sandbox.writes import with_kind

META = "meta.k8s.io/v1"


def table(resource: Resource, items: list[Json], metadata: Json, now: datetime) -> Json:
    """Build a Table, with which the API server tells kubectl what to print."""
    rows = [
        {"Name": item["metadata"]["name"], **_cells(item), "Age": _age(item, now)} for item in items
    ]
    column = {"type": "string", "format": "", "description": "", "priority": 0}
    return {
        "kind": "Table",
        "apiVersion": META,
        "metadata": metadata,
        "columnDefinitions": [{**column, "name": name} for name in (rows[0] if rows else ())],
        "rows": [
            {"cells": [*row.values()], "object": with_kind(resource, item)}
            for row, item in zip(rows, items, strict=True)
        ],
    }


def _cells(item: Json) -> Json:
    """What `kubectl get` shows of an object between its name and its age."""
    spec = item.get("spec") or {}
    status = item.get("status") or {}
    if "containers" in spec:
        containers = status.get("containerStatuses") or []
        ended = filter(
            None, (field(container, "state.terminated.reason") for container in containers)
        )
        phase = "Terminating" if is_deleting(item) else next(ended, status["phase"])
        ready = sum(container["ready"] for container in containers)
        return {
            "Ready": f"{ready}/{len(spec['containers'])}",
            "Status": phase,
            "Restarts": sum(container["restartCount"] for container in containers),
            "Node": spec.get("nodeName", "<none>"),
        }
    if "nodeInfo" in status:
        cordoned = ",SchedulingDisabled" if spec.get("unschedulable") else ""
        return {"Status": ("Ready" if is_ready(item) else "NotReady") + cordoned}
    if "template" in spec:
        wanted = status.get("desiredNumberScheduled", 0)
        return {"Ready": f"{status.get('readyReplicas', 0)}/{wanted}"}
    if "involvedObject" in item:
        about = "{kind}/{name}".format_map(item["involvedObject"]).lower()
        return {"Reason": item.get("reason"), "Object": about, "Message": item.get("message")}
    if "loadBalancer" in status:
        ports = ",".join("{port}/{protocol}".format_map(port) for port in spec.get("ports") or ())
        return {"Type": spec["type"], "Cluster-IP": spec.get("clusterIP", ""), "Port(s)": ports}
    if "disruptionsAllowed" in status:
        return {"Allowed Disruptions": status["disruptionsAllowed"]}
    return {}


def _age(item: Json, now: datetime) -> str:
    created = datetime.fromisoformat(item["metadata"]["creationTimestamp"])
    seconds = int((now - created).total_seconds())
    for size, unit in ((86_400, "d"), (3600, "h"), (60, "m")):
        if seconds >= 2 * size:
            return f"{seconds // size}{unit}"
    return f"{seconds}s"
