"""Members of declared clusters as victims: killed, fenced, and back again."""

from datetime import timedelta

import pytest

from chaosd.calls import ServerFault
from chaosd.ledger.ledger import StepState
from chaosd.victims.etcd.health import choose_next_leader
from chaosd.victims.etcd.target import MARGIN
from tests.support import scenarios
from tests.support.etcd import health, reply
from tests.victims.etcd.asked import examined, moving, reserved
from tests.victims.etcd.lab import HELPER, pods_lab, stacked_lab
from tests.victims.helpers import LATE


def test_a_pod_that_is_deleted_right_after_its_member_was_seen_healthy() -> None:
    """A member answers until its pod's grace period is over: what was seen a second ago, while the
    pod was still there, does not make the cluster whole."""
    lab = pods_lab()
    intent, step = reserved(lab, examined(lab))
    assert lab.target.strike(intent, step, 5.0).state is StepState.KILLED
    seen = lab.target.recovered(intent, lab.clock.now())
    assert (seen.whole, seen.detail) == (False, "data/etcd-1 is still there")
    assert lab.guard.healed(lab.configuration(), intent, lab.clock.now()) is not None
    lab.clock.advance(1)
    lab.cluster.remove("pods", "data", "etcd-1")
    seen = lab.target.recovered(intent, lab.clock.now())
    held = lab.guard.healed(lab.configuration(), intent, lab.clock.now())
    assert held is not None
    assert (seen.whole, held.whole) == (True, False)


def test_a_kill_by_a_helper() -> None:
    """It is made, and nobody knows until it is late and nothing was heard of it."""
    lab = stacked_lab()
    scenarios.namespace(lab.cluster, HELPER.namespace)
    intent, step = reserved(lab, examined(lab, "cp-1", helper=HELPER))
    assert lab.target.strike(intent, step, 5.0).state is None
    assert lab.target.fence(intent, step, lab.clock.now()).state is None
    made = lab.cluster.all("pods", HELPER.namespace)
    [pod] = list(made)
    assert pod["spec"]["nodeName"] == "cp-1"
    assert pod["spec"]["containers"][0]["args"][0] == "crash"
    lab.clock.advance(LATE.total_seconds())
    lab.cluster.remove("pods", HELPER.namespace, pod["metadata"]["name"])
    assert lab.target.fence(intent, step, lab.clock.now()).state is StepState.FAILED
    seen = lab.target.recovered(intent, lab.clock.now())
    assert seen.whole


def test_a_move_that_is_refused() -> None:
    """The leader says no, maybe because it was asked twice."""
    lab = pods_lab()
    intent, step = moving(lab)
    lab.etcd.refuses = True
    assert lab.target.strike(intent, step, 5.0).state is StepState.UNCLEAR
    assert lab.etcd.moves == []


def test_a_move_that_may_come_late() -> None:
    """A fault tells nothing: it is left open, until who leads tells."""
    lab = pods_lab()
    intent, step = moving(lab)

    def fault(_old: str, _new: str) -> None:
        raise ServerFault(503, "", "etcdserver: request timed out")

    lab.etcd.on_move = fault
    with pytest.raises(ServerFault):
        lab.target.strike(intent, step, 5.0)


def test_a_fence_of_a_move() -> None:
    """The same leader means that nothing happened, once nothing can come any more; no leader, or
    nobody to ask, means that nobody knows."""
    lab = pods_lab()
    intent, step = moving(lab)
    assert lab.target.fence(intent, step, step.strike_by + MARGIN).state is None
    late = step.strike_by + MARGIN + timedelta(seconds=1)
    assert lab.target.fence(intent, step, late).state is StepState.FAILED
    for member in lab.etcd.members.values():
        member.up = False
    assert lab.target.fence(intent, step, late).state is None


def test_another_leader_after_a_lost_answer_may_have_been_elected() -> None:
    lab = pods_lab()
    intent, step = moving(lab)
    assert lab.target.strike(intent, step, 5.0).state is StepState.KILLED
    assert lab.target.fence(intent, step, step.strike_by).state is StepState.UNCLEAR


def test_a_move_in_a_cluster_that_is_not_declared_any_more() -> None:
    """It is not sent; what was sent may have happened, and is over."""
    lab = pods_lab()
    intent, step = moving(lab)
    lab.declared = ()
    lab.clusters.learn(lab.configuration())
    assert lab.target.strike(intent, step, 5.0).state is StepState.FAILED
    assert lab.target.fence(intent, step, step.strike_by).state is None
    late = step.strike_by + MARGIN + timedelta(seconds=1)
    assert lab.target.fence(intent, step, late).state is StepState.UNCLEAR
    assert lab.target.recovered(intent, late).closed


@pytest.mark.parametrize(
    ("applied", "heirs"), [((99, 98), "b"), ((98, 99), "c"), ((-5000, 99), "c"), ((7, 7), "bc")]
)
def test_the_follower_with_the_least_lag(applied: tuple[int, int], heirs: str) -> None:
    """One that has caught up; among equals a draw by the intent."""
    followers = (reply(item, applied=at) for item, at in zip("bc", applied, strict=True))
    seen = health(reply("a", applied=100), *followers)
    drawn = {entry.id for number in range(40) if (entry := choose_next_leader(seen, str(number)))}
    assert drawn == set(heirs)


def test_no_follower_has_caught_up() -> None:
    """Then nobody inherits."""
    assert (
        choose_next_leader(health(reply("a"), reply("b", applied=1), reply("c", applied=2)), "1")
        is None
    )
