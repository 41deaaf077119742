"""Kinds of placement in three zones, and how many replacements stay Pending without the last."""

from typing import Any

from chaosd.risks.cluster import HOSTNAME, ZONE
from chaosd.risks.pod_template import PREFERRED, REQUIRED
from tests.contract.manifests import Json, deployment, pod, stateful_set

NAMESPACE = "zones"
ZONES = ("zone-a", "zone-b", "zone-c")
FAILING = ZONES[-1]
POOL = "example.com/zones"
"""The label of the three nodes."""
VOLUME = "zones-disk"
PENDING = {
    "hard": 1,
    "min-domains": 1,
    "revisions": 2,
    "all-domains": 1,
    "apart-by-zone": 1,
    "apart-by-node": 1,
    "pinned": 2,
    "together": 2,
    "disk": 1,
    "host-port": 1,
    "large": 1,
}
PATCHED = {"hard", "min-domains", "revisions", "huddled"}
_HELD = ("together", "stateful")
"""Their deleted pods stay Terminating, as on an unreachable node. For others it changes nothing."""


def selector(name: str) -> Json:
    return {"matchLabels": {"app": name}}


def spread(name: str, **changes: Any) -> Json:
    """The part of a pod's spec with a hard spread by zone."""
    hard = {"topologyKey": ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    return {"topologySpreadConstraints": [{**hard, "labelSelector": selector(name), **changes}]}


def terms(name: str, key: str) -> Json:
    """A required affinity or anti-affinity to the pods of a workload."""
    return {REQUIRED: [{"topologyKey": key, "labelSelector": selector(name)}]}


def in_zones(*zones: str) -> Json:
    return {"matchExpressions": [{"key": ZONE, "operator": "In", "values": list(zones)}]}


def list_manifests(image: str, node_memory: int) -> list[Json]:
    """Everything to create. ``node_memory`` is what a node can allocate, in bytes."""
    honor = {"nodeTaintsPolicy": "Honor"}
    two_zones = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [in_zones(*ZONES[1:])]}}}
    drawn = {"nodeAffinity": {PREFERRED: [{"weight": 100, "preference": in_zones(FAILING)}]}}
    every_zone = spread("all-domains", nodeAffinityPolicy="Ignore", **honor)
    claim = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    workloads = [
        deployment("hard", 3, **spread("hard")),
        deployment("honor", 3, **spread("honor", **honor)),
        deployment("min-domains", 3, **spread("min-domains", minDomains=3, **honor)),
        deployment("soft", 3, **spread("soft", whenUnsatisfiable="ScheduleAnyway")),
        deployment("skew-two", 3, **spread("skew-two", maxSkew=2)),
        deployment("revisions", 6, **spread("revisions", matchLabelKeys=["pod-template-hash"])),
        deployment("two-zones", 2, affinity=two_zones, **spread("two-zones", **honor)),
        deployment("all-domains", 2, affinity=two_zones, **every_zone),
        deployment("apart-by-zone", 3, affinity={"podAntiAffinity": terms("apart-by-zone", ZONE)}),
        deployment(
            "apart-by-node", 3, affinity={"podAntiAffinity": terms("apart-by-node", HOSTNAME)}
        ),
        deployment("pinned", 2, nodeSelector={ZONE: FAILING}),
        deployment("together", 2, affinity={"podAffinity": terms("together", ZONE), **drawn}),
        deployment("huddled", 2, affinity=drawn),
        deployment("disk", 1, volumes=[claim]),
        deployment("host-port", 3),
        deployment("large", 3),
        stateful_set("stateful", 3),
        pod("bare", nodeSelector={ZONE: FAILING}),
    ]
    for workload in workloads:
        _complete(workload, image, node_memory)
    return [*_zonal_volume(), *workloads]


def _complete(workload: Json, image: str, node_memory: int) -> None:
    name = workload["metadata"]["name"]
    template = workload["spec"].get("template", workload)
    spec = template["spec"]
    spec["nodeSelector"] = {**spec.get("nodeSelector", {}), POOL: "true"}
    spec["terminationGracePeriodSeconds"] = 1
    container = spec["containers"][0]
    container |= {"image": image, "command": ["nginx", "-c", "/srv/nginx.conf"]}
    if name == "host-port":
        container["ports"] = [{"containerPort": 18080, "hostPort": 18080}]
    if name == "large":
        container["resources"] = {"requests": {"memory": str(node_memory * 51 // 100)}}
    if name == "stateful":
        spec |= spread(name)
    if name in _HELD:  # kwok heeds the finalizer, and a kubelet the sleep
        template["metadata"]["finalizers"] = ["example.com/hold"]
        spec["terminationGracePeriodSeconds"] = 120
        container["lifecycle"] = {"preStop": {"sleep": {"seconds": 120}}}


def _zonal_volume() -> list[Json]:
    size = {"storage": "1Mi"}
    common = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    volume = {
        **common,
        "capacity": size,
        "hostPath": {"path": "/tmp"},
        "claimRef": {"namespace": NAMESPACE, "name": "data"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [in_zones(FAILING)]}},
    }
    claim = {**common, "resources": {"requests": size}, "volumeName": VOLUME}
    return [
        {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
        for kind, name, spec in (
            ("PersistentVolume", VOLUME, volume),
            ("PersistentVolumeClaim", "data", claim),
        )
    ]
