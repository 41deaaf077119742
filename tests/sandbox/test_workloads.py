"""Workloads keep as many pods of their template as they ask for."""

from collections.abc import Callable
from typing import Any

import pytest

from chaosd.sandbox.objects import controller_of, find_condition, is_deleting, is_ready, labels_of
from tests.sandbox.support import MERGE, PODS, STRATEGIC, World, make_world, shop
from tests.support import scenarios

APPS = "/apis/apps/v1/namespaces/shop"


def image(pod: dict[str, Any]) -> str:
    return str(pod["spec"]["containers"][0]["image"])


def roll(world: World, url: str) -> None:
    """Give a workload another image."""
    containers = [{"name": "main", "image": "sandbox/other:2"}]
    body = {"spec": {"template": {"spec": {"containers": containers}}}}
    world.ok("PATCH", url, body, STRATEGIC)


def test_a_deployment_owns_a_replica_set_that_owns_pods() -> None:
    """Names, hash labels and owner references as everywhere."""
    world = shop()
    replica_set = world.cluster.all("replicasets.apps", "shop")[0]
    hashed = labels_of(replica_set)["pod-template-hash"]
    assert replica_set["metadata"]["name"] == f"web-{hashed}"
    assert (controller_of(replica_set) or {})["name"] == "web"
    for pod in world.pods("web"):
        assert (controller_of(pod) or {})["uid"] == replica_set["metadata"]["uid"]
        assert labels_of(pod)["pod-template-hash"] == hashed
        assert pod["metadata"]["name"].startswith(f"web-{hashed}-")


def test_a_killed_pod_is_replaced_at_once_and_ready_later() -> None:
    """The replacement is made while the victim still stops; the status follows."""
    world = shop()
    victim = world.pod()["metadata"]["uid"]
    assert world.evict(world.pod()["metadata"]["name"]).status == 201
    world.controllers.step()
    assert len(world.pods("web")) == 5
    status = world.workload("deployments.apps", "web")["status"]
    assert (status["replicas"], status["readyReplicas"]) == (4, 3)
    world.pass_time(20)
    assert len(world.pods("web")) == 4
    assert victim not in [pod["metadata"]["uid"] for pod in world.pods("web")]
    assert world.workload("deployments.apps", "web")["status"]["readyReplicas"] == 4


@pytest.mark.parametrize("replicas", [0, 2, 7])
@pytest.mark.parametrize("kind", ["deployments", "statefulsets"])
def test_scaling(kind: str, replicas: int) -> None:
    """Up, down, to nothing; observedGeneration follows."""
    world = shop()
    scenarios.stateful_set(world.cluster, "shop", "cart", 4)
    world.pass_time(20)
    name = "web" if kind == "deployments" else "cart"
    world.ok("PATCH", f"{APPS}/{kind}/{name}", {"spec": {"replicas": replicas}}, MERGE)
    world.pass_time(20)
    assert len(world.pods(name)) == replicas
    result = world.workload(f"{kind}.apps", name)
    assert result["status"]["readyReplicas"] == replicas
    assert result["status"]["observedGeneration"] == result["metadata"]["generation"] == 2


@pytest.mark.parametrize(
    ("make", "kind"),
    [
        (scenarios.deployment, "deployments"),
        (scenarios.stateful_set, "statefulsets"),
        (scenarios.daemon_set, "daemonsets"),
    ],
)
def test_a_rollout_replaces_one_pod_at_a_time(make: Callable[..., Any], kind: str) -> None:
    """The next one goes when all are Ready again."""
    world = make_world()
    make(world.cluster, "shop", "it", **({} if kind == "daemonsets" else {"replicas": 3}))
    scenarios.settle(world.cluster)
    roll(world, f"{APPS}/{kind}/it")
    for _ in range(100):
        world.pass_time(0.5)
        assert sum(is_ready(pod) and not is_deleting(pod) for pod in world.pods("it")) >= 2
    assert {image(pod) for pod in world.pods("it")} == {"sandbox/other:2"}


def test_a_stateful_pod_comes_back_under_its_name() -> None:
    """With another UID, and not before the old one is gone."""
    world = make_world()
    scenarios.stateful_set(world.cluster, "shop", "cart", 3)
    scenarios.settle(world.cluster)
    old = world.pods("cart")[1]["metadata"]["uid"]
    world.ok("DELETE", f"{PODS}/cart-1")
    world.controllers.step()
    assert [pod["metadata"]["uid"] for pod in world.pods("cart")][1] == old
    world.pass_time(20)
    new = world.pods("cart")[1]
    assert new["metadata"]["name"] == "cart-1"
    assert new["metadata"]["uid"] != old
    assert is_ready(new)


