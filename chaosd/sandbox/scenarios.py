"""Functions that fill a cluster. Each stores one thing; `settle` makes everything Ready at once."""

from collections.abc import Iterable, Mapping
from datetime import timedelta
from typing import Any, TypedDict, Unpack

from chaosd.sandbox.clock import ManualClock
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.objects import Json, Resource, owner_reference, set_condition, thaw
from chaosd.sandbox.pods import NEVER_READY, RUN, START, STOP, Timings
from chaosd.sandbox.statuses import set_readiness
from chaosd.sandbox.witness import WITNESS, WITNESS_FOR, Witness

OPT_IN = "chaosd.io/enabled"
HTTP: Json = {"name": "http", "containerPort": 18480}
"""The port of a container that answers HTTP; a rare one, which this machine must have free."""
type Labels = Mapping[str, str] | None


def settle(cluster: Cluster) -> None:
    """Run the controllers without delays until nothing changes: pods are bound and Ready."""
    controllers = Controllers(cluster, Timings.instant())
    controllers.step()
    controllers.close()


def pass_time(controllers: Controllers, clock: ManualClock, seconds: float) -> None:
    """Let virtual time pass, stepping the controllers whenever they want to be woken."""
    end = clock.now() + timedelta(seconds=seconds)
    while (wake := controllers.step()) is not None and wake <= end:
        clock.set(max(wake, clock.now()))
    clock.set(end)
    controllers.step()


def add(cluster: Cluster, kind: str, ns: str, name: str, item: Json, labels: Labels = None) -> Json:
    """Store an object, and its namespace if that is not there yet."""
    meta: Json = {"name": name, "labels": dict(labels or {}), **item.get("metadata", {})}
    if ns:
        namespace(cluster, ns)
        meta["namespace"] = ns
    return cluster.add(kind, {**item, "metadata": meta})


def namespace(
    cluster: Cluster, name: str, *, labels: Labels = None, opt_in: bool | None = None
) -> Json:
    """A namespace, if it is not there yet."""
    existing = cluster.get("namespaces", "", name)
    return existing or add(cluster, "namespaces", "", name, {}, with_opt_in(labels, opt_in))


def node(
    cluster: Cluster,
    name: str,
    *,
    zone: str = "zone-a",
    labels: Labels = None,
    taints: Iterable[Json] = (),
    pods: int = 110,
    provider_id: str = "",
    opt_in: bool | None = None,
) -> Json:
    """A Ready node with its own address, boot ID and zone, and room for so many pods."""
    number = len(cluster.keys("nodes")) + 1
    capacity = {"cpu": "8", "memory": "32Gi", "pods": str(pods)}
    address = f"10.0.{number // 250}.{number % 250 + 1}"
    item: Json = {
        "spec": {"providerID": provider_id or f"sandbox:///{zone}/{name}"},
        "status": {
            "capacity": capacity,
            "allocatable": capacity,
            "addresses": [{"type": "InternalIP", "address": address}],
            "nodeInfo": {
                "bootID": cluster.new_uid(),
                "kubeletVersion": "v1.37.4",
                "operatingSystem": "linux",
            },
        },
    }
    if taints:
        item["spec"]["taints"] = list(taints)
    set_condition(item, "Ready", "True", cluster.now(), reason="KubeletReady")
    node_labels = {
        "kubernetes.io/hostname": name,
        "kubernetes.io/os": "linux",
        "topology.kubernetes.io/zone": zone,
    }
    return add(cluster, "nodes", "", name, item, node_labels | with_opt_in(labels, opt_in))


def workload(
    cluster: Cluster,
    kind: str,
    ns: str,
    name: str,
    *,
    labels: Labels = None,
    container: Json | None = None,
    pod: Json | None = None,
    **spec: Any,
) -> Json:
    """A workload whose pods are labelled app=NAME. `container` and `pod` are more fields of the
    only container and of the pods' spec."""
    main = {"name": "main", "image": f"sandbox/{name}:1", **(container or {})}
    pod_labels = {"app": name}
    pod_spec = {"containers": [main], **(pod or {})}
    template = thaw({"metadata": {"labels": pod_labels}, "spec": pod_spec})
    spec |= {"selector": {"matchLabels": pod_labels}, "template": template}
    return add(cluster, kind, ns, name, {"spec": spec}, labels)


def service(cluster: Cluster, ns: str, name: str, **spec: Any) -> Json:
    """A Service for HTTP over the pods labelled app=NAME, unless `spec` says otherwise."""
    ports = [{"name": HTTP["name"], "port": HTTP["containerPort"]}]
    spec = thaw({"selector": {"app": name}, "ports": ports, **spec})
    return add(cluster, "services", ns, name, {"spec": spec})


