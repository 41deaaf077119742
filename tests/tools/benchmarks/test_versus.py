"""The comparison with other programs keeps a start, a decision and idle time apart."""

import pytest

from tools.benchmarks.bench_versus import OURS, RELEASE, Costs, Reading, figures, split_costs
from tools.benchmarks.stock import BY_POD


def test_a_decision_costs_what_the_idle_twin_did_not_use():
    first = Reading(at=100, decisions=2, deciding=2.0, idle=1.5)
    last = Reading(at=400, decisions=6, deciding=5.0, idle=2.5)
    costs = Costs(start=1.3, decision=0.5, idle_hour=12, ready=0.9)
    assert split_costs(first, last, began=40, ready=0.9) == pytest.approx(costs)


@pytest.mark.parametrize(
    ("other", "goals"),
    [("chaoskube", {"by pod label: a decision: this checkout": False}), ("release", {})],
)
def test_only_our_decision_has_a_goal_and_only_beside_chaoskube(other, goals):
    result = figures(BY_POD, {OURS: Costs(1, 0.3, 9), other: Costs(0.1, 0.5, 1)})
    assert {it.what: it.met for it in result if it.met is not None} == goals


def test_the_time_until_ready_is_compared_with_the_release():
    *_, ready = figures(BY_POD, {OURS: Costs(1, 1, 1, 0.6), RELEASE: Costs(1, 1, 1, 1.2)})
    assert (ready.value, ready.baseline, ready.against) == (0.6, 1.2, RELEASE)