def test_a_daemon_set_has_a_pod_on_every_node() -> None:
    """Also on a new one and on a cordoned one. A taint that comes later sends none away, but keeps
    a new one from coming."""
    world = make_world(nodes=2)
    with world.cluster.edit("nodes", "", "node-1") as node:
        node["spec"]["unschedulable"] = True
    scenarios.daemon_set(world.cluster, "shop", "agent")
    scenarios.settle(world.cluster)
    scenarios.node(world.cluster, "node-9")
    world.pass_time(20)
    with world.cluster.edit("nodes", "", "node-9") as node:
        node["spec"]["taints"] = [{"key": "k", "effect": "NoSchedule"}]
    world.pass_time(20)
    assert {pod["spec"]["nodeName"] for pod in world.pods("agent")} == {
        "node-0",
        "node-1",
        "node-9",
    }
    status = world.workload("daemonsets.apps", "agent")["status"]
    assert (status["desiredNumberScheduled"], status["numberReady"]) == (3, 3)
    for pod in world.pods("agent"):
        world.ok("DELETE", f"{PODS}/{pod['metadata']['name']}")
    world.pass_time(20)
    assert {pod["spec"]["nodeName"] for pod in world.pods("agent")} == {"node-0", "node-1"}


def test_a_job_keeps_its_pods_running() -> None:
    """As many at once as it says."""
    world = make_world()
    scenarios.job(world.cluster, "shop", "j", parallelism=2, completions=4)
    scenarios.settle(world.cluster)
    world.ok("DELETE", f"{PODS}/{world.pod('j')['metadata']['name']}")
    world.pass_time(20)
    assert [is_ready(pod) for pod in world.pods("j")] == [True, True]
    status = world.workload("jobs.batch", "j")["status"]
    assert (status["active"], status["ready"]) == (2, 2)


def test_a_custom_owner_brings_nothing_back_and_takes_its_pods_along() -> None:
    """No controller here makes them again, but the garbage collector knows custom kinds too."""
    world = make_world()
    foo = scenarios.custom_kind(world.cluster)
    owner = scenarios.custom(world.cluster, foo, "shop", "one")
    for name in ("one-0", "one-1"):
        scenarios.pod(world.cluster, "shop", name, owner=(foo, owner))
    scenarios.settle(world.cluster)
    world.ok("DELETE", f"{PODS}/one-0")
    world.pass_time(60)
    assert [pod["metadata"]["name"] for pod in world.cluster.all("pods")] == ["one-1"]
    world.ok("DELETE", "/apis/example.com/v1/namespaces/shop/foos/one")
    world.pass_time(10)
    assert world.cluster.all("pods") == []


@pytest.mark.parametrize("kind", ["statefulsets.apps", "deployments.apps"])
def test_a_workload_that_is_deleted_and_made_again_gets_its_pods(kind: str) -> None:
    """What the old one left is in the way at first, under the same names."""
    make = scenarios.stateful_set if kind == "statefulsets.apps" else scenarios.deployment
    world = make_world()
    for _ in range(2):
        make(world.cluster, "shop", "db", 3)
        world.pass_time(60)
        world.cluster.remove(kind, "shop", "db")
    make(world.cluster, "shop", "db", 3)
    world.pass_time(120)
    assert [is_ready(pod) for pod in world.cluster.all("pods")] == [True] * 3


def test_deleting_a_namespace_deletes_its_objects() -> None:
    """At once."""
    world = shop()
    world.ok("DELETE", "/api/v1/namespaces/shop")
    world.pass_time(10)
    assert world.call("GET", "/api/v1/namespaces/shop").status == 404
    assert world.cluster.all("pods", "shop") == []


def test_a_job_with_run_seconds_completes() -> None:
    """Two pods at once, then the third alone; one that is deleted on its way doesn't count."""
    world = make_world()
    scenarios.job(world.cluster, "shop", "j", parallelism=2, completions=3, run_seconds=60)
    world.pass_time(10)
    world.ok("DELETE", f"{PODS}/{world.pod('j')['metadata']['name']}")
    world.pass_time(45)
    assert "succeeded" not in world.workload("jobs.batch", "j")["status"]
    world.pass_time(30)
    status = world.workload("jobs.batch", "j")["status"]
    assert (status["succeeded"], status["active"], "conditions" in status) == (2, 1, False)
    world.pass_time(600)
    assert [pod["status"]["phase"] for pod in world.pods("j")] == ["Succeeded"] * 3
    job = world.workload("jobs.batch", "j")
    assert (job["status"]["succeeded"], job["status"]["active"]) == (3, 0)
    assert find_condition(job, "Complete")["status"] == "True"


def test_run_seconds_end_no_pod_of_a_deployment() -> None:
    world = make_world()
    scenarios.deployment(world.cluster, "shop", "web", run_seconds=1)
    world.pass_time(60)
    assert [is_ready(pod) for pod in world.pods("web")] == [True]


def test_schedule_seconds_keep_a_pod_without_a_node() -> None:
    world = make_world()
    slow = {"sandbox.chaosd.io/schedule-seconds": "40"}
    scenarios.deployment(world.cluster, "shop", "web", pod_annotations=slow)
    world.pass_time(39)
    assert "nodeName" not in world.pod()["spec"]
    world.pass_time(1)
    assert world.pod()["spec"]["nodeName"]
