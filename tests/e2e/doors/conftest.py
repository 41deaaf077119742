"""A stage for each test. With ``-rP``, pytest shows what chaosd and the client saw."""

import pytest

from tests.e2e.doors.stage import Stage
from tests.e2e.release import new_release


@pytest.fixture
def stage(chaosd):
    return Stage(chaosd)


@pytest.fixture
def play(cluster, referee, tmp_path):
    """Plays ``scene(stage)``, which yields its mismatches."""

    def play_once(scene):
        with new_release(cluster, tmp_path) as chaosd:
            return list(scene(Stage(chaosd)))

    return lambda scene: referee.play(lambda: play_once(scene))
