"""Scheduler and kubelets: pods are bound, start, become Ready, finish."""

from datetime import timedelta
from typing import Any

import pytest

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.objects import find_condition, is_ready, stamp
from chaosd.sandbox.pods import NEVER_READY, START
from tests.sandbox.support import MERGE, PODS, World, make_world
from tests.support import scenarios
from tests.support.clock import VirtualClock
from tests.support.tables import named_rows


def pod_named(world: World, name: str = "p") -> dict[str, Any]:
    pods = world.cluster.get("pods", "shop", name)
    assert pods is not None
    return pods


def test_a_pod_takes_time_to_become_ready() -> None:
    """Pending, bound, then Running and Ready after its start time."""
    world = make_world(nodes=1)
    scenarios.pod(world.cluster, "shop", "p", pod_annotations={START: "10"})
    world.controllers.step()
    assert pod_named(world)["status"]["phase"] == "Pending"
    world.pass_time(1)
    assert pod_named(world)["spec"]["nodeName"] == "node-0"
    world.pass_time(8)
    assert not is_ready(pod_named(world))
    world.pass_time(2)
    status = pod_named(world)["status"]
    assert status["phase"] == "Running"
    assert is_ready(pod_named(world))
    assert status["hostIP"] == "10.0.0.2"
    assert status["containerStatuses"][0]["containerID"].startswith("sandbox://")


def test_a_pod_with_a_readiness_probe_runs_before_it_is_ready() -> None:
    """Ready=False dates from its admission, and Ready=True from when the probe passed."""
    world = make_world(nodes=1)
    probed = {"readinessProbe": {"tcpSocket": {"port": 80}}}
    notes = {START: "10"}
    scenarios.pod(
        world.cluster, "shop", "p", node_name="node-0", pod_annotations=notes, container=probed
    )
    admitted = world.clock.now()
    world.pass_time(4)
    [container] = pod_named(world)["status"]["containerStatuses"]
    assert container["state"] == {"waiting": {"reason": "ContainerCreating"}}
    world.pass_time(5)
    assert pod_named(world)["status"]["phase"] == "Running"
    ready = find_condition(pod_named(world), "Ready")
    assert (ready["status"], ready["lastTransitionTime"]) == ("False", stamp(admitted))
    world.pass_time(60)
    ready = find_condition(pod_named(world), "Ready")
    passed = admitted + timedelta(seconds=10)
    assert (ready["status"], ready["lastTransitionTime"]) == ("True", stamp(passed))


def test_a_step_returns_its_next_due_time() -> None:
    """The returned time is when something happens, and never lies in the past."""
    world = make_world(nodes=1)
    scenarios.pod(world.cluster, "shop", "p", pod_annotations={START: "10"})
    steps = 0
    while (wake := world.controllers.step()) is not None:
        assert wake > world.clock.now()
        before = world.cluster.revision
        world.clock.set(wake)
        world.controllers.step()
        assert world.cluster.revision > before
        steps += 1
    assert steps == 2  # bound; running
    assert is_ready(pod_named(world))


@pytest.mark.parametrize("seed", [1, 2])
def test_delays_come_from_the_seed(seed: int) -> None:
    """Two clusters of one seed go the same way at the same times."""

    def history() -> list[tuple[object, ...]]:
        clock = VirtualClock()
        cluster = Cluster(clock.now, seed)
        result: list[tuple[object, ...]] = []
        cluster.subscribe(lambda change: result.append((clock.now(), change.resource, change.key)))
        scenarios.node(cluster, "node")
        scenarios.deployment(cluster, "shop", "web", 3)
        scenarios.pass_time(Controllers(cluster), clock, 60)
        return result

    assert history() == history()


@pytest.mark.parametrize("typo", ["soon", ""])
def test_a_typo_in_an_annotation_stops_nothing(typo: str) -> None:
    """The pod then starts in the usual time."""
    world = make_world(nodes=1)
    annotations = {"sandbox.chaosd.io/start-seconds": typo}
    scenarios.pod(world.cluster, "shop", "p", pod_annotations=annotations)
    world.pass_time(10)
    assert is_ready(pod_named(world))


def test_readiness_follows_the_annotation() -> None:
    """never-ready holds for starting and for running pods, and can be taken back."""
    world = make_world(nodes=1)
    scenarios.pod(world.cluster, "shop", "p", pod_annotations={NEVER_READY: "true"})
    world.pass_time(20)
    assert pod_named(world)["status"]["phase"] == "Running"
    assert not is_ready(pod_named(world))
    body = {"metadata": {"annotations": {"sandbox.chaosd.io/never-ready": None}}}
    world.ok("PATCH", f"{PODS}/p", body, MERGE)
    world.pass_time(1)
    assert is_ready(pod_named(world))
    scenarios.set_pod_ready(world.cluster, "shop", "p", False)
    world.pass_time(100)
    assert not is_ready(pod_named(world))
    scenarios.set_pod_ready(world.cluster, "shop", "p", True)
    assert is_ready(pod_named(world))


