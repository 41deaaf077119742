"""Put services into the simulated cluster, and release them."""

from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, READY_TOO_EARLY, STAYS_IN_SERVICE
from chaosd.k8s.owner_keys import ACTIONS, CHECK_PATH
from chaosd.sandbox import scenarios
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import HASH_LABEL, REPLICA_SETS, REVISION_LABEL, template_hash
from chaosd.sandbox.objects import Json, key_of, labels_of, thaw
from tools.fleet.services import CHARTS, Service, Trait, Volume

DEPLOYMENTS = "deployments.apps"
_BUILD = "example.com/build"
_PORT = scenarios.HTTP["containerPort"]


def install(cluster: Cluster, service: Service, *, opt_in: bool | None = True) -> None:
    """Create a service's objects."""
    place = (service.namespace, service.name)
    trait = service.design.trait
    scenarios.deployment(
        cluster, *place, service.replicas, opt_in=opt_in, labels={"team": service.owner}
    )
    release(cluster, service)
    if trait is not Trait.WORKER:
        scenarios.service(cluster, *place)
    if trait is Trait.TIGHT_BUDGET:
        scenarios.pdb(cluster, *place, max_unavailable=0)


def release(cluster: Cluster, service: Service) -> None:
    """Give it a new template. Its pods mostly stay, because 25,000 rollouts would take too long."""
    with cluster.edit(DEPLOYMENTS, service.namespace, service.name) as deployment:
        meta = deployment["metadata"]
        meta.setdefault("annotations", {}).update(_annotations(service))
        if chart := service.design.chart:
            version = "1.4.2" if CHARTS[chart] in service.weaknesses else "1.5.0"
            meta["labels"]["helm.sh/chart"] = f"{chart}-{version}"
        old_spec = deployment["spec"]["template"]["spec"]
        deployment["spec"]["template"]["spec"] = new_spec = old_spec | _pod_spec(service)
    if new_spec == old_spec:  # otherwise it is rolled out
        count_release(cluster, service.namespace, service.name)


def count_release(cluster: Cluster, namespace: str, name: str) -> None:
    """Give a Deployment a new template, and mark its pods as made from it, so that they stay."""
    with cluster.edit(DEPLOYMENTS, namespace, name) as deployment:
        annotations = deployment["spec"]["template"]["metadata"].setdefault("annotations", {})
        annotations[_BUILD] = str(int(annotations.get(_BUILD, 0)) + 1)
    for part in cluster.dependents_of(deployment["metadata"]["uid"], REPLICA_SETS):
        template = thaw(deployment["spec"]["template"])
        template["metadata"]["labels"][HASH_LABEL] = labels_of(part)[HASH_LABEL]
        for pod in cluster.dependents_of(part["metadata"]["uid"], "pods"):
            with cluster.edit("pods", *key_of(pod)) as edited:
                edited["metadata"]["labels"][REVISION_LABEL] = template_hash(template)


def _annotations(service: Service) -> dict[str, str]:
    design = service.design
    annotations = {} if design.trait in (Trait.WORKER, Trait.MESH) else {CHECK_PATH: "/status"}
    if design.actions:
        annotations[ACTIONS] = ", ".join(design.actions)
    if design.trait is Trait.BAD_ANNOTATION:
        annotations[ACTIONS] = "evict, restart"
    return annotations


def _pod_spec(service: Service) -> Json:
    main: Json = {"name": "app", "image": f"sandbox/{service.name}:1"}
    spec: Json = {"containers": [main], "terminationGracePeriodSeconds": 30}
    if volume := service.volume:
        source = {"emptyDir": {}} if volume is Volume.EMPTY_DIR else {"hostPath": {"path": "/srv"}}
        spec["volumes"] = [{"name": "local", **source}]
        is_read_only = volume is Volume.READ_ONLY_HOST_PATH
        main["volumeMounts"] = [{"name": "local", "mountPath": "/srv", "readOnly": is_read_only}]
    if service.design.trait is Trait.WORKER:
        return spec
    main["ports"] = [dict(scenarios.HTTP)]
    if STAYS_IN_SERVICE in service.weaknesses:
        main["readinessProbe"] = {"tcpSocket": {"port": _PORT}}
    else:
        main["readinessProbe"] = {"httpGet": {"path": "/ready", "port": _PORT}, "periodSeconds": 5}
    if READY_TOO_EARLY not in service.weaknesses:
        main["startupProbe"] = {"httpGet": {"path": "/started", "port": _PORT}}
    if DROPS_CONNECTIONS not in service.weaknesses:
        main["lifecycle"] = {"preStop": {"sleep": {"seconds": 10}}}
        spec["terminationGracePeriodSeconds"] = 40
    if service.design.trait is Trait.MESH:
        spec["containers"].append({"name": "istio-proxy", "image": "istio/proxyv2:1.27"})
    return spec
