"""How a deleted pod ends, and what a watch replays of it."""

from datetime import timedelta

import msgspec
import pytest

from chaosd.sandbox.objects import Json, field, find_condition, is_ready, stamp
from chaosd.sandbox.pods import IMAGE_MISSING, ON_SIGTERM, STOP, UNREADY_ON_SHUTDOWN
from chaosd.sandbox.services import SLICES
from tests.sandbox.support import PODS, World, make_world
from tests.support import scenarios
from tests.support.inprocess import InProcessTransport


def running(notes: Json, container: Json | None = None) -> World:
    """Pod shop/web behind a Service, with a grace period of 30 s."""
    world = make_world()
    scenarios.pod(world.cluster, "shop", "web", pod_annotations=notes, container=container or {})
    scenarios.service(world.cluster, "shop", "web")
    world.pass_time(10)
    return world


def sleeps(seconds: int) -> Json:
    return {"lifecycle": {"preStop": {"sleep": {"seconds": seconds}}}}


def exit_of(pod: Json) -> Json | None:
    state: Json | None = field(pod["status"]["containerStatuses"][0], "state.terminated")
    return state


def endpoints(world: World) -> list[Json]:
    [part] = world.cluster.all(SLICES, "shop")
    return [endpoint["conditions"] for endpoint in part["endpoints"] or ()]


def watch(world: World, version: str) -> list[Json]:
    query = {"watch": "true", "fieldSelector": "metadata.name=web", "resourceVersion": version}
    reply = InProcessTransport(world.api).send("GET", PODS, [*query.items()], {}, None, 5)
    assert reply.status == 200
    return [msgspec.json.decode(line) for line in reply.body.splitlines()]


EXEC_SLEEP = {"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", "sleep 5"]}}}}


@pytest.mark.parametrize(
    ("notes", "container", "seconds", "code"),
    [
        ({STOP: "1"}, {}, 1, 0),
        ({STOP: "90"}, {}, 30, 137),
        ({ON_SIGTERM: "ignore"}, {}, 30, 137),
        ({ON_SIGTERM: "die"}, sleeps(5), 5, 143),
        ({STOP: "1"}, EXEC_SLEEP, 6, 0),
        ({STOP: "1"}, sleeps(30), 31, 0),
        ({STOP: "3"}, sleeps(60), 32, 137),
    ],
)
def test_the_exit_code_shows_for_less_than_a_second(
    notes: Json, container: Json, seconds: int, code: int
) -> None:
    """The pod leaves its EndpointSlice when it exits. A hook never takes the last 2 s."""
    world = running(notes, container)
    exits = world.clock.now() + timedelta(seconds=seconds)
    world.ok("DELETE", f"{PODS}/web")
    world.pass_time(seconds - 0.1)
    assert exit_of(world.pod()) is None
    assert endpoints(world) == [{"ready": False, "serving": True, "terminating": True}]
    world.pass_time(0.2)
    ended = exit_of(world.pod()) or {}
    assert (ended["exitCode"], ended["finishedAt"]) == (code, stamp(exits))
    assert ended["reason"] == ("Error" if code else "Completed")
    assert world.pod()["status"]["phase"] == ("Failed" if code else "Succeeded")
    assert endpoints(world) == []
    world.pass_time(0.8)
    assert world.pods("web") == []


def test_a_readiness_probe_fails_during_a_long_shutdown() -> None:
    probe = {"httpGet": {"port": 80}, "periodSeconds": 2, "failureThreshold": 2}
    world = running({UNREADY_ON_SHUTDOWN: "true"}, {"readinessProbe": probe, **sleeps(10)})
    world.ok("DELETE", f"{PODS}/web")
    world.pass_time(3.9)
    assert is_ready(world.pod())
    world.pass_time(0.2)
    assert endpoints(world) == [{"ready": False, "serving": False, "terminating": True}]


def test_a_watch_replays_the_end_of_a_pod_for_five_minutes() -> None:
    """The kubelet's own deletion overwrites the grace period in the last events."""
    world = running({ON_SIGTERM: "ignore"})
    version = world.pod()["metadata"]["resourceVersion"]
    world.evict("web")
    world.pass_time(200)
    last = watch(world, version)[-1]
    assert last["type"] == "DELETED"
    assert field(exit_of(last["object"]), "exitCode") == 137
    assert last["object"]["metadata"]["deletionGracePeriodSeconds"] == 0
    assert find_condition(last["object"], "DisruptionTarget")["reason"] == "EvictionByEvictionAPI"
    world.pass_time(101)
    [error] = watch(world, version)
    assert (error["type"], error["object"]["code"]) == ("ERROR", 410)


def test_the_version_of_an_old_pod_is_too_old_to_watch_from() -> None:
    """Once other pods have changed since. The version of a list is always recent."""
    world = running({})
    scenarios.pod(world.cluster, "shop", "other")
    world.pass_time(3600)
    own = world.pod()["metadata"]["resourceVersion"]
    listed = world.ok("GET", PODS)["metadata"]["resourceVersion"]
    world.evict("web")
    world.pass_time(5)
    assert watch(world, own)[-1]["type"] == "ERROR"
    assert watch(world, listed)[-1]["type"] == "DELETED"


@pytest.mark.parametrize(
    ("notes", "grace", "reason"),
    [({}, 0, None), ({IMAGE_MISSING: "true"}, 30, "ContainerStatusUnknown")],
)
def test_ends_that_say_nothing_about_sigterm(notes: Json, grace: int, reason: str | None) -> None:
    """A forced deletion removes the pod before it exits. A container may never have run."""
    world = running(notes)
    version = world.pod()["metadata"]["resourceVersion"]
    world.ok("DELETE", f"{PODS}/web", {"gracePeriodSeconds": grace})
    world.pass_time(5)
    last = watch(world, version)[-1]
    assert last["type"] == "DELETED"
    assert field(exit_of(last["object"]), "reason") == reason
    assert find_condition(last["object"], "DisruptionTarget") == {}
