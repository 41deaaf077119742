"""The comparison with other programs keeps a start, a decision and idle time apart."""

import pytest

from tools.benchmarks.bench_versus import OURS, RELEASE, Costs, Reading, figures, split_costs
from tools.benchmarks.stock import BY_POD


def test_a_decision_costs_what_the_idle_twin_did_not_use():
    first = Reading(at=100, decisions=2, deciding=2.0, idle=1.5)
    last = Reading(at=400, decisions=6, deciding=5.0, idle=2.5)
    costs = Costs(start=1.3, decision=0.5, idle_hour=12, ready=0.9)
    assert split_costs(first, last, began=40, ready=0.9) == pytest.approx(costs)


def test_whole_processes_are_compared_with_chaoskube():
    ours = Costs(start=1.2, decision=0.3, idle_hour=4, ready=1.0, peak=80)
    theirs = Costs(start=0.6, decision=0.5, idle_hour=1, peak=250)
    result = figures(BY_POD, {OURS: ours, "chaoskube": theirs})
    assert {
        it.what.split(": ")[1]: (round(it.ratio, 2), it.met) for it in result if it.met is not None
    } == {
        "a decision": (0.6, False),
        "a start and three decisions": (1.31, True),  # 2.1 of 1.6: chaoskube's start is a decision
        "an hour with six decisions": (1.5, True),  # 6 of 4, with one more scan
        "peak memory": (0.32, True),
    }


def test_there_are_no_goals_without_chaoskube():
    result = figures(BY_POD, {OURS: Costs(1, 0.3, 9), "release": Costs(0.1, 0.5, 1)})
    assert {it.met for it in result} == {None}


def test_the_time_until_ready_is_compared_with_the_release():
    *_, ready = figures(BY_POD, {OURS: Costs(1, 1, 1, 0.6), RELEASE: Costs(1, 1, 1, 1.2)})
    assert (ready.value, ready.baseline, ready.against) == (0.6, 1.2, RELEASE)
