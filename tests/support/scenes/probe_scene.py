"""Scenes with probes whose results the test controls."""

from typing import Any

from chaosd.config.model import Configuration, OnFailure, Probe
from chaosd.probes.ask import EVERY, ProbeChecker, ProbeWatch
from chaosd.probes.judge import Reading, State
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured


class Monitoring(ProbeChecker):
    """Says what a test wants it to say."""

    state = State.HOLDS

    def ask(self, configuration: Configuration, probe: Probe) -> Reading:
        return Reading(self.state, "0.2, expected < 0.01")


class Watched:
    """A scene with one process, whose probes are asked as its daemon would."""

    def __init__(self, scene: Scene, **options: Any) -> None:
        scene.settle()
        self.scene = scene
        self.monitoring = Monitoring()
        self.process = self.starts(**options)

    def starts(self, name: str = "a", **options: Any) -> Process:
        """A process that leads."""
        process = self.scene.leader(name=name, **options)
        self.watch = ProbeWatch(process.context, self.monitoring, lambda do: do())
        self.watch.step()
        return process

    def says(self, state: State, seconds: float = 2 * EVERY) -> None:
        """Let that be the answer for so long."""
        self.monitoring.state = state
        for _ in range(int(seconds / EVERY)):
            self.watch.step()
            self.scene.run(EVERY)


def probed(on_failure: OnFailure = "record") -> Configuration:
    probe = Probe(name="errors", query="errors", expect="< 0.01", on_failure=on_failure)
    return configured(probes=(probe,))
