"""Scenes in which a node is drained and rebooted."""

from typing import Any

from chaosd.config.model import Configuration
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import REBOOT as REBOOT_SECONDS
from tests.support.scenes.drains import begun as begun_drain
from tests.support.scenes.drains import reboots, with_helpers
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene


def yard(cluster: Cluster) -> None:
    """As in the tests of drains; a machine takes ten seconds to restart."""
    with_helpers(cluster)
    with cluster.edit("nodes", "", "n1") as item:
        item["metadata"].setdefault("annotations", {})[REBOOT_SECONDS] = "10"


def begun(configuration: Configuration | None = None, **options: Any) -> tuple[Scene, Process]:
    return begun_drain(yard, configuration or reboots(), **options)


def boot_id(scene: Scene) -> str:
    node = scene.cluster.get("nodes", "", "n1")
    assert node is not None
    return str(node["status"]["nodeInfo"]["bootID"])


def boots(scene: Scene) -> list[str]:
    """Every boot ID that n1 has from now on, as it changes."""
    seen = [boot_id(scene)]

    def look(change: Any) -> None:
        if change.resource == "nodes" and change.new and change.new["metadata"]["name"] == "n1":
            now = change.new["status"]["nodeInfo"]["bootID"]
            if now != seen[-1]:
                seen.append(now)

    scene.cluster.subscribe(look)
    return seen
