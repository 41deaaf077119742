"""Frozen containers: their helpers, their probes, and what happens when either side dies."""

import json
from typing import Any

import pytest

from chaosd.sandbox.freeze_helpers import kill_helper
from chaosd.sandbox.objects import Json, is_ready
from tests.sandbox.freezes import HTTP, container, freeze, pod, send, web
from tests.sandbox.support import PODS, World
from tests.support import scenarios


def ended(world: World, helper: str) -> tuple[int, Any]:
    state = container(world, helper)["state"]["terminated"]
    return state["exitCode"], json.loads(state["message"])


def is_frozen(world: World) -> bool:
    return bool(world.cluster.freezer.frozen(world.clock.now()))


def test_a_freeze_is_ready_while_it_holds_and_reports_its_times() -> None:
    world = web()
    freeze(world)
    world.pass_time(59)
    assert is_frozen(world)
    assert is_ready(pod(world, "freeze"))
    world.pass_time(1)
    assert not is_frozen(world)
    assert not is_ready(pod(world, "freeze"))
    code, report = ended(world, "freeze")
    assert (code, report["heldSeconds"], report["endedBy"]) == (0, 60, "hold")


@pytest.mark.parametrize(
    ("probe", "earliest", "latest"),
    [
        (HTTP, 21, 31),
        ({**HTTP, "periodSeconds": 2, "failureThreshold": 2}, 3, 5),
        ({**HTTP, "periodSeconds": 2, "timeoutSeconds": 5}, 15, 17),
        ({"exec": {"command": ["pg_isready"]}}, 21, 31),
    ],
)
def test_a_probe_that_calls_the_program_notices_a_freeze(
    probe: Json, earliest: int, latest: int
) -> None:
    world = web(readinessProbe=probe)
    freeze(world)
    world.pass_time(earliest - 0.01)
    assert is_ready(pod(world))
    world.pass_time(latest - earliest + 0.01)
    assert not is_ready(pod(world))
    world.pass_time(70 - latest)
    assert is_ready(pod(world))


@pytest.mark.parametrize(
    "probes",
    [
        {},
        {"readinessProbe": {"tcpSocket": {"port": 80}}},
        {"readinessProbe": {"exec": {"command": ["sh", "-c", "cat /tmp/ready"]}}},
    ],
)
def test_other_probes_never_notice(probes: Json) -> None:
    world = web(**probes)
    before = pod(world)
    freeze(world, 300)
    world.pass_time(400)
    assert pod(world) == before


def test_liveness_restarts_a_frozen_container_after_the_grace_period() -> None:
    world = web(livenessProbe=HTTP)
    conditions = pod(world)["status"]["conditions"]
    freeze(world, 120)
    world.pass_time(50)
    assert container(world)["restartCount"] == 0
    world.pass_time(12)
    assert container(world)["restartCount"] == 1
    assert pod(world)["status"]["conditions"] == conditions
    assert not is_frozen(world)
    assert ended(world, "freeze")[1]["endedBy"] == "containerEnded"


def test_a_pending_sigterm_arrives_with_the_thaw() -> None:
    world = web(livenessProbe=HTTP)
    freeze(world, 40)
    world.pass_time(39)
    assert container(world)["restartCount"] == 0
    world.pass_time(1)
    assert container(world)["restartCount"] == 1


@pytest.mark.parametrize("grace", [0, 5])
def test_a_deleted_helper_thaws_within_a_second(grace: int) -> None:
    world = web()
    freeze(world)
    world.pass_time(10)
    world.ok("DELETE", f"{PODS}/freeze", {"gracePeriodSeconds": grace})
    world.pass_time(1)
    assert not is_frozen(world)
    world.pass_time(1)
    assert not pod(world, "freeze")


def test_a_killed_helper_leaves_the_pod_frozen_until_a_thaw() -> None:
    world = web(readinessProbe=HTTP)
    freeze(world)
    kill_helper(world.cluster, "shop", "freeze", "OOMKilled")
    code, report = ended(world, "freeze")
    assert (code, sorted(report)) == (137, ["processes", "stoppedAt"])
    world.ok("DELETE", f"{PODS}/freeze")
    world.pass_time(3600)
    assert is_frozen(world)
    send(world, "thaw")
    assert not is_frozen(world)
    assert ended(world, "thaw")[1]["processes"] == 1
    world.pass_time(10)
    assert is_ready(pod(world))


def test_a_helper_that_is_cut_off_thaws_by_its_own_clock() -> None:
    world = web()
    freeze(world)
    scenarios.set_node_ready(world.cluster, "node-0", False)
    world.pass_time(100)
    assert not is_frozen(world)
    assert "running" in container(world, "freeze")["state"]
    scenarios.set_node_ready(world.cluster, "node-0", True)
    world.pass_time(1)
    assert ended(world, "freeze")[1]["heldSeconds"] == 60


def test_a_thaw_outlasts_a_late_freeze() -> None:
    world = web()
    send(world, "thaw", "--until", freeze(world, start=40))
    world.pass_time(30)
    assert not is_frozen(world)
    assert ended(world, "freeze")[1]["endedBy"] == "resumed"
    assert "running" in container(world, "thaw")["state"]
    world.pass_time(11)
    assert ended(world, "thaw")[0] == 0


@pytest.mark.parametrize(("hold", "seconds"), [(300, 30), (10, 10)])
def test_a_deleted_pod_ends_with_its_grace_period_or_its_thaw(hold: int, seconds: int) -> None:
    world = web()
    uid = pod(world)["metadata"]["uid"]
    freeze(world, hold)
    world.ok("DELETE", f"{PODS}/web-0")
    world.pass_time(seconds - 0.1)
    assert pod(world)["status"]["phase"] == "Running"
    world.pass_time(4)
    assert pod(world)["metadata"]["uid"] != uid
    assert not is_frozen(world)


@pytest.mark.parametrize(("hold", "start", "code"), [(301, 0, 2), (60, 100, 3)])
def test_a_freeze_that_is_too_long_or_too_late_stops_nothing(
    hold: int, start: int, code: int
) -> None:
    world = web()
    freeze(world, hold, start=start)
    world.pass_time(100)
    assert container(world, "freeze")["state"]["terminated"]["exitCode"] == code
    assert world.cluster.freezer.log == []
