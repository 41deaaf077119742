"""Scenes in which a pod was just killed and its workload has to recover."""

from collections.abc import Callable
from typing import Any

from chaosd.config.model import Configuration, Limits
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from tests.support.scenes.scene import Scene, configured, policy

DEADLINE = 60  # seconds, as tests.support.scenes.scene.policy has it
ONE_AT_ONCE = configured(policy(), limits=Limits(concurrent=1))


def slow(start: float, stop: float = 0) -> Timings:
    """Pods that take so many seconds to become Ready, and to stop."""
    return Timings(schedule=(0, 0), start=(start, start), stop=(stop, stop))


def struck(
    fill: Callable[[Cluster], None],
    start: float = 0,
    stop: float = 0,
    configuration: Configuration = ONE_AT_ONCE,
    **slot: Any,
) -> Scene:
    """A scene in which one pod has just been killed."""
    scene = Scene(configuration, fill, slow(start, stop))
    scene.settle()
    assert scene.leader().attempt(**slot).result == "killed"
    return scene


def resize(scene: Scene, replicas: int) -> None:
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["spec"]["replicas"] = replicas
        item["metadata"]["generation"] += 1
