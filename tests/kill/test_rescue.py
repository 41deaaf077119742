"""A node returns to service even if the ledger can't be used."""

from __future__ import annotations

import pytest

from tests.kill import drains
from tests.kill.aftermath import SELDOM
from tests.kill.scene import configured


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
