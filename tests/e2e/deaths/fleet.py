"""Workloads that meet a node's death in different ways, with their pods on chosen nodes."""

import json
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import HOSTNAME, Json, Workload
from tests.support.waiting import until

_HERE = Path(__file__).parent
_SCRIPTS = (*(_HERE / "scripts").glob("*.py"), _HERE.parent / "callers/image/witness.py")
_DNS_ADDRESS = "10.96.0.10"
_COREFILE = ".:53 {\n ready :8080\n forward . 10.200.0.1\n}\n"
SHORT_TOLERATIONS = [
    {"key": f"node.kubernetes.io/{key}", "effect": "NoExecute", "tolerationSeconds": 10}
    | {"operator": "Exists"}
    for key in ("unreachable", "not-ready")
]


def serve(*options: str) -> tuple[str, ...]:
    return ("python3", "/scripts/server.py", *options)


@dataclass(frozen=True)
class Member:
    """A workload with a pod on each of the ``nodes``, by number. Node 3 is the one that dies."""

    name: str
    nodes: tuple[int, ...]
    command: tuple[str, ...] = serve()
    path: str | None = "/"
    kind: str = "Deployment"
    pod: Json = field(default_factory=dict)
    notes: Json = field(default_factory=dict)
    pod_notes: Json = field(default_factory=dict)

    @property
    def is_dns(self) -> bool:
        return self.command[0] == "coredns"

    def namespace(self, shop: str) -> str:
        return "kube-system" if self.is_dns else shop

    def key(self, shop: str) -> str:
        return f"{self.namespace(shop)}/{self.kind}/{self.name}"

    def manifests(self, image: str) -> list[Json]:
        replicas, path = len(self.nodes), self.path
        described = Workload(self.name, self.command, replicas, kind=self.kind, check_path=path)
        workload, service = described.manifests(image, {}, opt_in=not self.is_dns)
        workload["metadata"]["annotations"] |= self.notes
        template = workload["spec"]["template"]
        template["metadata"] = template["metadata"] | {"annotations": self.pod_notes}
        template["spec"] |= {"volumes": [{"name": "scripts", "configMap": {"name": "scripts"}}]}
        template["spec"] |= {"terminationGracePeriodSeconds": 1, **self.pod}
        (container,) = template["spec"]["containers"]
        node = {"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}
        container |= {"env": [node], "volumeMounts": [{"name": "scripts", "mountPath": "/scripts"}]}
        container["readinessProbe"]["httpGet"]["path"] = "/ready"
        container["resources"]["requests"]["cpu"] = "30m"
        if self.kind == "StatefulSet":
            workload["spec"]["podManagementPolicy"] = "Parallel"
        if self.is_dns:
            template["metadata"]["labels"] = {"app": self.name, "k8s-app": "kube-dns"}
            ports = [{"name": "dns", "port": 53, "protocol": "UDP"}]
            service["spec"] |= {"clusterIP": _DNS_ADDRESS, "ports": ports}
        return [workload, service]


SPREAD = Member("spread", (3, 2, 1))
BOTH = Member("both", (3, 3))
QUICK = Member("quick", (3,), pod={"tolerations": SHORT_TOLERATIONS})
FRONT = Member("front", (2,), serve("--backend=spread"))
PATHLESS_FRONT = Member("front-bare", (2,), FRONT.command, path=None)
FIXED_FRONT = Member("front-fixed", (2,), serve("--backend=spread", "--timeout=0.5"))
DNS = Member("coredns", (3, 3), ("coredns", "-conf", "/scripts/Corefile"), path=None)
RESOLVER = Member(
    "resolver",
    (3, 2),
    serve("--lookup=kubernetes.default.svc.cluster.local."),
    pod={"dnsPolicy": "None", "dnsConfig": {"nameservers": [_DNS_ADDRESS]}},
)
STORE = Member("store", (3, 2, 1), kind="StatefulSet", notes={"chaosd.io/witness": "witness:http"})
WITNESS = Member(
    "witness",
    (1,),
    ("python3", "/scripts/witness.py", "store"),
    path=None,
    pod_notes={"chaosd.io/witness-for": "StatefulSet/store"},
)
CLIENTS = Member("clients", (1,), path=None)


def place(cluster: Cluster, shop: str, fleet: Sequence[Member]) -> None:
    """Start a fleet. Its pods are bound by hand, so that their replacements may go anywhere."""
    files = {path.name: path.read_text() for path in _SCRIPTS} | {"Corefile": _COREFILE}
    scripts = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "scripts"}}
    image = cluster.extra_image("deaths")
    cluster.kubectl("cordon", *cluster.workers)
    try:
        for namespace in {member.namespace(shop) for member in fleet}:
            own = (member for member in fleet if member.namespace(shop) == namespace)
            manifests = [manifest for member in own for manifest in member.manifests(image)]
            cluster.apply(namespace, [scripts | {"data": files}, *manifests])
        bindings = [binding for member in fleet for binding in _bind(cluster, shop, member)]
        items = {"apiVersion": "v1", "kind": "List", "items": bindings}
        cluster.kubectl("create", "--validate=false", "-f", "-", stdin=json.dumps(items))
    finally:
        cluster.kubectl("uncordon", *cluster.workers)
    for member in fleet:
        cluster.ready_pods(member.namespace(shop), f"app={member.name}", len(member.nodes))


