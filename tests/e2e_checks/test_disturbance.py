"""Which scenes are played once more, and what is said of that."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.disturbance import Mismatch, Referee, count_seconds

LATE = Mismatch("late", "a stall")
WRONG = Mismatch("a loss was missed")


def test_a_scene_that_passes_is_played_once():
    Referee(pytest.fail).play(list, pytest.fail)


def test_a_wrong_answer_is_not_retried_even_in_a_disturbed_scene():
    with pytest.raises(AssertionError, match=WRONG.text):
        Referee(pytest.fail).play(lambda: [LATE, WRONG], pytest.fail)


def test_a_disturbed_scene_says_so_and_is_played_once_more():
    notes, plays = [], [[], [LATE]]
    Referee(notes.append).play(plays.pop)
    assert (notes, plays) == (["disturbed, and played once more: late (a stall)"], [])


@pytest.mark.parametrize(
    ("second", "error"),
    [(LATE, "disturbed twice"), (WRONG, WRONG.text)],
    ids=["disturbed", "wrong"],
)
def test_there_is_no_third_play(second, error):
    with pytest.raises(AssertionError, match=f"^{error}"):
        Referee([].append).play([[], [second], [LATE]].pop)


def test_overlapping_stalls_count_once():
    assert count_seconds([(8, 9), (0, 4), (1, 2), (3, 5)]) == 6


@pytest.mark.realtime
def test_the_summary_names_a_replay_under_xdist(tmp_path):
    (tmp_path / "test_it.py").write_text(
        "from tests.e2e.disturbance import Mismatch\n"
        "def test_scene(referee): referee.play(lambda: [Mismatch('late', 'a stall')], list)\n"
    )
    plugins = ("--disable-plugin-autoload", "-pxdist.plugin", "-ptests.e2e.conftest")
    command = [sys.executable, "-m", "pytest", *plugins, "-q", "-n1", f"--basetemp={tmp_path}/tmp"]
    environ = os.environ | {"PYTHONPATH": str(Path(__file__).parents[2])}
    output = subprocess.check_output(command, cwd=tmp_path, env=environ, text=True)
    assert output.count("test_scene: disturbed, and played once more: late (a stall)") == 1
