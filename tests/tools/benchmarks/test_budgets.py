"""A budget fails when chaosd gets worse, and not when the machine does."""

import pytest

from tools.benchmarks.__main__ import BENCHMARKS, ONLY_GOALS
from tools.benchmarks.budgets import apply_budgets, misses_hard_goal, read_budgets, record_budgets
from tools.benchmarks.figures import Figure, keep_better, missed, over_budget


def run(limits, halt=1.0, peak=100, requests=20, slowness=1, scan=2.0):
    figures = [
        Figure("scan", scan * slowness, "s", at_most=1),
        Figure("  memory", peak, "MiB", at_most=128),
        Figure("  requests", requests, "requests", is_watched=True),
        Figure("  lines", scan, "lines"),
        Figure("  beside another run", scan, "s", 2.0, "that", is_watched=True),
        Figure("halt", halt * slowness, "s", 0.5 * slowness, "libraries", is_paired=True),
        Figure("  memory", 40, "MiB", at_most=128),
    ]
    return list(apply_budgets(figures, 50, limits))


@pytest.fixture
def limits(tmp_path):
    file = tmp_path / "budgets.json"
    file.write_text('{"other": {"kept": 1}}')
    record_budgets("it", run({}), file)
    assert read_budgets(file)["other"] == {"kept": 1}
    return read_budgets(file)["it"]


@pytest.mark.parametrize("slowness", [1, 3])
def test_a_missed_goal_is_listed_and_exceeds_no_budget(limits, slowness):
    results = {"it": run(limits, slowness=slowness)}
    assert over_budget(results) == []
    assert missed(results) == [f"it: scan: {2 * slowness} s, MISSED: at most 1"]


def test_a_time_that_is_not_paired_never_fails(limits):
    figures = run(limits, scan=200)
    assert over_budget({"it": figures}) == []
    assert not any(map(misses_hard_goal, figures))


def test_a_missed_goal_for_memory_fails(limits):
    assert [it.value for it in run(limits, peak=129) if misses_hard_goal(it)] == [129]


@pytest.mark.parametrize(
    ("worse", "name"),
    [
        ({"halt": 2.1}, "halt"),
        ({"peak": 115}, "scan / memory"),
        ({"requests": 23}, "scan / requests"),
    ],
)
def test_a_figure_that_gets_worse_is_named(limits, worse, name):
    (line,) = over_budget({"it": run(limits, **worse)})
    assert line.startswith(f"it: {name}: ")


def test_a_figure_without_a_recorded_budget_fails():
    assert len(over_budget({"it": run({})})) == 4


def test_only_what_is_worse_in_both_runs_counts(limits):
    both = keep_better(run(limits, halt=4, peak=120), run(limits, requests=30, peak=120))
    (line,) = over_budget({"it": both})
    assert "scan / memory" in line


def test_each_benchmark_has_budgets():
    recorded = {name for name, limits in read_budgets().items() if limits}
    assert recorded == set(BENCHMARKS) - set(ONLY_GOALS)
