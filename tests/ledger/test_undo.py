"""The ledger's rules for a drain's pending undo and the workloads that it holds."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.ledger import rules
from chaosd.ledger.ledger import Ledger, Step, StepAction, StepState, Undo, Verdict
from chaosd.reasons import Code
from tests.ledger.ledgers import NOW, did, intent, led, refused, reserved

DRAIN = intent()
TAINT = replace(DRAIN.steps[0], action=StepAction.TAINT)


def drained() -> Ledger:
    """A node has its taint, and a workload whose pods are on it is held."""
    owed = Undo("n1", "uid-n1", DRAIN.id)
    begun = replace(DRAIN, steps=(TAINT,), undo=owed, workloads=("shop/Deployment/cart",))
    return did(rules.settle_step(reserved(led(), begun), DRAIN.id, 1, StepState.DONE, "", NOW))


def evict(workload: str) -> Step:
    """The drain's next step."""
    return replace(TAINT, number=2, action=StepAction.EVICT, workload=workload)


@pytest.mark.parametrize("verdict", [Verdict.RECOVERED, Verdict.INCONCLUSIVE])
def test_a_verdict_does_not_close_a_pending_undo(verdict: Verdict) -> None:
    """Else nobody would put the node back."""
    over = did(rules.finish_steps(drained(), DRAIN.id, NOW))
    later = did(rules.record_verdict(over, DRAIN.id, verdict, NOW + timedelta(minutes=5)))
    assert later.intents[DRAIN.id].owes_undo


def test_no_two_actions_touch_one_workload() -> None:
    """A drain holds those of its node's pods, and gets no other that is held."""
    pod = intent("other", "shop/Deployment/cart", locks=("shop/Deployment/cart",))
    assert refused(rules.reserve(drained(), pod)) == [Code.LOCKED]
    api = intent("other", "shop/Deployment/api", locks=("shop/Deployment/api",))
    both = reserved(drained(), api)
    assert refused(rules.add_step(both, DRAIN.id, evict("shop/Deployment/api"))) == [Code.LOCKED]


def test_a_called_off_action_takes_no_further_step() -> None:
    """Whoever has not read that yet is refused."""
    off = did(rules.call_off(drained(), DRAIN.id, "ann"))
    step = evict("shop/Deployment/cart")
    assert refused(rules.add_step(off, DRAIN.id, step)) == [Code.UNSETTLED_INTENT]
