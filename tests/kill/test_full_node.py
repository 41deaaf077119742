"""A helper pod whose node has no capacity for it."""

from __future__ import annotations

from chaosd.ledger.ledger import StepState
from tests.kill.drains import taints
from tests.kill.helper_side import helpers
from tests.kill.reboots import begun, boots
from tests.kill.scene import only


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
