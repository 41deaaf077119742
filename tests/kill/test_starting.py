"""A daemon that leads before its permission check is done waits for the result."""

import pytest

from chaosd.daemon.preflight import Preflight
from chaosd.ledger.ledger import Result, Verdict
from chaosd.reasons import Code
from chaosd.sandbox.access import Denial
from tests.support.scenes import troubles as on
from tests.support.scenes.drains import HOLD, begun, held, pods_on, taints
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, only

REVIEWS = "selfsubjectaccessreviews"


def take_over(scene: Scene, old: Process) -> Preflight:
    """Another daemon leads; its permission check has not run yet."""
    old.stop()
    new = scene.process("b")
    preflight = Preflight(new.connection, new.context)
    assert new.start().context.leading
    return preflight


@pytest.mark.parametrize("check_fails", [False, True], ids=["not asked yet", "no answer"])
def test_a_drain_waits_for_the_permission_check(check_fails: bool) -> None:
    """It evicts nothing until then, and goes on afterwards."""
    scene, old = begun()
    old.attempt(policy="nodes")
    preflight = take_over(scene, old)
    if check_fails:
        scene.fault(do="status", status=500, path=REVIEWS)
        preflight.step()
    scene.run(20)
    assert (only(scene).result, scene.victims()) == (None, [])
    assert taints(scene)
    scene.sandbox.api.faults.clear()
    preflight.step()
    scene.run(20)
    assert pods_on(scene) == ["agent"]
    scene.run(HOLD + 10)
    assert (only(scene).result, only(scene).verdict) == (Result.KILLED, Verdict.RECOVERED)


def test_a_hold_is_not_cut_short_by_the_permission_check() -> None:
    """The node is put back when its time is up, even if the check never ends."""
    scene, old = held()
    take_over(scene, old)
    scene.run(3)
    assert taints(scene)
    scene.run(HOLD)
    assert not taints(scene)


def test_a_halt_ends_a_drain_that_waits_for_the_permission_check() -> None:
    scene, old = begun()
    old.attempt(policy="nodes")
    take_over(scene, old)
    on.halted(scene, scene.processes[-1])
    scene.run(5)
    assert not taints(scene)


def test_a_missing_permission_ends_a_drain() -> None:
    scene, old = held()
    preflight = take_over(scene, old)
    scene.sandbox.api.access.deny(Denial("list", "", "persistentvolumes"))
    preflight.step()
    scene.run(5)
    assert not taints(scene)


def test_a_partial_permission_check_allows_nothing() -> None:
    """Its last request fails: what it has not stored yet must not count as granted."""
    scene, first = begun()
    scene.asked()
    Preflight(first.connection, first.context).step()
    reviews = sum(REVIEWS in request.path for request in scene.asked())
    scene.fault(do="status", status=500, path=REVIEWS, skip=reviews - 1)
    Preflight(first.connection, first.context).step()
    assert [reason.code for reason in first.context.preflight.missing_permissions] == [
        Code.UNREADABLE
    ]
