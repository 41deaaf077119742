"""Helper pods: what their program would do to machines and containers, and how that comes back."""

from datetime import timedelta
from typing import Any

import pytest

from chaosd.sandbox.objects import Json, find_condition, is_finished, is_ready, stamp
from chaosd.sandbox.services import SLICES
from tests.sandbox.support import PODS, World, make_world
from tests.support import scenarios

GONE_BOOT = "00000000-0000-4000-8000-000000000000"


@pytest.fixture
def world() -> World:
    """Two nodes with two pods of a Deployment each, settled."""
    world = make_world(nodes=2)
    scenarios.deployment(world.cluster, "shop", "web", 4)
    scenarios.settle(world.cluster)
    world.pass_time(60)
    return world


def node(world: World) -> Json:
    return world.cluster.get("nodes", "", "node-0") or {}


def boot_id(world: World) -> str:
    return str(node(world)["status"]["nodeInfo"]["bootID"])


def victim(world: World, on: str = "node-0") -> Json:
    return next(pod for pod in world.pods("web") if pod["spec"]["nodeName"] == on)


def status(pod: Json) -> Json:
    result: Json = pod["status"]["containerStatuses"][0]
    return result


def order(world: World, *what: str, start: float = 0, until: float = 60) -> list[str]:
    now = world.clock.now()
    first, last = now + timedelta(seconds=start), now + timedelta(seconds=until)
    return [*what, "--not-before", stamp(first), "--not-after", stamp(last)]


def helper(world: World, action: str, arguments: list[str]) -> None:
    container = {"name": "helper", "image": "chaosd:1", "args": arguments}
    labels = {"chaosd.io/helper": action}
    spec = {"nodeName": "node-0", "restartPolicy": "Never", "containers": [container]}
    body: dict[str, Any] = {"metadata": {"name": "h", "labels": labels}, "spec": spec}
    world.ok("POST", PODS, body)


def end(world: World) -> tuple[str, int, str]:
    """How the helper pod ended: its phase, exit code and message."""
    pod = world.cluster.get("pods", "shop", "h") or {}
    ended = status(pod)["state"]["terminated"]
    return pod["status"]["phase"], ended["exitCode"], ended.get("message", "")


def test_a_reboot(world: World) -> None:
    """The node goes away and comes back with another boot ID; its containers start again."""
    before, own, other = boot_id(world), victim(world), victim(world, "node-1")
    helper(world, "reboot", order(world, "reboot", "--boot-id", before))
    world.pass_time(6)
    assert find_condition(node(world), "Ready")["status"] == "Unknown"
    assert boot_id(world) == before
    assert not is_ready(victim(world))
    world.pass_time(30)
    assert is_ready(node(world))
    assert boot_id(world) != before
    after = victim(world)
    assert after["metadata"]["uid"] == own["metadata"]["uid"]
    assert is_ready(after)
    assert status(after)["restartCount"] == 1
    assert status(after)["containerID"] != status(own)["containerID"]
    assert status(after)["lastState"]["terminated"]["containerID"] == status(own)["containerID"]
    assert victim(world, "node-1") == other


def test_a_helper_that_runs_again_reboots_nothing(world: World) -> None:
    """The kubelet that came back has lost its status, so it runs it again: the boot ID differs."""
    before = boot_id(world)
    helper(world, "reboot", order(world, "reboot", "--boot-id", before))
    world.pass_time(60)
    now = boot_id(world)
    text = f"the machine has restarted: its boot ID is {now}"
    assert end(world) == ("Failed", 4, text)
    world.pass_time(600)
    assert boot_id(world) == now


def test_a_node_returns_without_its_helper_pod(world: World) -> None:
    """It was deleted while the machine was away."""
    before = boot_id(world)
    helper(world, "reboot", order(world, "reboot", "--boot-id", before))
    world.pass_time(6)
    world.ok("DELETE", f"{PODS}/h", {"gracePeriodSeconds": 0})
    world.pass_time(30)
    assert is_ready(node(world))
    assert boot_id(world) != before


def test_the_duration_of_a_reboot_can_be_set(world: World) -> None:
    """By an annotation on the node, as for pods."""
    with world.cluster.edit("nodes", "", "node-0") as item:
        item["metadata"]["annotations"] = {"sandbox.chaosd.io/reboot-seconds": "100"}
    helper(world, "reboot", order(world, "reboot", "--boot-id", boot_id(world)))
    world.pass_time(90)
    assert not is_ready(node(world))
    world.pass_time(30)
    assert is_ready(node(world))


def crash(world: World) -> None:
    """Crash the container of the victim; return at the moment when the helper has done so."""
    world.call("DELETE", f"{PODS}/h")
    identity = status(victim(world))["containerID"]
    helper(world, "crash", order(world, "crash", "--container-id", identity))
    while not is_finished(world.cluster.get("pods", "shop", "h") or {}):
        world.pass_time(0.1)
    bare = identity.removeprefix("sandbox://")
    assert end(world) == ("Succeeded", 0, f"killed the process of container {bare}")


