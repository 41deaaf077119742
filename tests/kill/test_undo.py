"""Manual undo: with a leader, without one, and while the taint is still in flight."""

from collections.abc import Callable, Mapping
from datetime import timedelta
from functools import partial

import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import TargetKind
from chaosd.kill.halt import put_back
from chaosd.ledger.ledger import Result
from chaosd.victims.node.target import NodeTarget
from tests.support.scenes.cluster_side import connection
from tests.support.scenes.drains import begun, held, pods_on, taints
from tests.support.scenes.scene import Scene, only


def reads(scene: Scene) -> ClusterClient:
    return ClusterClient(connection(scene.sandbox, scene.clock).api)


def undoing(scene: Scene, *intents: str) -> Callable[[], Mapping[str, str]]:
    """Somebody's ``chaosd undo``."""
    targets = {TargetKind.NODE: NodeTarget(reads(scene))}
    return partial(
        put_back, scene.store(), scene.clock, targets, "ann", intents or (only(scene).id,)
    )


def test_any_leader_restores_the_node() -> None:
    """For a person who may write to the ledger alone."""
    scene, _ = held()
    undo = undoing(scene)
    scene.fault(do="status", status=403, verbs=("patch",), path="/nodes/n1$", count=1)
    first = undo()
    assert ["403" in why for why in first.values()] == [True]
    assert (taints(scene) != [], only(scene).ended_by) == (True, "ann")
    scene.run(3)
    assert (taints(scene), undo()) == ([], {})


def test_a_drain_that_is_undone_evicts_nothing_more() -> None:
    """Called off after the taint and before the first eviction."""
    scene, _ = begun()
    scene.processes[0].attempt(policy="nodes")
    undo = undoing(scene)
    undo()
    scene.run(5)
    assert (undo(), taints(scene)) == ({}, [])
    assert pods_on(scene) == ["agent", "db", "web", "web"]
    assert only(scene).result is Result.REFUSED


@pytest.mark.parametrize("when", ["before", "after"])
def test_a_taint_under_way_is_fenced_first(when: str) -> None:
    """Its answer is lost and its sender dies: before its last instant nothing is said to be back,
    and after that it can't come any more."""
    scene, process = begun()
    scene.fault(do="lost", when=when, verbs=("patch",), path="/nodes/n1$")
    process.attempt(policy="nodes")
    process.die()
    scene.sandbox.api.faults.clear()
    undo = undoing(scene)
    undo()
    step = only(scene).unsettled
    assert step is not None
    scene.clock.advance(step.strike_by - scene.now() + timedelta(seconds=1))
    waiting = undo()
    assert [*waiting.values()] == ["its taint may still be pending"]
    scene.clock.advance(timedelta(seconds=30))
    assert (undo(), taints(scene)) == ({}, [])
    item = scene.cluster.get("nodes", "", "n1")
    assert item is not None
    assert item["metadata"]["resourceVersion"] != step.victim.resource_version
