"""Daemons of a scene that also measure failovers and bystanders."""

from datetime import timedelta
from typing import Any

from chaosd.api_client.cluster import ClusterClient
from chaosd.measure.aftermath.watch import Aftermath
from chaosd.schedule.times import Every
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene

SELDOM = Every(timedelta(days=300))
"""Each attempt is begun by the test."""


def measuring(scene: Scene, name: str = "a", **options: Any) -> Process:
    """A started process with the loop ``aftermath``. It reads before a kill without a thread."""
    return measure_aftermath(scene.process(name, without=("plan", "reload"), **options).start())


def measure_aftermath(process: Process) -> Process:
    """Add the loop ``aftermath`` to a started process."""
    aftermath = Aftermath(process.context, ClusterClient(process.connection.api), lambda do: do())
    process.context.instruments.bystanders = aftermath
    process.process.steps = {**process.process.steps, "aftermath": aftermath.step}
    process.wakes["aftermath"] = process.boot()
    return process
