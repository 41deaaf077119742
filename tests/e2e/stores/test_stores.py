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
_SCENES_AT_ONCE = int(os.environ.get("E2E_SCENES_AT_ONCE", "7"))


def play(stage: Stage) -> list[str]:
    """Play a scene, remove its store, and return what went wrong."""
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
    finally:
        stage.place.remove()
    return errors


@pytest.fixture(scope="module")
def played(
    cluster: Cluster, request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[dict[Scene, Future[list[str]]]]:
    """Play the scenes of all selected tests side by side, under one chaosd."""
    tests = [item for item in request.session.items if "played" in item.fixturenames]
    scenes = [test.callspec.params["scene"] for test in tests]
    with ExitStack() as stack:
        chaosd = stack.enter_context(new_release(cluster, tmp_path_factory.mktemp("stores")))
        stages = {scene: Stage(chaosd, scene) for scene in scenes}
        for stage in stages.values():
            stage.place.create()
            stack.callback(stage.place.remove)
        namespaces = [stage.place.namespace for stage in stages.values()]
        chaosd.install(chaosd.live(*policies(chaosd, namespaces)))
        pool = ThreadPoolExecutor(_SCENES_AT_ONCE)
        stack.callback(pool.shutdown, cancel_futures=True)
        yield {scene: pool.submit(play, stage) for scene, stage in stages.items()}


@pytest.mark.parametrize("scene", [*SYNCHRONOUS_SCENES, *SCENES], ids=lambda scene: scene.name)
def test_scene(played: dict[Scene, Future[list[str]]], scene: Scene) -> None:
    errors = played[scene].result()
    assert not errors, "\n\n".join(errors)
