"""The health of control planes that kubeadm didn't set up."""

from __future__ import annotations

import pytest

from chaosd.ledger.ledger import Verdict
from chaosd.sandbox.objects import set_condition
from chaosd.sandbox.static_pods import ROLE, control_plane_node, static_pod
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.scenes.control_plane import SYSTEM, plane, restarts
from tests.support.scenes.scene import Scene, only


def is_spared(scene: Scene, code: str = "notAllReady") -> bool:
    ended = scene.leader().attempt()
    scene.run(10)
    assert restarts(scene) or code in str(ended.reasons[0])
    return not restarts(scene)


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
    if fault == "unready pod":
        scenarios.set_pod_ready(scene.cluster, SYSTEM, "etcd-e0", False)
    elif fault in ("Ready", "EtcdIsVoter"):
        with scene.cluster.edit("nodes", "", "e0") as node:
            set_condition(node, fault, "False", scene.now())
    assert is_spared(scene) is bool(fault)
