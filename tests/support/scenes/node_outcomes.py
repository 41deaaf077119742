"""Scenes in which an action on a node ends early."""

from collections.abc import Callable

from tests.support.scenes.drains import begun, reboots
from tests.support.scenes.reboots import yard
from tests.support.scenes.scene import Scene


def budget_refuses_one_pod(scene: Scene) -> None:
    scene.fault(do="status", status=429, path="/pods/db-0/eviction$")


def after(trouble: Callable[[Scene], None], *, reboot: bool = True) -> Scene:
    scene, process = begun(yard, reboots() if reboot else None)
    trouble(scene)
    process.attempt(policy="nodes")
    scene.run(150)
    return scene