def witness(cluster: Cluster, kind: str, ns: str, name: str, pod: Json | None = None) -> Witness:
    """Give a workload the witness NAME-witness, a Deployment with a Service. Returns its script."""
    own = f"{name}-witness"
    served = f"{cluster.resources[kind].kind}/{name}"
    container = {"ports": [HTTP]}
    workload(cluster, "deployments.apps", ns, own, container=container, pod=pod, replicas=1)
    with cluster.edit("deployments.apps", ns, own) as item:
        item["metadata"].setdefault("annotations", {})["chaosd.io/allow-outage"] = "true"
        item["spec"]["template"]["metadata"]["annotations"] = {WITNESS_FOR: served}
    service(cluster, ns, own)
    with cluster.edit(kind, ns, name) as item:
        item["metadata"].setdefault("annotations", {})[WITNESS] = f"{own}:{HTTP['name']}"
    script = cluster.witnesses[f"{ns}/{served}"] = Witness(cluster.now)
    return script


def endpoints(cluster: Cluster, ns: str, name: str, *addresses: str) -> Json:
    """An EndpointSlice that no controller manages, like that of default/kubernetes.

    Without addresses, it creates a `service` whose pods are the endpoints instead.
    """
    if not addresses:
        return service(cluster, ns, name)
    item: Json = {
        "addressType": "IPv4",
        "endpoints": [{"addresses": [ip], "conditions": {"ready": True}} for ip in addresses],
        "ports": [{"name": HTTP["name"], "port": HTTP["containerPort"], "protocol": "TCP"}],
    }
    labels = {"kubernetes.io/service-name": name}
    return add(cluster, "endpointslices.discovery.k8s.io", ns, name, item, labels)


def with_opt_in(labels: Labels, opt_in: bool | None) -> dict[str, str]:
    """Labels, with the opt-in label unless `opt_in` is None."""
    return {**(labels or {}), **({} if opt_in is None else {OPT_IN: str(opt_in).lower()})}


class TemplateOptions(TypedDict, total=False):
    """The options for a pod, or for the pods of a workload."""

    pod_labels: Labels
    pod_annotations: Labels
    pod_opt_in: bool | None
    """Labels the pods `chaosd.io/enabled: "true"` or "false"."""
    image: str
    container: Json
    """More fields of the only container."""
    pod_spec: Json
    """More fields of the pod's spec (a `containers` replaces the only one)."""
    start_seconds: float | None
    stop_seconds: float | None
    run_seconds: float | None
    never_ready: bool
    """These four set the sandbox's annotations of the same names."""


class WorkloadOptions(TemplateOptions, total=False):
    """The options for a workload, besides its size."""

    labels: Labels
    annotations: Labels
    opt_in: bool | None
    """Labels the workload itself `chaosd.io/enabled: "true"` or "false"."""
    min_ready_seconds: int


def pod_template(app: str, options: TemplateOptions) -> Json:
    """A pod template labelled app=APP with one container named `main`."""
    pod_annotations = dict(options.get("pod_annotations") or {})
    times = {
        START: options.get("start_seconds"),
        STOP: options.get("stop_seconds"),
        RUN: options.get("run_seconds"),
    }
    pod_annotations |= {
        name: str(seconds) for name, seconds in times.items() if seconds is not None
    }
    if options.get("never_ready"):
        pod_annotations[NEVER_READY] = "true"
    labels = {"app": app, **(options.get("pod_labels") or {})}
    meta = {
        "labels": with_opt_in(labels, options.get("pod_opt_in")),
        "annotations": pod_annotations,
    }
    image = options.get("image") or f"sandbox/{app}:1"
    main = {"name": "main", "image": image, **options.get("container", {})}
    return {"metadata": meta, "spec": {"containers": [main], **thaw(options.get("pod_spec", {}))}}


def _workload(
    cluster: Cluster, kind: str, ns: str, name: str, options: WorkloadOptions, **spec: Any
) -> Json:
    spec |= {"selector": {"matchLabels": {"app": name}}, "template": pod_template(name, options)}
    if "min_ready_seconds" in options:
        spec["minReadySeconds"] = options["min_ready_seconds"]
    labels = with_opt_in(options.get("labels"), options.get("opt_in"))
    item: Json = {"spec": spec}
    if annotations := options.get("annotations"):
        item["metadata"] = {"annotations": dict(annotations)}
    return add(cluster, kind, ns, name, item, labels)


def deployment(
    cluster: Cluster, ns: str, name: str, replicas: int = 1, **options: Unpack[WorkloadOptions]
) -> Json:
    """A Deployment whose pods are labelled app=NAME."""
    return _workload(cluster, "deployments.apps", ns, name, options, replicas=replicas)


def stateful_set(
    cluster: Cluster, ns: str, name: str, replicas: int = 1, **options: Unpack[WorkloadOptions]
) -> Json:
    """A StatefulSet."""
    return _workload(cluster, "statefulsets.apps", ns, name, options, replicas=replicas)


