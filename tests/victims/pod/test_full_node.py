"""A helper pod whose node has no capacity for it."""

from __future__ import annotations

from chaosd.ledger.ledger import StepState
from tests.support.scenes.drains import taints
from tests.support.scenes.helper_side import helpers
from tests.support.scenes.reboots import begun, boots
from tests.support.scenes.scene import only


def test_a_node_that_fills_up_meanwhile_is_not_waited_for() -> None:
    """The reason is in the ledger long before a helper's time would be over."""
    scene, process = begun()
    seen = boots(scene)
    process.attempt(policy="nodes")
    with scene.cluster.edit("nodes", "", "n1") as node:
        node["status"]["allocatable"]["cpu"] = "1m"
    scene.run(20)
    step = only(scene).steps[-1]
    assert step.state is StepState.FAILED
    assert "rejected the helper pod: OutOfcpu" in step.detail
    assert (len(seen), taints(scene), helpers(scene)) == (1, [], [])
