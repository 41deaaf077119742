"""What a step takes down, as guards are asked about it."""

from datetime import UTC, datetime

import pytest

from chaosd.ledger.ledger import StepAction, Victim
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Impact
from tests.support.intents import reserved
from tests.support.lab import Lab

NOW = datetime(2026, 3, 4, 10, tzinfo=UTC)
POD = Victim("shop", "web-1", "u", "7", "node-a")
NODE = Victim("", "node-a", "u", "7", "node-a", "Node")
MEMBER = Victim("", "etcd-0", "a0", "", "node-a", "Member")
LOCKS = ("Etcd/main",)
TARGET = PodTarget(Lab().reads)


@pytest.mark.parametrize(
    ("action", "victim", "impact"),
    [
        (StepAction.EVICT, POD, Impact(pods=("shop/web-1",), locks=LOCKS)),
        (StepAction.DELETE, POD, Impact(pods=("shop/web-1",), locks=LOCKS)),
        (StepAction.CRASH, POD, Impact(crashed=("shop/web-1",), locks=LOCKS)),
        (StepAction.TAINT, NODE, Impact(nodes=("node-a",))),
        (StepAction.REBOOT, NODE, Impact(machines=("node-a",), locks=LOCKS)),
        (
            StepAction.TERMINATE,
            NODE,
            Impact(machines=("node-a",), disks_lost=True, locks=LOCKS),
        ),
        (StepAction.MOVE_LEADER, MEMBER, Impact(locks=LOCKS)),
    ],
)
def test_the_impact_of_a_step(action: StepAction, victim: Victim, impact: Impact) -> None:
    """Never less than what goes down."""
    assert TARGET.impact(*reserved(victim, NOW, action, locks=LOCKS)) == impact


def test_every_action_has_an_impact() -> None:
    """No kind of step goes past the guards."""
    for action in StepAction:
        assert TARGET.impact(*reserved(POD, NOW, action, locks=LOCKS)) != Impact()
