"""What a stall explains in a store's scene."""

import pytest

from tests.e2e.stores.outcomes import Outcome
from tests.e2e.stores.scenes import Expected, Step
from tests.e2e.stores.writer import Met, read_report

REPORT = {
    "acknowledged": [*range(90, 101), *range(107, 140)],
    "failed": [(100, 107)],
    "ended": 140,
    "lost": 0,
    "stalls": [],
    "slowLogins": [],
}
"""An outage of 7 seconds."""


def explained(mismatches):
    return [bool(mismatch.disturbance) for mismatch in mismatches]


def call_it_survived(outage, changes):
    met = read_report(REPORT | changes, since=99)
    step = Step("evict", "primary", Expected.SURVIVES)
    answer = {"verdict": {"result": "survived"}}
    witnessed = {"lost": 0, "outage": outage}
    outcome = Outcome("db", step, met, answer, was_touched=True, load=0, witnessed=witnessed)
    return explained(outcome.find_mismatches())


@pytest.mark.parametrize(
    ("outage", "changes", "expected"),
    [
        pytest.param(8, {"stalls": [(120, 122)]}, [], id="they-agree"),
        pytest.param(10, {}, [False], id="calm"),
        pytest.param(10, {"stalls": [(120, 122)]}, [True], id="stall"),
        pytest.param(0, {"stalls": [(120, 130)]}, [False], id="stall-after-a-missed-outage"),
        pytest.param(0, {"stalls": [(106.9, 112)]}, [False], id="stall-at-its-very-end"),
        pytest.param(20, {"stalls": [(120, 122)]}, [False], id="stall-too-short"),
        pytest.param(10, {"stalls": [(92, 95), (141, 145)]}, [False], id="stalls-at-other-times"),
        pytest.param(10, {"slowLogins": [(120, 122)]}, [True], id="slow-login"),
        pytest.param(10, {"slowLogins": [(103, 108)]}, [False], id="login-during-failover"),
    ],
)
def test_outages_may_differ_by_what_the_control_met(outage, changes, expected):
    assert call_it_survived(outage, changes) == expected


def test_no_stall_explains_a_lost_write():
    assert set(call_it_survived(7, {"lost": 1, "stalls": [(99, 140)]})) == {False}


def test_where_no_outage_is_expected_even_a_short_one_needs_a_stall():
    assert explained(Met(100, 0, ()).expect_no_outage(0)) == []
    assert explained(Met(100, 0, ()).expect_no_outage(1.2)) == [False]
    assert explained(Met(100, 0, (), ((5, 6),)).expect_no_outage(1.2)) == [True]