@named_rows(
    ("node", "pod_spec", "bound"),
    {
        "no constraints": ({}, {}, True),
        "selector matches": ({"labels": {"pool": "a"}}, {"nodeSelector": {"pool": "a"}}, True),
        "selector differs": ({"labels": {"pool": "a"}}, {"nodeSelector": {"pool": "b"}}, False),
        "tainted": ({"taints": [{"key": "k", "effect": "NoSchedule"}]}, {}, False),
        "soft taint": ({"taints": [{"key": "k", "effect": "PreferNoSchedule"}]}, {}, True),
        "tolerates the key": (
            {"taints": [{"key": "k", "effect": "NoSchedule"}]},
            {"tolerations": [{"key": "k", "operator": "Exists"}]},
            True,
        ),
        "tolerates another value": (
            {"taints": [{"key": "k", "value": "v", "effect": "NoExecute"}]},
            {"tolerations": [{"key": "k", "value": "w", "effect": "NoExecute"}]},
            False,
        ),
        "tolerates the value": (
            {"taints": [{"key": "k", "value": "v", "effect": "NoExecute"}]},
            {"tolerations": [{"key": "k", "value": "v", "effect": "NoExecute"}]},
            True,
        ),
        "full node": ({"pods": 0}, {}, False),
    },
)
def test_where_a_pod_may_run(node: dict[str, Any], pod_spec: dict[str, Any], bound: bool) -> None:
    """Node selectors, taints and tolerations, room."""
    world = make_world(nodes=0)
    scenarios.node(world.cluster, "only", **node)
    scenarios.pod(world.cluster, "shop", "p", pod_spec=pod_spec)
    world.pass_time(5)
    assert ("nodeName" in pod_named(world)["spec"]) is bound
    if not bound:
        assert find_condition(pod_named(world), "PodScheduled")["reason"] == "Unschedulable"


def test_a_waiting_pod_is_bound_when_a_node_comes() -> None:
    """Uncordoning wakes the scheduler."""
    world = make_world(nodes=1)
    with world.cluster.edit("nodes", "", "node-0") as node:
        node["spec"]["unschedulable"] = True
    scenarios.pod(world.cluster, "shop", "p")
    world.pass_time(60)
    assert "nodeName" not in pod_named(world)["spec"]
    with world.cluster.edit("nodes", "", "node-0") as node:
        del node["spec"]["unschedulable"]
    world.pass_time(10)
    assert is_ready(pod_named(world))


def test_replicas_spread_over_nodes() -> None:
    """Six pods on three nodes: two each."""
    world = make_world()
    scenarios.deployment(world.cluster, "shop", "web", 6)
    scenarios.settle(world.cluster)
    on = [pod["spec"]["nodeName"] for pod in world.pods("web")]
    assert sorted(on) == ["node-0", "node-0", "node-1", "node-1", "node-2", "node-2"]


def test_pods_of_a_node_that_is_not_ready() -> None:
    """They lose their readiness, can't stop, and come back with the node."""
    world = make_world(nodes=1)
    scenarios.pod(world.cluster, "shop", "p")
    scenarios.pod(world.cluster, "shop", "q")
    scenarios.settle(world.cluster)
    scenarios.set_node_ready(world.cluster, "node-0", False)
    world.ok("DELETE", f"{PODS}/q")
    world.pass_time(600)
    assert not is_ready(pod_named(world))
    assert pod_named(world, "q")["metadata"]["deletionTimestamp"]
    scenarios.set_node_ready(world.cluster, "node-0", True)
    world.pass_time(5)
    assert is_ready(pod_named(world))
    assert world.cluster.get("pods", "shop", "q") is None


def test_pods_of_a_node_that_is_gone_go_too() -> None:
    """The pod garbage collector."""
    world = make_world(nodes=1)
    scenarios.pod(world.cluster, "shop", "p")
    scenarios.settle(world.cluster)
    world.ok("DELETE", "/api/v1/nodes/node-0")
    world.pass_time(1)
    assert world.cluster.get("pods", "shop", "p") is None


def requesting(**requests: str) -> dict[str, Any]:
    return {"resources": {"requests": requests}}


@pytest.mark.parametrize(
    ("max_pods", "container", "reason", "numbers"),
    [
        (110, requesting(cpu="10m"), "OutOfcpu", "cpu, requested: 10, used: 8000, capacity: 8000"),
        (110, requesting(memory="33Gi"), "OutOfmemory", "used: 0, capacity: 34359738368"),
        (1, {}, "OutOfpods", "pods, requested: 1, used: 1, capacity: 1"),
    ],
)
def test_a_full_node_rejects_a_pod_that_names_it(
    max_pods: int, container: dict[str, Any], reason: str, numbers: str
) -> None:
    """The pod fails for good, without the status of any container."""
    world = make_world(nodes=0)
    scenarios.node(world.cluster, "full", pods=max_pods)
    scenarios.pod(world.cluster, "shop", "big", container=requesting(cpu="8"))
    world.pass_time(10)
    scenarios.pod(world.cluster, "shop", "p", node_name="full", container=container)
    world.pass_time(1)
    world.ok("DELETE", f"{PODS}/big")
    world.pass_time(60)
    status = pod_named(world)["status"]
    assert (status["phase"], status["reason"]) == ("Failed", reason)
    assert status["message"].endswith(numbers)
    assert "containerStatuses" not in status


def test_the_scheduler_waits_for_capacity() -> None:
    """A pod that terminates keeps its share until it has exited."""
    world = make_world(nodes=1)
    scenarios.pod(world.cluster, "shop", "big", container=requesting(cpu="8"))
    world.pass_time(10)
    scenarios.pod(world.cluster, "shop", "p", container=requesting(cpu="1"))
    world.ok("DELETE", f"{PODS}/big")
    world.pass_time(0.4)
    assert "Insufficient cpu" in find_condition(pod_named(world), "PodScheduled")["message"]
    world.pass_time(10)
    assert is_ready(pod_named(world))


def test_a_workload_that_names_a_full_node_gives_up() -> None:
    """Else the controllers would replace its pods without end."""
    world = make_world(nodes=1)
    pinned = {"nodeName": "node-0"}
    scenarios.deployment(
        world.cluster, "shop", "web", container=requesting(cpu="9"), pod_spec=pinned
    )
    world.pass_time(60)
    assert [pod["status"]["reason"] for pod in world.pods("web")] == ["OutOfcpu"] * 5
