"""The EndpointSlice controller: which pods stand behind a Service, and on which ports.

https://kubernetes.io/docs/concepts/services-networking/endpoint-slices/
"""

import uuid

from chaosd.sandbox.cluster import NAME_ALPHABET, Cluster
from chaosd.sandbox.objects import (
    Json,
    is_deleting,
    is_finished,
    is_ready,
    key_of,
    labels_of,
    owner_reference,
)

SERVICES = "services"
SLICES = "endpointslices.discovery.k8s.io"
SERVICE_LABEL = "kubernetes.io/service-name"
_MANAGED = {"endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io"}
_HEADLESS = {"service.kubernetes.io/headless": ""}


def slices_of(cluster: Cluster, service: Json) -> list[Json]:
    """The EndpointSlices of a Service, whoever wrote them."""
    namespace, name = key_of(service)
    slices = cluster.all(SLICES, namespace)
    return [
        endpoint_slice
        for endpoint_slice in slices
        if labels_of(endpoint_slice).get(SERVICE_LABEL) == name
    ]


def reconcile_endpoints(cluster: Cluster, service: Json) -> None:
    """Write the EndpointSlices of a Service that has a selector: one for each set of ports."""
    namespace, _ = key_of(service)
    selector = service["spec"].get("selector")
    if not selector or service["spec"]["type"] == "ExternalName":
        return
    groups: list[tuple[list[Json], list[Json]]] = []
    for pod in cluster.all("pods", namespace):
        is_selected = selector.items() <= labels_of(pod).items()
        if not is_selected or is_finished(pod) or not pod["status"].get("podIP"):
            continue
        ports = _ports(service, pod)
        if all(ports != group_ports for group_ports, _ in groups):
            groups.append((ports, []))
        endpoints = next(members for group_ports, members in groups if group_ports == ports)
        endpoints.append(_endpoint(cluster, service, pod))
    owned = cluster.dependents_of(service["metadata"]["uid"], SLICES)
    unused = {key_of(endpoint_slice): endpoint_slice for endpoint_slice in owned}
    # A Service without pods keeps one slice, with neither ports nor endpoints.
    for number, (ports, endpoints) in enumerate(groups or [([], [])]):
        meta = _metadata(service, number)
        content = {"addressType": "IPv4", "endpoints": endpoints or None, "ports": ports or None}
        if old := unused.pop((namespace, meta["name"]), None):
            cluster.put(SLICES, {"metadata": {**old["metadata"], **meta}, **content})
        else:
            cluster.add(SLICES, {"metadata": meta, **content})
    for key in unused:
        cluster.remove(SLICES, *key)


def _metadata(service: Json, number: int) -> Json:
    namespace, name = key_of(service)
    uid = uuid.uuid5(uuid.NAMESPACE_OID, f"{service['metadata']['uid']}/{number}")
    suffix = "".join(NAME_ALPHABET[byte % len(NAME_ALPHABET)] for byte in uid.bytes[:5])
    headless = _HEADLESS if service["spec"]["clusterIP"] == "None" else {}
    return {
        "name": f"{name}-{suffix}",
        "generateName": f"{name}-",
        "namespace": namespace,
        "uid": str(uid),
        "labels": {**labels_of(service), SERVICE_LABEL: name, **_MANAGED, **headless},
        "ownerReferences": [owner_reference("v1", "Service", service)],
    }


def _ports(service: Json, pod: Json) -> list[Json]:
    """The Service's ports as this pod has them. One whose name the pod lacks is left out."""
    numbers = {
        port.get("name"): port["containerPort"]
        for container in pod["spec"]["containers"]
        for port in container.get("ports") or ()
    }
    ports = []
    for port in service["spec"].get("ports") or ():
        target = port["targetPort"]
        number = numbers.get(target) if isinstance(target, str) else target
        if number is not None:
            copied = {key: port[key] for key in ("protocol", "appProtocol") if key in port}
            ports.append({"name": port.get("name", ""), "port": number, **copied})
    return ports


def _endpoint(cluster: Cluster, service: Json, pod: Json) -> Json:
    namespace, name = key_of(pod)
    serving = is_ready(pod)
    terminating = is_deleting(pod)
    always_ready = service["spec"].get("publishNotReadyAddresses", False)
    ready = always_ready or (serving and not terminating)
    uid = pod["metadata"]["uid"]
    endpoint = {
        "addresses": [pod["status"]["podIP"]],
        "conditions": {"ready": ready, "serving": serving, "terminating": terminating},
        "targetRef": {"kind": "Pod", "namespace": namespace, "name": name, "uid": uid},
    }
    if node := cluster.get("nodes", "", pod["spec"].get("nodeName", "")):
        endpoint["nodeName"] = node["metadata"]["name"]
        if zone := labels_of(node).get("topology.kubernetes.io/zone"):
            endpoint["zone"] = zone
    return endpoint
