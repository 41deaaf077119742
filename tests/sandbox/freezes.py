"""A workload in the sandbox, and helper pods that freeze its containers."""

from datetime import timedelta

from chaosd.sandbox.objects import Json, stamp
from tests.sandbox.support import PODS, World, make_world
from tests.support import scenarios

HTTP = {"httpGet": {"port": 80}}


def web(**container: Json) -> World:
    world = make_world(nodes=1)
    scenarios.stateful_set(world.cluster, "shop", "web", 2, container=container)
    scenarios.settle(world.cluster)
    world.pass_time(60)
    return world


def pod(world: World, name: str = "web-0") -> Json:
    return world.cluster.get("pods", "shop", name) or {}


def container(world: World, name: str = "web-0") -> Json:
    status: Json = pod(world, name)["status"]["containerStatuses"][0]
    return status


def send(world: World, action: str, *options: str, victim: str = "web-0", start: int = 0) -> None:
    """Create a helper pod that is named after its action, and runs after `start` seconds."""
    arguments = [action, "--container-id", container(world, victim)["containerID"], *options]
    helper: Json = {"name": "helper", "args": arguments}
    if action == "freeze":
        helper["readinessProbe"] = {"tcpSocket": {"port": 8077}}
    metadata = {
        "name": action,
        "labels": {"chaosd.io/helper": action},
        "annotations": {"sandbox.chaosd.io/start-seconds": str(start)},
    }
    node = pod(world, victim)["spec"]["nodeName"]
    spec = {"nodeName": node, "restartPolicy": "Never", "containers": [helper]}
    world.ok("POST", PODS, {"metadata": metadata, "spec": spec})
    world.pass_time(0)


def freeze(world: World, hold: int = 60, victim: str = "web-0", start: int = 0) -> str:
    """Send a freeze helper, and return the end of its time window."""
    not_after = stamp(world.clock.now() + timedelta(seconds=40))
    window = ("--not-before", stamp(world.clock.now()), "--not-after", not_after)
    send(world, "freeze", "--hold", str(hold), *window, victim=victim, start=start)
    return not_after
