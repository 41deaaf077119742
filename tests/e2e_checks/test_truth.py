"""What the truth table accepts, plays again and rejects."""

import pytest

from tests.e2e.truth.callers import Met, judge
from tests.e2e.truth.outcomes import Outcome


def meet(seconds, control_fails_at, asked_at=100):
    """Requests fail from second 100 on."""
    service = [(100 + tenth / 10, "TimeoutError") for tenth in range(10 * seconds + 1)]
    service.append((130, None))
    return judge(
        "evict", service, [(100, None), (control_fails_at, "TimeoutError")], asked_at=asked_at
    )


def explained(name, met, said, spots=(), is_fixed=False):
    """For each mismatch, whether a disturbance explains it."""
    kill = {
        "verdict": "recovered",
        "shown": {"checks": {name: {"served": said}}},
        "blindSpots": [{"code": code} for code in spots],
    }
    row = Outcome(name, name, met, kill, None, 0, is_fixed)
    return [bool(mismatch.disturbance) for mismatch in row.find_mismatches()]


def test_a_control_explains_only_the_failures_of_its_time():
    assert explained("nginx-prestop", meet(2, control_fails_at=101), "yes") == [True]
    assert explained("nginx-prestop", meet(2, control_fails_at=110), "yes") == [False]
    assert explained("nginx-prestop", meet(8, control_fails_at=101), "yes") == [False]


@pytest.mark.parametrize(("asked_at", "served"), [(90, "no"), (103, "no"), (127, "yes")])
def test_an_outage_while_the_kill_waits_for_its_turn_does_not_count(asked_at, served):
    assert meet(2, control_fails_at=200, asked_at=asked_at).served == served


def test_a_disturbance_excuses_no_missed_outage_and_no_invented_one():
    assert False in explained("single", meet(2, control_fails_at=101), "yes")
    assert explained("nginx-prestop", meet(0, control_fails_at=100), "no") == [False]


def test_one_failure_after_a_fix_needs_one_of_the_control():
    assert explained("nginx-plain", meet(0, control_fails_at=100), "yes", is_fixed=True) == [True]
    assert explained("nginx-plain", meet(0, control_fails_at=110), "yes", is_fixed=True) == [False]


def test_a_weakness_in_the_pods_status_must_be_found():
    assert explained("python-pid1", Met("yes"), "yes") == [False]


@pytest.mark.parametrize(
    ("said", "needed", "other"),
    [("yes", "inFlight", "callers"), ("notMeasured", "callers", "inFlight")],
)
def test_lost_requests_need_the_right_blind_spot(said, needed, other):
    met = Met("yes", slow=100, lost=6)
    assert explained("express-no-path", met, said, [needed]) == []
    assert explained("express-no-path", met, said, [other]) == [False]
