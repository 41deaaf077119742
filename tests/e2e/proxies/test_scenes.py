"""Plays the selected scenes, several at once. With ``-rP``, pytest shows what everybody saw."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.proxies.scenes import SCENES
from tests.e2e.proxies.stage import Stage
from tests.e2e.release import new_release

pytestmark = pytest.mark.full

_SCENES_AT_ONCE = 6


def play(stage, name, say):
    application, script = SCENES[name]
    with stage.deploy(name, application, say) as workload:
        return list(script(workload))


@pytest.fixture(scope="module")
def stage(cluster, tmp_path_factory):
    with new_release(cluster, tmp_path_factory.mktemp("proxies")) as chaosd:
        stage = Stage(chaosd)
        stage.install()
        yield stage


@pytest.fixture(scope="module")
def first_plays(request, stage):
    """Each scene's future mismatches and its output, by name."""
    tests = [item for item in request.session.items if item.path == request.path]
    outputs = {test.callspec.params["name"]: [] for test in tests}
    threads = ThreadPoolExecutor(_SCENES_AT_ONCE)
    yield {
        name: (threads.submit(play, stage, name, output.append), output)
        for name, output in outputs.items()
    }
    threads.shutdown(cancel_futures=True)


@pytest.mark.parametrize("name", SCENES)
def test_chaosd_agrees_with_the_judges(name, stage, first_plays, referee):
    first_play, output = first_plays[name]
    try:
        referee.play(first_play.result, lambda: play(stage, name, output.append))
    finally:
        print(*output, sep="\n")
