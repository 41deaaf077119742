"""A pod can pass an eviction, and still fail the callers that keep their connections."""

import pytest

from chaosd.config.model import Action
from tests.evidence.findings import fleet_of, showed


@pytest.mark.parametrize(("action", "is_named"), [(Action.EVICT, True), (Action.CRASH, False)])
def test_the_report_says_that_streams_were_not_checked(action, is_named):
    (judged,) = fleet_of(showed(1, action=action)).workloads
    assert any("streams and idle keep-alive" in line for line in judged.unchecked) is is_named
