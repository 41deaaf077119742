"""Only the scheduler's own word makes a missed deadline a matter of capacity."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.k8s.meta import Condition
from chaosd.victims.recovery import lacks_only_nodes
from tests.support.intents import WEB
from tests.support.scenes import troubles
from tests.support.scenes.scene import Scene, configured, policy
from tests.victims.subjects import pod


def cordon_all(scene, *, is_cordoned):
    for node in scene.cluster.all("nodes"):
        with scene.cluster.edit("nodes", "", node["metadata"]["name"]) as item:
            item["spec"]["unschedulable"] = is_cordoned


@pytest.mark.parametrize("heals", [False, True])
def test_a_replacement_without_a_node_is_recorded_as_such(heals):
    scene = Scene(configured(policy(deadline=timedelta(minutes=1))), troubles.web(3, opt_in=True))
    intent = scene.leader(without=("plan",)).attempt().intent
    cordon_all(scene, is_cordoned=True)
    scene.run(90)
    cordon_all(scene, is_cordoned=not heals)
    scene.run(90)
    judged = scene.ledger().find(intent.id)
    assert bool(judged.healed_at) == heals
    assert assess_intent(judged).workloads[WEB].failure_code == "noCapacity"


def pending(reason):
    new = pod(9, ready=False, phase="Pending")
    condition = Condition("PodScheduled", "False", None, reason)
    return replace(new, status=replace(new.status, conditions=(condition,)))


def test_capacity_explains_no_gate_no_broken_sibling_and_no_missing_pod():
    assert lacks_only_nodes([pending("Unschedulable")])
    assert not lacks_only_nodes([pending("SchedulingGated")])
    assert not lacks_only_nodes([pending("Unschedulable"), pod(2, ready=False)])
    assert not lacks_only_nodes([])
