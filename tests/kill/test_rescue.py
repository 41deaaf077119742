"""A node returns to service even if the ledger can't be used."""

from datetime import UTC, datetime

import pytest
from msgspec.structs import replace

from chaosd.ledger.ledger import VERSION
from chaosd.ledger.rules import put_intent
from tests.measure.aftermath import SELDOM
from tests.support.scenes import drains
from tests.support.scenes.scene import configured, only


@pytest.mark.parametrize("seconds", [0, 20], ids=["draining", "held"])
@pytest.mark.parametrize("trouble", ["no writes", "no reads", "no writes for the next daemon"])
def test_a_node_returns_without_the_ledger(trouble: str, seconds: int) -> None:
    scene, process = drains.begun(configuration=configured(drains.drains(schedule=SELDOM)))
    process.attempt(policy="nodes")
    if seconds:
        scene.run(seconds)
    assert len(drains.taints(scene)) == 1
    verbs = ("get", "patch") if trouble == "no reads" else ("patch",)
    scene.fault(do="status", status=422, verbs=verbs, path="-ledger", count=10**6)
    if trouble == "no writes for the next daemon":
        process.stop()
        scene.process("b").start()
    scene.run(320)
    assert drains.taints(scene) == []


def test_a_standby_returns_the_node_if_nobody_can_lead() -> None:
    scene, process = drains.held(configuration=configured(drains.drains(schedule=SELDOM)))
    scene.process("b").start()
    scene.fault(do="status", status=422, verbs=("patch", "update"), path="/leases/", count=10**6)
    process.stop()
    scene.run(270)
    assert len(drains.taints(scene)) == 1
    scene.run(30)
    assert drains.taints(scene) == []


def test_a_forged_deadline_does_not_keep_a_node_out_of_service() -> None:
    scene, _ = drains.held(configuration=configured(drains.drains(schedule=SELDOM)))
    forged = replace(only(scene), recover_by=datetime.max.replace(tzinfo=UTC))
    scene.rewrite(lambda ledger: put_intent(ledger, forged))
    scene.run(3)
    scene.fault(do="status", status=422, verbs=("get", "patch"), path="-ledger", count=10**6)
    scene.run(320)
    assert drains.taints(scene) == []


def test_a_forged_start_does_not_keep_other_nodes_out_of_service() -> None:
    scene, _ = drains.held(configuration=configured(drains.drains(schedule=SELDOM)))
    forged = replace(only(scene), id="f" * 20, reserved_at=datetime.max.replace(tzinfo=UTC))
    scene.rewrite(lambda ledger: replace(put_intent(ledger, forged), version=VERSION + 1))
    scene.run(320)
    assert drains.taints(scene) == []