def _bind(cluster: Cluster, shop: str, member: Member) -> list[Json]:
    namespace = member.namespace(shop)

    def read_waiting() -> list[Json] | None:
        pods = cluster.pods(namespace, f"app={member.name}")
        waiting = [pod for pod in pods if "nodeName" not in pod["spec"]]
        return waiting if len(waiting) == len(member.nodes) else None

    return [
        {
            "apiVersion": "v1",
            "kind": "Binding",
            "metadata": {"namespace": namespace, "name": pod["metadata"]["name"]},
            "target": {"name": cluster.workers[number - 1]},
        }
        for pod, number in zip(
            until(read_waiting, member.name, PATIENCE), member.nodes, strict=True
        )
    ]


def spread_over_nodes(cluster: Cluster, shop: str, member: Member) -> None:
    """Apply the fix that chaosd suggests for pods on one node, and let the scheduler place them.

    It may use only nodes 2 and 3, or else the next death might miss the workload.
    """
    pods = f"app={member.name}"
    rule = {"maxSkew": 1, "topologyKey": HOSTNAME, "whenUnsatisfiable": "ScheduleAnyway"}
    rule |= {"labelSelector": {"matchLabels": {"app": member.name}}}
    fixed = replace(member, pod={"topologySpreadConstraints": [rule]})
    until(lambda: not cluster.pods(shop, pods), "the old pods to go", PATIENCE)
    cluster.kubectl("cordon", cluster.workers[0])
    try:
        cluster.apply(shop, fixed.manifests(cluster.extra_image("deaths")))
        placed = cluster.ready_pods(shop, pods, len(member.nodes))
    finally:
        cluster.kubectl("uncordon", cluster.workers[0])
    assert {pod["spec"]["nodeName"] for pod in placed} == {*cluster.workers[1:]}


def connect_to_node(cluster: Cluster, shop: str, front: Member, node: str) -> None:
    """Make a frontend keep half of its connections to pods on this node."""
    (pod,) = cluster.ready_pods(shop, f"app={front.name}", 1)
    path = f"/api/v1/namespaces/{shop}/pods/{pod['metadata']['name']}:8080/proxy/connect/{node}"
    until(lambda: cluster.get_text(path), f"the connections of {front.name}", PATIENCE)


def remove_dns(cluster: Cluster) -> None:
    kinds = ("deployment/coredns", "service/coredns", "configmap/scripts")
    cluster.kubectl("-n", "kube-system", "delete", *kinds, "--ignore-not-found")
    until(lambda: not cluster.pods("kube-system", "app=coredns"), "the end of DNS", PATIENCE)
