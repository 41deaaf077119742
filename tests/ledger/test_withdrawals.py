"""Which kills a withdrawal covers."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.ledger.ledger import Ledger
from chaosd.ledger.rules import withdraw_failures
from tests.evidence.every_kill import KILLS


@pytest.mark.parametrize("is_over", [True, False])
def test_a_kill_that_is_under_way_is_not_withdrawn(is_over):
    intent = KILLS["good"] if is_over else replace(KILLS["good"], verdict=None, closed_at=None)
    now = intent.reserved_at + timedelta(minutes=1)
    ledger = withdraw_failures(Ledger(intents={intent.id: intent}), intent.workload, now)
    (until,) = ledger.withdrawals(intent.workload)
    assert (intent.reserved_at.timestamp() < until) == is_over
