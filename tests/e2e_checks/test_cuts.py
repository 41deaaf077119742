"""What a stall explains in a cut."""

import pytest

from tests.e2e.cuts.calls import Met

CALLS = {"victim": [(0, 1, "failed"), (50, 51, "ok")], "other": [(0, 1, "ok")]}


def check(calls):
    assert [sent for sent, result in calls if result != "ok"] == [0]


def test_a_stall_that_changed_nothing_needs_no_replay():
    assert Met(CALLS, [(0, 60)]).compare("shop/victim", check) == []


@pytest.mark.parametrize("pod", CALLS)
def test_a_stall_explains_only_a_request_that_was_under_way(pod):
    calls = CALLS | {pod: [*CALLS[pod], (60, 65, "hung")]}
    (mismatch,) = Met(calls, [(61, 64)]).compare("shop/victim", check)
    assert mismatch.disturbance == "the control stalled for 3.0 s"
    with pytest.raises(AssertionError):
        Met(calls, [(20, 30)]).compare("shop/victim", check)


def test_a_short_stall_does_not_explain_a_long_hang():
    calls = CALLS | {"other": [(0, 1, "ok"), (60, 65, "hung")]}
    with pytest.raises(AssertionError, match="the other pod"):
        Met(calls, [(61, 61.6)]).compare("shop/victim", check)


def test_a_stall_does_not_explain_a_request_that_failed_at_once():
    calls = CALLS | {"other": [(0, 1, "ok"), (61.2, 61.202, "failed")]}
    with pytest.raises(AssertionError, match="the other pod"):
        Met(calls, [(61, 61.6)]).compare("shop/victim", check)
