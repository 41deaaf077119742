"""Fills a simulated cluster with many objects quickly, for benchmarks."""

from dataclasses import dataclass, field

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import HASH_LABEL, template_hash
from chaosd.sandbox.objects import Json, owner_reference, stamp
from chaosd.sandbox.scenarios import TemplateOptions
from chaosd.sandbox.statuses import container_status
from tests.support.scenarios import namespace, node, pod_template


def bulk(
    cluster: Cluster,
    *,
    deployments: int = 2_000,
    pods_each: int = 5,
    namespaces: int = 20,
    nodes: int = 100,
    opted_in: float = 0.05,
    managed_fields: bool = False,
) -> None:
    """Fill a cluster with Deployments whose pods run and are Ready.

    `opted_in` is the share of Deployments that are labelled (pods and Deployment alike).
    `managed_fields` makes pods and Deployments as heavy as an API server sends them (about 11 KB
    a pod). The pods of a Deployment share their spec and status, so memory stays small.
    """
    for number in range(nodes):
        node(cluster, f"node-{number:04}", zone=f"zone-{'abc'[number % 3]}", pods=100_000)
    for number in range(namespaces):
        namespace(cluster, f"ns-{number:03}")
    fields = heavy_metadata() if managed_fields else {}
    opt_in_credit = 0.0
    for number in range(deployments):
        opt_in_credit += opted_in
        opt_in = opt_in_credit >= 1
        opt_in_credit -= opt_in
        home = f"ns-{number % namespaces:03}"
        add_deployment(cluster, App(number, home, pods_each, nodes, opt_in, fields))


@dataclass(frozen=True, slots=True)
class App:
    """One Deployment of a large cluster."""

    number: int
    home: str
    pods: int
    nodes: int
    opt_in: bool
    fields: Json
    """More metadata: managedFields, or nothing."""
    template: TemplateOptions = field(default_factory=TemplateOptions)

    @property
    def name(self) -> str:
        return f"app-{self.number:05}"


def add_deployment(cluster: Cluster, app: App) -> Json:
    """Add a Deployment with its ReplicaSet and its pods, and return it."""
    template = pod_template(app.name, {**app.template, "pod_opt_in": app.opt_in or None})
    labels = dict(template["metadata"]["labels"])
    manifest: Json = {
        "metadata": _meta(app, app.name, labels, None),
        "spec": {
            "replicas": app.pods,
            "selector": {"matchLabels": {"app": app.name}},
            "template": template,
        },
        "status": {"updatedReplicas": app.pods, **_counts(app.pods)},
    }
    deployment = cluster.add("deployments.apps", manifest)
    hashed = template_hash(deployment["spec"]["template"])
    owner = owner_reference("apps/v1", "Deployment", deployment)
    name = f"{app.name}-{hashed}"
    labels = {**labels, HASH_LABEL: hashed}
    spec = template["spec"]
    replica_set = cluster.add(
        "replicasets.apps",
        {
            "metadata": _meta(app, name, labels, owner),
            "spec": {
                "replicas": app.pods,
                "selector": {"matchLabels": {"app": app.name, HASH_LABEL: hashed}},
                "template": {"metadata": {**template["metadata"], "labels": labels}, "spec": spec},
            },
            "status": {"fullyLabeledReplicas": app.pods, **_counts(app.pods)},
        },
    )
    owner = owner_reference("apps/v1", "ReplicaSet", replica_set)
    status = _running_status(cluster, spec)
    for index in range(app.pods):
        meta = _meta(app, f"{name}-{cluster.suffix()}", labels, owner)
        node_name = f"node-{(app.number * app.pods + index) % app.nodes:04}"
        pod = {"metadata": meta, "spec": {**spec, "nodeName": node_name}, "status": status}
        cluster.add("pods", pod)
    return deployment


def _meta(app: App, name: str, labels: dict[str, str], owner: Json | None) -> Json:
    meta: Json = {"name": name, "namespace": app.home, "labels": labels, "generation": 1}
    if owner is not None:
        meta["ownerReferences"] = [owner]
    return meta | app.fields


def _counts(replicas: int) -> Json:
    names = ("replicas", "readyReplicas", "availableReplicas")
    return {"observedGeneration": 1, **dict.fromkeys(names, replicas)}


def _running_status(cluster: Cluster, spec: Json) -> Json:
    now = stamp(cluster.now())
    unnamed: Json = {"metadata": {}}
    conditions = [
        {"type": kind, "status": "True", "lastTransitionTime": now}
        for kind in (
            "PodReadyToStartContainers",
            "Initialized",
            "Ready",
            "ContainersReady",
            "PodScheduled",
        )
    ]
    return {
        "phase": "Running",
        "conditions": conditions,
        "hostIP": "10.0.0.1",
        "podIP": "10.244.0.1",
        "startTime": now,
        "qosClass": "BestEffort",
        "containerStatuses": [
            container_status(unnamed, container, cluster.now()) for container in spec["containers"]
        ],
    }


def heavy_metadata() -> Json:
    """About 8 KB of the bookkeeping that an API server keeps about who wrote which field."""
    leaves: Json = {f"f:field-{number:03}": {"f:value": {}, "f:mode": {}} for number in range(95)}
    entries = [
        {
            "manager": manager,
            "operation": "Update",
            "apiVersion": "v1",
            "time": "2026-01-01T00:00:00Z",
            "fieldsType": "FieldsV1",
            "fieldsV1": {"f:metadata": {"f:labels": {}}, part: leaves},
        }
        for manager, part in (("kube-controller-manager", "f:spec"), ("kubelet", "f:status"))
    ]
    return {"managedFields": entries}
