"""A node is drained, its machine is terminated, and its pool recovers."""

from collections.abc import Callable
from typing import Any

import pytest

from chaosd.calls import Answered, NotSent, ServerFault, TooManyRequests, Unanswered
from chaosd.config.model import BudgetMode, Configuration, NodeRules
from chaosd.kill.halt import Halting
from chaosd.ledger.ledger import Halt, Result, StepAction, StepState, Verdict
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.drains import ends, pods_on, shop, taints
from tests.support.scenes.machines import Machines, raising
from tests.support.scenes.process import Process
from tests.support.scenes.scene import TOO_LATE_TO_WAIT, Scene, codes, only

MACHINE = "sandbox:///a/n1"


def begun(
    configuration: Configuration | None = None,
    fill: Callable[[Cluster], None] = shop,
    cloud: Machines | None = None,
    **options: Any,
) -> tuple[Scene, Process, Machines]:
    scene = Scene(configuration or ends(), fill)
    cloud = cloud or Machines()
    cloud.scene = scene
    return scene, scene.leader(cloud=cloud, **options), cloud


# ------------------------------------------------------------------ as it shall be


def test_a_termination_drains_sends_one_request_and_waits_for_the_pool() -> None:
    """The taint stays on a node that is ending; recovered is when another has taken its place."""
    scene, process, cloud = begun()
    process.attempt(policy="nodes")
    scene.run(10)
    intent = only(scene)
    assert (intent.steps[-1].action, intent.result) == (StepAction.TERMINATE, Result.KILLED)
    assert (cloud.ended, taints(scene)) == ({MACHINE: 1}, [intent.id])
    assert pods_on(scene) == ["agent"]
    cloud.finish("n1", "n5")
    scene.run(10)
    assert only(scene).verdict is Verdict.RECOVERED
    assert scene.ledger().intents == {}


def attach(scene: Scene, volume: str, node: str) -> None:
    spec = {"attacher": "disk", "nodeName": node, "source": {"persistentVolumeName": volume}}
    item = {"metadata": {"name": f"{volume}-{node}"}, "spec": spec, "status": {"attached": True}}
    scene.cluster.add("volumeattachments.storage.k8s.io", item)


@pytest.mark.parametrize("detached", [True, False])
def test_a_machine_keeps_no_volume_of_the_pods_that_left(detached: bool) -> None:
    """Ended with one, their pods could not start elsewhere for minutes. It waits, and when the
    drain's time is up the node goes back."""
    scene, process, cloud = begun()
    attach(scene, "data", "n1")
    attach(scene, "other", "n2")
    process.attempt(policy="nodes")
    scene.run(60)
    assert (cloud.ended, pods_on(scene)) == ({}, ["agent"])
    assert only(scene).seen == "still attached to node n1: data"
    if detached:
        scene.cluster.remove("volumeattachments.storage.k8s.io", "", "data-n1")
        scene.run(10)
        assert cloud.ended == {MACHINE: 1}
        return
    scene.run(120)
    assert (cloud.ended, taints(scene)) == ({}, [])
    assert "still attached to node n1: data" in str(only(scene))


def test_without_a_drain_it_is_the_only_step() -> None:
    """Nothing is owed, and what ran there rests like all that was killed."""
    scene, process, cloud = begun(ends(pdb=BudgetMode.BYPASS))
    process.attempt(policy="nodes")
    assert (cloud.ended, taints(scene), scene.victims()) == ({MACHINE: 1}, [], [])
    assert only(scene).undo is None
    cloud.finish("n1", "n5")
    scene.run(10)
    assert only(scene).verdict is Verdict.RECOVERED
    assert scene.ledger().last_kill("shop/Deployment/web", dry_run=False)


def test_a_dry_run_terminates_nothing() -> None:
    """The cloud is asked whether it would, at most."""
    scene, process, cloud = begun(ends(dry_run=True))
    assert process.attempt(policy="nodes").result == "dryRun"
    scene.run(60)
    assert (cloud.ended, taints(scene)) == ({}, [])


def test_a_protected_machine_is_not_even_drained() -> None:
    """What the cloud objects to is known before the taint."""
    scene, process, cloud = begun(cloud=Machines(protected={MACHINE}))
    ended = process.attempt(policy="nodes")
    assert Code.NO_PROVIDER in codes(ended), ended
    assert (cloud.ended, taints(scene)) == ({}, [])


