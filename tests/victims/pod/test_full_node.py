"""A helper pod whose node has no capacity for it."""

from chaosd.ledger.ledger import StepState
from chaosd.sandbox.cluster import Change
from tests.support.scenes.drains import taints
from tests.support.scenes.helper_side import HELPERS, helpers
from tests.support.scenes.reboots import begun, boots
from tests.support.scenes.scene import Scene, only


def fill_up(scene: Scene) -> None:
    with scene.cluster.edit("nodes", "", "n1") as node:
        node["status"]["allocatable"]["cpu"] = "1m"


def test_a_node_that_fills_up_during_its_drain_gets_no_helper() -> None:
    scene, process = begun()
    process.attempt(policy="nodes")
    fill_up(scene)
    scene.run(20)
    assert only(scene).shortfall.startswith("reboot refused")
    assert (taints(scene), helpers(scene)) == ([], [])


def test_a_node_that_fills_up_meanwhile_is_not_waited_for() -> None:
    """The reason is in the ledger long before a helper's time would be over."""
    scene, process = begun()
    seen = boots(scene)

    def fill_up_under_helper(change: Change) -> None:
        if change.resource == "pods" and change.key[0] == HELPERS and not change.old:
            fill_up(scene)

    scene.cluster.subscribe(fill_up_under_helper)
    process.attempt(policy="nodes")
    scene.run(20)
    step = only(scene).steps[-1]
    assert step.state is StepState.FAILED
    assert "rejected the helper pod: OutOfcpu" in step.detail
    assert (len(seen), taints(scene), helpers(scene)) == (1, [], [])
