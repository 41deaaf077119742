"""The endurance benchmark tells a leak from a warm-up, and its parts fit today's chaosd."""

from datetime import timedelta

from chaosd.loading.load import FileSettings
from tests.evidence.kills import NOW
from tests.support.tables import named_rows
from tools.benchmarks.bench_endurance import Reading, judge_growth
from tools.benchmarks.busy_cluster import CONFIGURATION
from tools.benchmarks.skipping import SkippingClock


@named_rows(
    ("read", "missed"),
    {
        "warm-up": (lambda day: (70, 15, 12) if day < 3 else (90, 20, 20), []),
        "noise": (lambda day: (90 - day % 2, 22 - day % 2 * 2, 22 - day % 2 * 2), []),
        "memory": (lambda day: (90 + day, 20, 20), ["growth of memory"]),
        "threads": (lambda day: (90, 20 + day, 20), ["growth of threads"]),
        "sockets": (lambda day: (90, 20, 20 + day), ["growth of file descriptors"]),
    },
)
def test_a_leak_in_one_kill_of_a_hundred_misses_a_goal(read, missed):
    figures = judge_growth([Reading(100 * day, *read(day)) for day in range(1, 11)])
    assert [figure.what for figure in figures if not figure.met] == missed


def test_clocks_with_one_file_skip_together(tmp_path):
    ours, theirs = SkippingClock(tmp_path / "clock"), SkippingClock(tmp_path / "clock")
    now, boot = theirs.now(), theirs.boot()
    ours.skip(timedelta(hours=25))
    assert (theirs.now() - now).days == 1
    assert timedelta(seconds=theirs.boot() - boot).days == 1


def test_the_configuration_is_valid(tmp_path):
    file = tmp_path / "chaosd.yaml"
    file.write_text(CONFIGURATION.format(kills=100, digest="1" * 64))
    assert not FileSettings(file, {}, lambda: NOW).load().problems
