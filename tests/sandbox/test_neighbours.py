"""Pods that elect a leader, depend on others, or flap."""

import pytest

from chaosd.sandbox import elections, health
from chaosd.sandbox.objects import Json, find_condition, is_ready, labels_of
from tests.sandbox.freezes import HTTP, container, freeze, pod, web
from tests.sandbox.support import PODS, World, make_world
from tests.support import scenarios

QUICK = {**HTTP, "periodSeconds": 2, "failureThreshold": 2}


def electing(annotations: dict[str, str]) -> World:
    """Three pods, of which web-0 leads."""
    world = make_world(nodes=1)
    scenarios.stateful_set(
        world.cluster, "shop", "web", 3, pod_annotations=annotations, stop_seconds=0
    )
    scenarios.settle(world.cluster)
    assert len(leaders(world)) == 1
    elections.make_leader(world.cluster, pod(world))
    world.pass_time(60)
    assert leaders(world) == ["web-0"]
    return world


def leaders(world: World) -> list[str]:
    pods = world.pods("web")
    return [item["metadata"]["name"] for item in pods if elections.is_leader(world.cluster, item)]


def lease(world: World) -> Json:
    spec: Json = world.cluster.all(elections.LEASES, "shop")[0]["spec"]
    return spec


def test_a_released_lease_is_empty_for_two_seconds() -> None:
    world = electing({elections.LEASE: "lock", elections.RELEASE_LEASE: "true"})
    assert lease(world)["holderIdentity"].startswith("web-0_")
    world.ok("DELETE", f"{PODS}/web-0")
    world.pass_time(1.9)
    assert lease(world)["holderIdentity"] == ""
    world.pass_time(0.1)
    assert len(leaders(world)) == 1


def test_a_lease_that_is_not_released_must_expire() -> None:
    world = electing({elections.LEASE: "lock"})
    before = lease(world)
    world.ok("DELETE", f"{PODS}/web-0")
    world.pass_time(13.9)
    assert lease(world) == before
    world.pass_time(7.1)
    after = lease(world)
    assert after["holderIdentity"] != before["holderIdentity"]
    world.pass_time(2)
    assert lease(world)["renewTime"] > after["renewTime"]


@pytest.mark.parametrize(("hold", "restarts"), [(10, 0), (40, 1)])
def test_a_thawed_leader_exits_if_it_was_replaced(hold: int, restarts: int) -> None:
    world = electing({elections.LEASE: "lock", elections.RELEASE_LEASE: "true"})
    freeze(world, hold)
    world.pass_time(hold + 9)
    assert (leaders(world) == ["web-0"]) is (restarts == 0)
    assert container(world)["restartCount"] == 0
    world.pass_time(60)
    assert container(world)["restartCount"] == restarts


def test_a_label_moves_after_the_failover_time() -> None:
    world = electing({elections.LEADER_LABEL: "role=primary", elections.FAILOVER: "7"})
    world.ok("DELETE", f"{PODS}/web-0")
    world.pass_time(6.9)
    assert leaders(world) == []
    world.pass_time(0.1)
    roles = sorted(labels_of(item)["role"] for item in world.pods("web"))
    assert roles == ["primary", "replica", "replica"]


def caller(world: World, annotations: dict[str, str], **probes: Json) -> None:
    scenarios.pod(world.cluster, "shop", "caller", pod_annotations=annotations, container=probes)
    world.pass_time(10)


@pytest.mark.parametrize(("needed", "ready"), [("1", True), ("2", False)])
def test_readiness_follows_a_dependency(needed: str, ready: bool) -> None:
    world = web()
    needs = {health.READINESS_NEEDS: "web", health.NEEDS_REPLICAS: needed}
    caller(world, needs, readinessProbe=QUICK)
    freeze(world, 20)
    world.pass_time(4)
    assert is_ready(pod(world, "caller")) is ready
    world.pass_time(18)
    assert is_ready(pod(world, "caller"))


def test_a_failing_liveness_probe_shows_only_in_the_restart_count() -> None:
    world = web()
    needs = {health.LIVENESS_NEEDS: "shop/web", health.NEEDS_REPLICAS: "2"}
    caller(world, needs, livenessProbe=QUICK)
    since = find_condition(pod(world, "caller"), "Ready")
    freeze(world, 4)
    world.pass_time(600)
    assert container(world, "caller")["restartCount"] == 1
    assert find_condition(pod(world, "caller"), "Ready") == since


@pytest.mark.parametrize("by", ["readiness", "restart"])
def test_flaps_are_the_same_whether_the_clock_runs_or_jumps(by: str) -> None:
    worlds = web(), web()
    for world in worlds:
        caller(world, {health.FLAP_EVERY: "100", health.FLAP_BY: by})
    before = pod(worlds[0], "caller")["status"]
    worlds[0].pass_time(2000)
    worlds[1].clock.advance(2000)
    worlds[1].controllers.step()
    after = pod(worlds[0], "caller")["status"]
    assert after == pod(worlds[1], "caller")["status"]
    assert (after["conditions"] == before["conditions"]) is (by == "restart")
    assert (8 < container(worlds[0], "caller")["restartCount"] < 32) is (by == "restart")
