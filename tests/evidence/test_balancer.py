"""Without the front door's check, no result may pass for an all-clear behind a load balancer."""

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.wording.next_step import describe_next_step
from chaosd.ledger.shown import DoorCause, DoorResult, Method, Shown
from tests.evidence.findings import showed
from tests.evidence.kills import KEPT, WEB, kill
from tests.outputs.witness_stories import LOST

BALANCED = replace(KEPT, method=Method.PATH, has_balancer=True)


@pytest.mark.parametrize(
    ("has_balancer", "step"),
    [
        (False, "Found nothing to fix. chaosd can't test streams"),
        (True, "Found nothing to fix. Not tested: requests through its load balancer. To test"),
    ],
)
def test_the_outcome_stays_and_the_account_names_it(has_balancer, step):
    flawless = showed(
        1, check=replace(BALANCED, has_balancer=has_balancer), passed=["cutsRequests"]
    )
    assert assess(flawless).outcome == "survived"
    assert describe_next_step(flawless, assess(flawless), WEB).startswith(step)


def test_a_balancer_that_chaosd_cannot_check_has_a_reason_and_no_step():
    flawless = showed(1, check=BALANCED, passed=["cutsRequests"])
    door = DoorResult(why="requests from a pod bypass it", cause=DoorCause.BYPASSED)
    bypassed = replace(flawless, shown=replace(flawless.shown, front_door=door))
    step = describe_next_step(bypassed, assess(bypassed), WEB)
    assert step == (
        "Found nothing to fix. Not tested: requests through its load balancer."
        " Requests from a pod bypass it."
    )


def test_it_comes_before_requests_in_flight():
    spots = assess(showed(1, check=BALANCED)).blind_spots
    assert [spot.code for spot in spots] == ["loadBalancer", "inFlight"]


@pytest.mark.parametrize(
    "other",
    [
        showed(1, check=BALANCED, action=Action.FREEZE),
        showed(1, check=BALANCED, witnessed=replace(LOST, lost=0)),
        kill(1, action=Action("evictAll"), shown=Shown(outage=BALANCED)),
    ],
)
def test_other_kinds_and_a_witness_keep_the_blind_spot(other):
    assert "loadBalancer" in [spot.code for spot in assess(other).blind_spots]