def daemon_set(cluster: Cluster, ns: str, name: str, **options: Unpack[WorkloadOptions]) -> Json:
    """A DaemonSet."""
    return _workload(cluster, "daemonsets.apps", ns, name, options)


def replica_set(
    cluster: Cluster, ns: str, name: str, replicas: int = 1, **options: Unpack[WorkloadOptions]
) -> Json:
    """A bare ReplicaSet."""
    return _workload(cluster, "replicasets.apps", ns, name, options, replicas=replicas)


def job(
    cluster: Cluster,
    ns: str,
    name: str,
    *,
    parallelism: int = 1,
    completions: int = 1,
    cron_job: Json | None = None,
    **options: Unpack[WorkloadOptions],
) -> Json:
    """A Job, owned by a CronJob if one is given. Without `run_seconds`, its pods never end."""
    template = pod_template(name, options)
    template["spec"]["restartPolicy"] = "Never"
    spec = {"parallelism": parallelism, "completions": completions, "template": template}
    owners = [owner_reference("batch/v1", "CronJob", cron_job)] if cron_job else []
    labels = with_opt_in(options.get("labels"), options.get("opt_in"))
    item = {"metadata": {"ownerReferences": owners}, "spec": spec}
    return add(cluster, "jobs.batch", ns, name, item, labels)


def cron_job(cluster: Cluster, ns: str, name: str, **options: Unpack[WorkloadOptions]) -> Json:
    """A CronJob. It never runs by itself: create its Jobs with `job(..., cron_job=...)`."""
    template = {"spec": {"template": pod_template(name, options)}}
    item = {"spec": {"schedule": "0 3 * * *", "suspend": False, "jobTemplate": template}}
    labels = with_opt_in(options.get("labels"), options.get("opt_in"))
    return add(cluster, "cronjobs.batch", ns, name, item, labels)


def pod(
    cluster: Cluster,
    ns: str,
    name: str,
    *,
    owner: tuple[Resource, Json] | None = None,
    node_name: str = "",
    **options: Unpack[TemplateOptions],
) -> Json:
    """A bare pod, or one of an owner's (resource, object). `settle` makes it Ready."""
    item = pod_template(name, options)
    if node_name:
        item["spec"]["nodeName"] = node_name
    if owner is not None:
        resource, owning = owner
        reference = owner_reference(resource.api_version, resource.kind, owning)
        item["metadata"]["ownerReferences"] = [reference]
    return add(cluster, "pods", ns, name, item)


def set_pod_ready(cluster: Cluster, ns: str, name: str, ready: bool) -> None:
    """Make a running pod Ready or not, now and (by an annotation) for good."""
    with cluster.edit("pods", ns, name) as pod:
        annotations = pod["metadata"].setdefault("annotations", {})
        annotations[NEVER_READY] = "false" if ready else "true"
        set_readiness(pod, ready, cluster.now())


def pdb(
    cluster: Cluster,
    ns: str,
    name: str,
    *,
    match: Labels = None,
    min_available: int | str | None = None,
    max_unavailable: int | str | None = None,
    unhealthy: str | None = None,
) -> Json:
    """A PodDisruptionBudget over the pods labelled `match` (default: app=NAME)."""
    spec: Json = {"selector": {"matchLabels": dict(match or {"app": name})}}
    limits = {
        "minAvailable": min_available,
        "maxUnavailable": max_unavailable,
        "unhealthyPodEvictionPolicy": unhealthy,
    }
    spec |= {name: limit for name, limit in limits.items() if limit is not None}
    return add(cluster, "poddisruptionbudgets.policy", ns, name, {"spec": spec})


def set_node_ready(cluster: Cluster, name: str, ready: bool) -> None:
    """Make a node Ready, or NotReady: its pods then lose their readiness and can't stop."""
    with cluster.edit("nodes", "", name) as item:
        reason = "KubeletReady" if ready else "NodeStatusUnknown"
        set_condition(item, "Ready", "True" if ready else "Unknown", cluster.now(), reason=reason)


def custom_kind(cluster: Cluster, kind: str = "Foo", group: str = "example.com") -> Resource:
    """Serve a custom kind (v1, namespaced). Its plural is the kind in lower case plus "s"."""
    resource = Resource(group, f"{kind.lower()}s", kind)
    cluster.resources[resource.id] = resource
    return resource


def custom(
    cluster: Cluster,
    resource: Resource,
    ns: str,
    name: str,
    *,
    labels: Labels = None,
    opt_in: bool | None = None,
) -> Json:
    """An object of a custom kind. No controller manages it."""
    return add(cluster, resource.id, ns, name, {"spec": {}}, with_opt_in(labels, opt_in))
