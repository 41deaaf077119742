"""With a witness, chaosd gives the answer of an independent client, or else it doesn't kill."""

import os
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from tests.e2e.cluster import Cluster
from tests.e2e.disturbance import Mismatch, Referee
from tests.e2e.release import new_release
from tests.e2e.stores.scenes import SCENES, SYNCHRONOUS_SCENES, Scene
from tests.e2e.stores.stage import Stage, policies

pytestmark = pytest.mark.full
_SCENES_AT_ONCE = int(os.environ.get("E2E_SCENES_AT_ONCE", "6"))


def play(stage: Stage, start: Future[None]) -> list[Mismatch]:
    """Play a scene, and return what went wrong."""
    errors = []
    try:
        start.result()
        for outcome in stage.play():
            print(outcome.as_row())
            if file := os.environ.get("E2E_OUTCOMES"):
                with Path(file).open("a") as rows:
                    rows.write(outcome.as_row() + "\n")
            if found := [*outcome.find_mismatches()]:
                details = f"{outcome}\n{stage.logs()}"
                errors += [replace(mismatch, details=details) for mismatch in found]
    except AssertionError as error:
        errors.append(Mismatch(str(error), details=stage.logs()))
    return errors


class Rounds:
    """Plays scenes in rounds: a store that starts or ends would take CPU from measured ones."""

    def __init__(self, stages: dict[Scene, Stage]) -> None:
        self._stages = stages
        self._results: dict[Scene, Future[list[Mismatch]]] = {}

    def errors_of(self, scene: Scene) -> list[Mismatch]:
        while scene not in self._results:
            self._play_next()
        return self._results[scene].result()

    def _play_next(self) -> None:
        scenes = [scene for scene in self._stages if scene not in self._results][:_SCENES_AT_ONCE]
        with ThreadPoolExecutor(len(scenes)) as pool:
            starts = {scene: pool.submit(self._stages[scene].set_up) for scene in scenes}
        with ThreadPoolExecutor(len(scenes)) as pool:
            for scene, start in starts.items():
                self._results[scene] = pool.submit(play, self._stages[scene], start)
        for scene in scenes:
            self._stages[scene].place.remove()


@pytest.fixture(scope="module")
def rounds(
    cluster: Cluster, request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Rounds]:
    """The scenes of all selected tests, under one chaosd."""
    tests = [item for item in request.session.items if "rounds" in item.fixturenames]
    scenes = [test.callspec.params["scene"] for test in tests]
    with new_rounds(cluster, scenes, tmp_path_factory.mktemp("stores")) as staged:
        yield staged


@contextmanager
def new_rounds(cluster: Cluster, scenes: Sequence[Scene], folder: Path) -> Iterator[Rounds]:
    with ExitStack() as stack:
        chaosd = stack.enter_context(new_release(cluster, folder))
        stages = {scene: Stage(chaosd, scene) for scene in scenes}
        for stage in stages.values():
            stage.place.create()
            stack.callback(stage.place.remove)
        namespaces = [stage.place.namespace for stage in stages.values()]
        chaosd.install(chaosd.live(*policies(chaosd, namespaces)))
        yield Rounds(stages)


@pytest.mark.parametrize("scene", [*SYNCHRONOUS_SCENES, *SCENES], ids=lambda scene: scene.name)
def test_scene(
    cluster: Cluster, rounds: Rounds, referee: Referee, scene: Scene, tmp_path: Path
) -> None:
    def play_alone() -> list[Mismatch]:
        with new_rounds(cluster, [scene], tmp_path) as alone:
            return alone.errors_of(scene)

    referee.play(lambda: rounds.errors_of(scene), play_alone)
