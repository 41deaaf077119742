"""A smaller fleet for a shorter time. `make bench-fleet` plays the year."""

import pytest
from msgspec.structs import replace

from tools.benchmarks import bench_fleet
from tools.benchmarks.lab import SMALL, Lab
from tools.fleet.checks import MAX_FIX_WAIT
from tools.fleet.simulation import Fleet, read_live_file

pytestmark = pytest.mark.slow


def test_a_fleet_is_tested_from_gentle_to_harsh_and_its_fixes_are_confirmed():
    fleet = Fleet(50, chart_days=(7, 8, 9), fix_every=2).play(7)
    report = fleet.read_report()
    truth = fleet.play(5).truth()
    assert {hit.action for hit in truth.hits} == {"evict", "crash", "freeze"}
    assert truth.longest_eviction_wait() < fleet.day
    assert max(truth.lone_fix_waits(of_setup=True)) <= MAX_FIX_WAIT
    assert [min(waits) <= MAX_FIX_WAIT for waits in truth.chart_waits()] == [True] * 3
    assert [*truth.unearned_hits(), *truth.excluded_hits()] == []
    assert fleet.read_report().overview.fixed == truth.count_confirmed(truth.end) > 0
    assert truth.has_charts_first(report)
    without_one = replace(report.overview, causes=report.overview.causes[1:])
    assert not truth.has_charts_first(replace(report, overview=without_one))


def test_without_after_the_cluster_sees_unearned_failures():
    fleet = Fleet(20, file=read_live_file().replace(" after:", " # after:")).play(1)
    assert {hit.action for hit in fleet.truth().unearned_hits()} == {"crash", "freeze"}


@pytest.mark.realtime
def test_the_benchmark_runs_the_command_on_the_fleet_and_on_its_copies():
    with Lab(SMALL) as lab:
        figures = [*bench_fleet.measure(lab)]
    assert [figure.met for figure in figures if figure.unit == "lines"] == [True, True]
