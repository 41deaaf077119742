"""What keeps a component of the control plane from being crashed, as ``explain`` says it."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import COMPONENTS, Select
from chaosd.daemon.explain import TargetNotFoundError, WorkloadExplained, explain
from chaosd.k8s.selector import Selector
from chaosd.ledger.ledger import Ledger
from chaosd.reasons import Code
from chaosd.sandbox import elections, examples, heartbeats
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.static_pods import ROLE, static_pod
from chaosd.victims.rights import needed_permissions
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.control_plane import API_SERVER, SYSTEM, crashes, label, plane
from tests.support.scenes.helper_side import HELPER
from tests.support.scenes.scene import Scene, configured

OTHER = "kube-apiserver-cp-1"
type Change = Callable[[Cluster], object]


def explained(scene: Scene, target: str = "") -> WorkloadExplained:
    connection = scene.leader().connection
    (policy,) = explain(target, connection, scene.configuration, Ledger(), {"web": ()}, {}).policies
    assert not policy.unread
    (component,) = policy.workloads
    return component


def codes(component: WorkloadExplained) -> set[Code]:
    return {reason.code for reason in component.reasons}


def edit(kind: str, namespace: str, name: str, change: Callable[[Any], object]) -> Change:
    def apply(cluster: Cluster) -> None:
        with cluster.edit(kind, namespace, name) as item:
            change(item)

    return apply


def container(pod: str, **fields: object) -> Change:
    return edit("pods", SYSTEM, pod, lambda item: item["spec"]["containers"][0].update(fields))


def annotate(kind: str, namespace: str, name: str, key: str, value: str) -> Change:
    return edit(
        kind,
        namespace,
        name,
        lambda item: item["metadata"].setdefault("annotations", {}).update({key: value}),
    )


def failing_etcd(cluster: Cluster) -> None:
    static_pod(cluster, cluster.get("nodes", "", "cp-1") or {}, "etcd")


CHANGES: dict[str, tuple[Change, Code]] = {
    "no node opted in": (lambda c: label(c, "nodes", "", "cp-0", None), Code.NOT_OPTED_IN),
    "node's veto": (lambda c: label(c, "nodes", "", "cp-0", "false"), Code.VETOED),
    "pod's veto": (lambda c: label(c, "pods", SYSTEM, API_SERVER, "false"), Code.VETOED),
    "namespace's veto": (lambda c: label(c, "namespaces", "", SYSTEM, "no"), Code.VETOED),
    "do not disrupt": (
        annotate("nodes", "", "cp-0", "karpenter.sh/do-not-disrupt", "true"),
        Code.DO_NOT_DISRUPT,
    ),
    "other is down": (
        lambda c: scenarios.set_pod_ready(c, SYSTEM, OTHER, False),
        Code.NOT_ALL_READY,
    ),
    "a scheduler is down": (
        lambda c: scenarios.set_pod_ready(c, SYSTEM, "kube-scheduler-cp-1", False),
        Code.NOT_ALL_READY,
    ),
    "etcd is down": (failing_etcd, Code.NOT_ALL_READY),
    "node is down": (lambda c: scenarios.set_node_ready(c, "cp-1", False), Code.NODE_NOT_READY),
    "node is cordoned": (lambda c: cordon(c, "cp-1"), Code.UNSCHEDULABLE),
    "no heartbeat": (
        lambda c: c.remove(elections.LEASES, heartbeats.NODE_LEASES, "cp-1"),
        Code.STATUS_STALE,
    ),
    "clock is ahead": (
        edit(
            elections.LEASES,
            heartbeats.NODE_LEASES,
            "cp-1",
            lambda lease: lease["spec"].update(renewTime="2026-03-04T11:00:00.000000Z"),
        ),
        Code.STATUS_STALE,
    ),
    "upgrade": (container("kube-scheduler-cp-1", image="kube-scheduler:v1.38.0"), Code.ROLLOUT),
    "etcd inside": (container(API_SERVER, command=["etcd"]), Code.LOOKS_LIKE_ETCD),
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_fault_or_a_veto_spares_the_component(name: str) -> None:
    change, code = CHANGES[name]
    scene = plane()
    change(scene.cluster)
    component = explained(scene)
    assert code in codes(component)
    assert component.worth_a_line
    assert scene.processes[0].attempt().result == "skipped"


def test_only_the_instance_on_a_node_that_opted_in_can_be_the_victim() -> None:
    scene = plane()
    container(OTHER, image="mirror:5000/kube-apiserver-arm64:v1.37.4@sha256:1")(scene.cluster)
    component = explained(scene, "ControlPlane/kube-apiserver")
    assert component.victims == (f"{SYSTEM}/{API_SERVER}",)
    assert [reason.code for reason in component.pods[1].reasons] == [Code.NOT_OPTED_IN]


def test_a_pod_is_explained_by_its_own_name() -> None:
    component = explained(plane(), f"{SYSTEM}/{API_SERVER}")
    assert [pod.pod for pod in component.pods] == [f"{SYSTEM}/{API_SERVER}"]


def test_a_managed_cluster_has_nothing_to_kill() -> None:
    (reason,) = explained(plane(nodes=0)).reasons
    assert reason.code is Code.NO_STATIC_POD
    assert "managed cluster" in reason.detail


def test_a_node_that_has_just_died_is_still_ready_but_does_not_count() -> None:
    scene = plane()
    annotate("nodes", "", "cp-1", heartbeats.SILENT, "true")(scene.cluster)
    scene.run(16)
    scene.settle()
    assert codes(explained(scene)) == {Code.STATUS_STALE}


def test_a_third_node_without_its_instance_is_a_fault() -> None:
    scene = plane(nodes=3)
    scene.cluster.remove("pods", SYSTEM, "kube-apiserver-cp-2")
    assert codes(explained(scene)) == {Code.NOT_ALL_READY}


@pytest.mark.parametrize(
    ("victim", "missing"),
    [("kube-scheduler", "kube-apiserver"), ("kube-apiserver", "kube-controller-manager")],
)
def test_a_node_without_another_component_is_a_fault(victim: str, missing: str) -> None:
    """With kubeadm, a scheduler or controller manager needs the API server of its own node."""
    scene = plane(crashes(victim))
    cluster = scene.cluster
    elections.make_leader(cluster, cluster.get("pods", SYSTEM, "kube-scheduler-cp-0") or {})
    cluster.remove("pods", SYSTEM, f"{missing}-cp-1")
    details = [reason.detail for reason in explained(scene).reasons]
    assert details == [f"{missing} is missing on node cp-1"]
    assert scene.processes[0].attempt().result == "skipped"


def test_a_component_that_is_no_static_pod_anywhere_is_no_fault() -> None:
    scene = plane()
    for node in ("cp-0", "cp-1"):
        scene.cluster.remove("pods", SYSTEM, f"kube-scheduler-{node}")
    assert explained(scene).victims == (f"{SYSTEM}/{API_SERVER}",)


LOOK_ALIKES: dict[str, Change] = {
    "on a worker": edit("nodes", "", "cp-1", lambda node: node["metadata"]["labels"].pop(ROLE)),
    "no mirror": edit("pods", SYSTEM, OTHER, lambda pod: pod["metadata"]["annotations"].clear()),
    "no owner": edit("pods", SYSTEM, OTHER, lambda pod: pod["metadata"].pop("ownerReferences")),
    "of another node": edit(
        "pods", SYSTEM, OTHER, lambda pod: pod["metadata"]["ownerReferences"][0].update(uid="old")
    ),
    "same node": edit("pods", SYSTEM, OTHER, lambda pod: pod["spec"].update(nodeName="cp-0")),
    "other namespace": lambda cluster: cluster.remove("pods", SYSTEM, OTHER),
}


@pytest.mark.parametrize("name", LOOK_ALIKES)
def test_a_look_alike_pod_does_not_count_as_an_instance(name: str) -> None:
    scene = plane()
    host = scene.cluster.get("nodes", "", "cp-1") or {}
    static_pod(scene.cluster, host, "kube-apiserver", "shop")
    LOOK_ALIKES[name](scene.cluster)
    assert codes(explained(scene)) == {Code.TOO_FEW_REPLICAS}


def test_a_standby_is_not_crashed_in_place_of_the_leader() -> None:
    scene = plane(crashes("kube-scheduler"))
    leader = scene.cluster.get("pods", SYSTEM, "kube-scheduler-cp-1")
    elections.make_leader(scene.cluster, leader or {})
    assert codes(explained(scene)) == {Code.MEMBER_NOT_SELECTED, Code.NOT_OPTED_IN}


def test_without_an_election_no_scheduler_is_crashed() -> None:
    scene = plane(crashes("kube-scheduler"))
    scene.cluster.remove(elections.LEASES, SYSTEM, "kube-scheduler")
    assert codes(explained(scene)) == {Code.LEADER_UNKNOWN}


def test_a_policy_chooses_components_and_nodes() -> None:
    select = Select(nodes=Selector.parse("rack=a"), min_age=timedelta(0))
    assert Code.NODE_NOT_SELECTED in codes(explained(plane(crashes(select=select))))
    assert codes(explained(plane(), "ControlPlane/kube-scheduler")) == {Code.NAME_NOT_SELECTED}
    with pytest.raises(TargetNotFoundError, match="write kube-apiserver or"):
        explained(plane(), "ControlPlane/apiserver")


def test_it_needs_leases_and_helper_pods_and_nothing_that_removes_a_pod() -> None:
    needed = {
        (permission.namespace, permission.resource, verb)
        for permission in needed_permissions(plane().configuration, "chaosd")
        for verb in permission.verbs
        if permission.namespace not in (None, "chaosd")
    }
    assert needed == {
        (SYSTEM, elections.LEASES, "list"),
        (SYSTEM, "events", "create"),
        ("default", "endpointslices.discovery.k8s.io", "list"),
        (heartbeats.NODE_LEASES, elections.LEASES, "list"),
        *(("chaosd-helper", "pods", verb) for verb in ("create", "get", "delete", "list")),
    }


def test_without_the_permission_to_read_heartbeats_nothing_is_crashed() -> None:
    scene = plane()
    scene.fault(do="status", status=403, path=heartbeats.NODE_LEASES)
    assert [reason.code for reason in scene.leader().attempt().reasons] == [Code.FORBIDDEN]


def test_the_sandbox_has_a_victim_of_each_component() -> None:
    def fill(cluster: Cluster) -> None:
        cluster.remove("nodes", "", "node-1")  # the example has its own
        examples.control_plane(cluster)

    scene = Scene(configured(crashes(components=COMPONENTS), helper=HELPER), fill)
    scene.settle()
    connection = scene.leader().connection
    (policy,) = explain("", connection, scene.configuration, Ledger(), {"web": ()}, {}).policies
    assert [len(component.victims) for component in policy.workloads] == [1, 1, 1]