def test_a_crash(world: World) -> None:
    """The pod looks healthy for a moment, leaves its Service, and gets a new container."""
    scenarios.service(world.cluster, "shop", "web")
    before = victim(world)
    crash(world)
    assert victim(world) == before
    world.pass_time(1)
    assert not is_ready(victim(world))
    [part] = world.cluster.all(SLICES, "shop")
    assert sum(endpoint["conditions"]["serving"] for endpoint in part["endpoints"]) == 3
    world.pass_time(1)
    after = victim(world)
    assert after["metadata"]["uid"] == before["metadata"]["uid"]
    assert status(after)["restartCount"] == 1
    assert status(after)["containerID"] not in ("", status(before)["containerID"])
    ended = status(after)["lastState"]["terminated"]
    assert (ended["exitCode"], ended["reason"]) == (137, "Error")
    assert ended["containerID"] == status(before)["containerID"]
    world.pass_time(5)
    assert is_ready(victim(world))
    assert sum(status(pod)["restartCount"] for pod in world.pods("web")) == 1


def test_further_crashes_meet_the_back_off(world: World) -> None:
    """It doubles, and is forgotten after ten quiet minutes."""
    crash(world)
    world.pass_time(10)
    for restarts, seconds in ((1, 10), (2, 20)):
        crash(world)
        world.pass_time(seconds)
        waiting = status(victim(world))
        assert waiting["state"]["waiting"]["reason"] == "CrashLoopBackOff"
        assert waiting["lastState"]["terminated"]["exitCode"] == 137
        assert waiting["restartCount"] == restarts
        world.pass_time(7)
        assert is_ready(victim(world))
    world.pass_time(600)
    crash(world)
    world.pass_time(7)
    assert is_ready(victim(world))


def test_a_crash_of_what_never_restarts(world: World) -> None:
    """Its pod fails."""
    spec = {"nodeName": "node-0", "restartPolicy": "Never"}
    scenarios.pod(world.cluster, "shop", "once", pod_spec=spec)
    world.pass_time(20)
    identity = status(world.cluster.get("pods", "shop", "once") or {})["containerID"]
    helper(world, "crash", order(world, "crash", "--container-id", identity))
    world.pass_time(10)
    once = world.cluster.get("pods", "shop", "once") or {}
    assert once["status"]["phase"] == "Failed"
    assert end(world)[:2] == ("Succeeded", 0)


@pytest.mark.parametrize(
    ("arguments", "code", "said"),
    [
        (["reboot", "--boot-id", GONE_BOOT], 4, "the machine has restarted"),
        (["crash", "--container-id", "a" * 64], 4, "no process of container"),
    ],
)
def test_a_target_that_does_not_match_is_left_alone(
    world: World, arguments: list[str], code: int, said: str
) -> None:
    """The helper fails and says why; nothing has changed."""
    before = node(world), [status(pod) for pod in world.pods("web")]
    helper(world, "reboot", order(world, *arguments))
    world.pass_time(20)
    assert end(world)[:2] == ("Failed", code)
    assert said in end(world)[2]
    assert (node(world), [status(pod) for pod in world.pods("web")]) == before


@pytest.mark.parametrize(
    ("start", "until", "said"),
    [(0, 1, "too late"), (600, 700, "too early"), (-100, -50, "too late")],
)
@pytest.mark.parametrize("action", ["reboot", "crash"])
def test_a_helper_does_nothing_outside_its_time_window(
    world: World, action: str, start: float, until: float, said: str
) -> None:
    """Neither before its time nor after it."""
    own = victim(world)
    what = {
        "reboot": ["reboot", "--boot-id", boot_id(world)],
        "crash": ["crash", "--container-id", status(own)["containerID"]],
    }
    helper(world, action, order(world, *what[action], start=start, until=until))
    world.pass_time(30)
    assert end(world)[:2] == ("Failed", 3)
    assert said in end(world)[2]
    assert victim(world) == own
    assert is_ready(node(world))


def test_a_helper_on_another_node_reaches_no_container_here(world: World) -> None:
    """A container's ID is looked for on the helper's own node."""
    identity = status(victim(world, "node-1"))["containerID"]
    helper(world, "crash", order(world, "crash", "--container-id", identity))
    world.pass_time(10)
    assert end(world)[1] == 4


def test_no_process_runs_outside_of_pods(world: World) -> None:
    """So an order to kill one ends as on a host without it, and the machine stays up."""
    before = boot_id(world)
    arguments = ("kill", "--program", "etcd", "--port", "2379", "--boot-id", before)
    helper(world, "kill", order(world, *arguments))
    world.pass_time(60)
    assert end(world) == ("Failed", 4, "no process etcd listens on TCP port 2379")
    assert boot_id(world) == before