@pytest.mark.slow
def test_a_pool_that_stays_smaller_is_not_recovered() -> None:
    """Nobody brings the machine back: chaos stops until somebody does."""
    scene, process, cloud = begun()
    process.attempt(policy="nodes")
    scene.run(10)
    scene.cluster.remove("nodes", "", "n1")
    scene.run(240)
    assert only(scene).verdict is Verdict.NOT_RECOVERED
    scenarios.node(scene.cluster, "n5", zone="a")
    scene.run(10)
    assert scene.ledger().intents == {}
    assert cloud.ended == {MACHINE: 1}


def test_a_pool_without_its_label_does_not_count_the_control_plane() -> None:
    """Nodes that nobody gave to a pool are a pool; a control plane is no part of it."""

    def fill(cluster: Cluster) -> None:
        shop(cluster)
        role = {"node-role.kubernetes.io/control-plane": ""}
        for name in ("n4",):
            with cluster.edit("nodes", "", name) as item:
                item["metadata"]["labels"].update(role)

    scene, process, _ = begun(ends(node=NodeRules(pool="pool")), fill)
    ended = process.attempt(policy="nodes")
    assert ended.intent is not None, ended
    scene.run(10)
    scene.cluster.remove("nodes", "", "n1")
    scene.run(20)
    assert only(scene).verdict is None
    scenarios.node(scene.cluster, "n5", zone="a")
    scene.run(10)
    assert only(scene).verdict is Verdict.RECOVERED


# ------------------------------------------------------------------ answers


REFUSALS = [
    Answered(400, "OperationNotPermitted", "protected"),
    TooManyRequests(503, "RequestLimitExceeded", "slow down"),
    NotSent("no credentials"),
]


@pytest.mark.parametrize("error", REFUSALS, ids=lambda error: type(error).__name__)
@pytest.mark.parametrize("pdb", [BudgetMode.RESPECT, BudgetMode.BYPASS])
def test_a_refused_termination_closes_at_once(error: Any, pdb: BudgetMode) -> None:
    """The node is given back, and nothing is asked for again."""
    scene, process, cloud = begun(ends(pdb=pdb), cloud=Machines(before=raising(error)))
    process.attempt(policy="nodes")
    scene.run(30)
    intent = only(scene)
    assert intent.steps[-1].state is StepState.FAILED
    assert (cloud.ended, taints(scene), scene.ledger().intents) == ({}, [], {})


LOST = [Unanswered("timed out"), ServerFault(500, "InternalError", "try later")]


@pytest.mark.parametrize("error", LOST, ids=lambda error: type(error).__name__)
def test_an_unanswered_termination_is_unknown_until_it_can_no_longer_land(error: Any) -> None:
    """Nothing else begins meanwhile; then the node is given back."""
    scene, process, cloud = begun(cloud=Machines(before=raising(error)))
    process.attempt(policy="nodes")
    scene.run(50)
    assert only(scene).unsettled
    late = process.attempt(scene.now() - TOO_LATE_TO_WAIT, policy="nodes")
    assert codes(late) == {Code.UNSETTLED_INTENT}
    scene.run(60)
    intent = only(scene)
    assert intent.steps[-1].state is StepState.FAILED
    assert (cloud.ended, taints(scene), intent.verdict) == ({}, [], Verdict.RECOVERED)


# ------------------------------------------------------------------ killed between steps


# ------------------------------------------------------------------ stopped


def test_after_an_acknowledged_halt_no_machine_is_terminated() -> None:
    """Halted between the drain and the end, the node is put back."""
    scene, process, cloud = begun()
    process.attempt(policy="nodes")
    scene.fault(do="status", status=429, path="/pods/db-0/eviction$", count=1)
    scene.run(3)
    stop = Halt("ann", "a test", scene.now())
    halting = Halting(scene.store(), scene.clock, process.context.targets, stop)
    assert not halting.step()
    scene.run(60)
    assert (cloud.ended, taints(scene)) == ({}, [])
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_halt_is_not_acknowledged_while_a_request_may_still_land() -> None:
    """It says what it waits for, and settles it from there when it is known."""
    scene, process, cloud = begun(cloud=Machines(before=raising(Unanswered("timed out"))))
    process.attempt(policy="nodes")
    scene.run(20)
    stop = Halt("ann", "a test", scene.now())
    halting = Halting(scene.store(), scene.clock, process.context.targets, stop)
    assert halting.step()
    process.die()
    scene.run(90)
    assert not halting.step()
    assert cloud.ended == {}
