"""With a witness, chaosd gives the answer of an independent client, or else it doesn't kill."""

from __future__ import annotations

import os
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.e2e.cluster import Cluster
from tests.e2e.release import new_release
from tests.e2e.stores.scenes import SCENES, SYNCHRONOUS_SCENES, Scene
from tests.e2e.stores.stage import Stage, policies

pytestmark = pytest.mark.full
_SCENES_AT_ONCE = int(os.environ.get("E2E_SCENES_AT_ONCE", "6"))


def play(stage: Stage) -> list[str]:
    """Play a scene, and return what went wrong."""
    errors = []
    try:
        for outcome in stage.play():
            print(outcome.as_row())
            if file := os.environ.get("E2E_OUTCOMES"):
                with Path(file).open("a") as rows:
                    rows.write(outcome.as_row() + "\n")
            if found := [*outcome.find_errors()]:
                errors.append(f"{'; '.join(found)}\n{outcome}\n{stage.logs()}")
    except AssertionError as error:
        errors.append(f"{error}\n{stage.logs()}")
    return errors


class Rounds:
    """Plays scenes in rounds: a store that starts or ends would take CPU from measured ones."""

    def __init__(self, stages: dict[Scene, Stage]) -> None:
        self._stages = stages
        self._results: dict[Scene, Future[list[str]]] = {}

    def errors_of(self, scene: Scene) -> list[str]:
        while scene not in self._results:
            self._play_next()
        return self._results[scene].result()

    def _play_next(self) -> None:
        scenes = [scene for scene in self._stages if scene not in self._results][:_SCENES_AT_ONCE]
        with ThreadPoolExecutor(len(scenes)) as pool:
            self._results |= {scene: pool.submit(play, self._stages[scene]) for scene in scenes}
        for scene in scenes:
            self._stages[scene].place.remove()


@pytest.fixture(scope="module")
def rounds(
    cluster: Cluster, request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Rounds]:
    """The scenes of all selected tests, under one chaosd."""
    tests = [item for item in request.session.items if "rounds" in item.fixturenames]
    scenes = [test.callspec.params["scene"] for test in tests]
    with ExitStack() as stack:
        chaosd = stack.enter_context(new_release(cluster, tmp_path_factory.mktemp("stores")))
        stages = {scene: Stage(chaosd, scene) for scene in scenes}
        for stage in stages.values():
            stage.place.create()
            stack.callback(stage.place.remove)
        namespaces = [stage.place.namespace for stage in stages.values()]
        chaosd.install(chaosd.live(*policies(chaosd, namespaces)))
        yield Rounds(stages)


@pytest.mark.parametrize("scene", [*SYNCHRONOUS_SCENES, *SCENES], ids=lambda scene: scene.name)
def test_scene(rounds: Rounds, scene: Scene) -> None:
    errors = rounds.errors_of(scene)
    assert not errors, "\n\n".join(errors)
