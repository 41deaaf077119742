"""The health of control planes that kubeadm didn't set up."""

import pytest

from chaosd.config.model import EtcdCluster
from chaosd.ledger.ledger import Verdict
from chaosd.sandbox.objects import set_condition
from chaosd.sandbox.static_pods import ROLE, control_plane_node, static_pod
from tests.support import scenarios
from tests.support.etcd import FakeEtcd, FakeMember
from tests.support.sandbox import Denial
from tests.support.scenes.control_plane import SYSTEM, plane, restarts
from tests.support.scenes.scene import Scene, changed, only


def is_spared(scene: Scene, code: str = "notAllReady") -> bool:
    ended = scene.leader().attempt()
    scene.run(10)
    assert restarts(scene) or code in str(ended.reasons[0])
    return not restarts(scene)


def declare_etcd(scene: Scene, *nodes: str) -> None:
    """Declare a healthy cluster with a member on each of these nodes."""
    members = {
        node: FakeMember(f"a{number}", node, f"http://192.0.2.{number}:2379")
        for number, node in enumerate(nodes)
    }
    scene.sandbox.etcd = FakeEtcd(members)
    cluster = EtcdCluster("main", tuple(each.client for each in members.values()), nodes=nodes)
    scene.file.write(changed(scene.configuration, etcd=(cluster,)), "with etcd")


def without_probes(*serving: str) -> Scene:
    scene = plane(more=lambda cluster: scenarios.endpoints(cluster, "default", "kubernetes", "::1"))
    for node in ("cp-0", "cp-1"):
        with scene.cluster.edit("pods", SYSTEM, f"kube-apiserver-{node}") as pod:
            del pod["spec"]["containers"][0]["readinessProbe"]
    serve(scene, *serving)
    scene.run(30)
    scene.settle()
    return scene


def serve(scene: Scene, *places: str) -> None:
    """Make these nodes or addresses the endpoints of the Service ``kubernetes``."""
    nodes = scene.cluster.all("nodes")
    ips = {node["metadata"]["name"]: node["status"]["addresses"][0]["address"] for node in nodes}
    with scene.cluster.edit("endpointslices.discovery.k8s.io", "default", "kubernetes") as item:
        item["endpoints"] = [{"addresses": [ips.get(place, place)]} for place in places]


@pytest.mark.parametrize(
    ("serving", "spared"),
    [("cp-0 cp-1", False), ("cp-0", True), ("192.0.2.1 192.0.2.2", False), ("192.0.2.1", True)],
)
def test_an_api_server_without_a_probe_must_be_an_endpoint(serving: str, spared: bool) -> None:
    assert is_spared(without_probes(*serving.split())) is spared


def test_unreadable_endpoints_prove_nothing() -> None:
    scene = without_probes("cp-0", "cp-1")
    scene.sandbox.api.access.deny(Denial("list", "discovery.k8s.io", "endpointslices"))
    assert is_spared(scene)


@pytest.mark.parametrize(
    ("serving", "verdict"), [("cp-0 cp-1", Verdict.RECOVERED), ("cp-1", Verdict.NOT_RECOVERED)]
)
def test_it_has_recovered_only_as_an_endpoint(serving: str, verdict: Verdict) -> None:
    scene = without_probes("cp-0", "cp-1")
    scene.leader().attempt()
    scene.run(24)  # the address of the dead process is still there
    serve(scene, *serving.split())
    scene.run(60)
    assert only(scene).verdict is verdict


@pytest.mark.parametrize("name", ["etcd-manager-main", "etcd-manager-events"])
@pytest.mark.parametrize("ready", [True, False])
def test_the_etcd_of_kops_must_be_ready(name: str, ready: bool) -> None:
    scene = plane(
        more=lambda cluster: static_pod(cluster, cluster.get("nodes", "", "cp-1") or {}, name)
    )
    with scene.cluster.edit("pods", SYSTEM, f"{name}-cp-1") as pod:
        pod["metadata"]["labels"] = {"k8s-app": name}
    scenarios.set_pod_ready(scene.cluster, SYSTEM, f"{name}-cp-1", ready)
    assert is_spared(scene) is not ready


@pytest.mark.parametrize("fault", [None, "Ready", "EtcdIsVoter", "unready pod", "no pod"])
def test_nodes_that_run_only_etcd_must_be_healthy(fault: str | None) -> None:
    def add_etcd_nodes(cluster) -> None:
        for name in ("e0", "e1", "e2"):
            has_pod = (name, fault) != ("e0", "no pod")
            control_plane_node(cluster, name, components=["etcd"] * has_pod)
            with cluster.edit("nodes", "", name) as node:
                del node["metadata"]["labels"][ROLE]
                node["metadata"]["labels"]["node-role.kubernetes.io/etcd"] = "true"

    scene = plane(more=add_etcd_nodes)
    declare_etcd(scene, "e0", "e1", "e2")
    if fault == "unready pod":
        scenarios.set_pod_ready(scene.cluster, SYSTEM, "etcd-e0", False)
    elif fault in ("Ready", "EtcdIsVoter"):
        with scene.cluster.edit("nodes", "", "e0") as node:
            set_condition(node, fault, "False", scene.now())
    assert is_spared(scene) is bool(fault)


@pytest.mark.parametrize(("declared", "is_crashed"), [(0, False), (2, False), (3, True)])
def test_each_pod_of_etcd_must_be_declared(declared: int, is_crashed: bool) -> None:
    nodes = ("cp-0", "cp-1", "cp-2")

    def add_etcd(cluster) -> None:
        for name in nodes:
            static_pod(cluster, cluster.get("nodes", "", name), "etcd")

    scene = plane(nodes=3, more=add_etcd)
    if declared:
        declare_etcd(scene, *nodes[:declared])
    assert is_spared(scene, "etcdUndeclared") is not is_crashed
