"""A drain that is called off: by a halt, a pause, another configuration or a person."""

from collections.abc import Callable
from typing import Any

import pytest

from chaosd.config.model import Action
from chaosd.interfaces import Loaded
from chaosd.ledger.ledger import Halt, Result
from chaosd.ledger.rules import call_off, halt
from chaosd.schedule.windows import Always, Windows
from tests.support.scenes import troubles as on
from tests.support.scenes.drains import begun, drains, ends, held, pods_on, shop, taints
from tests.support.scenes.machines import Machines
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy


def paused(scene: Scene, _process: Process) -> None:
    stop = Halt("ann", "a test", scene.now())
    scene.rewrite(lambda ledger: halt(ledger, stop, "nodes"))


def gone_policy(scene: Scene, process: Process) -> None:
    scene.file.write(configured(policy("other")), "second")
    process.step("reload")


def turned_dry(scene: Scene, process: Process) -> None:
    scene.file.write(configured(drains(dry_run=True)), "second")
    process.step("reload")


def reloaded(**fields: Any) -> Callable[[Scene, Process], None]:
    """The policy is another one now."""

    def stop(scene: Scene, process: Process) -> None:
        scene.file.write(configured(drains(**{"action": Action.TERMINATE, **fields})), "second")
        process.step("reload")

    return stop


def person(scene: Scene, _process: Process) -> None:
    scene.rewrite(lambda ledger: ledger_after(call_off(ledger, only(scene).id, "ann")))


def ledger_after(outcome: Any) -> Any:
    assert not hasattr(outcome, "reasons"), outcome
    return outcome


@pytest.mark.parametrize(
    "stop", [on.halted, on.annotated, on.halted_by_file, paused, gone_policy, turned_dry, person]
)
def test_calling_off_a_drain_ends_the_hold(stop: Callable[[Scene, Process], None]) -> None:
    """The node takes pods again at once, though nothing else may be done."""
    scene, process = held()
    stop(scene, process)
    scene.run(5)
    assert taints(scene) == []
    assert only(scene).undo is not None
    assert only(scene).undo.done_at is not None  # type: ignore[union-attr]
    assert "node n1 takes pods again (called off: " in only(scene).undo.detail  # type: ignore[union-attr]


@pytest.mark.parametrize("seconds", [0, 20])
def test_a_process_without_a_configuration_restores_the_node(seconds: float) -> None:
    """Its leader dies in the middle of the drain or of the hold, and the file is invalid when the
    next one starts: the ledger suffices, and nothing more is evicted."""
    scene, process = begun()
    process.attempt(policy="nodes")
    scene.run(seconds)
    process.die()
    struck, before = scene.victims(), only(scene).result
    assert (before is None, taints(scene) != []) == (seconds == 0, True)
    scene.file.loaded = Loaded(None, ("it is spoiled",), "spoiled")
    later = scene.process("b")
    scene.run(60)
    assert (taints(scene), scene.victims()) == ([], struck)
    assert later.tape.last_status.nodes_held == ()


FREEZE = Windows("UTC", (), (Always("freeze"),))
STOPS = [
    on.halted,
    on.annotated,
    on.halted_by_file,
    paused,
    gone_policy,
    turned_dry,
    reloaded(windows=FREEZE),
    reloaded(action=Action.DRAIN),
]


@pytest.mark.parametrize("stop", STOPS)
def test_a_terminating_machine_gets_no_new_pods(
    stop: Callable[[Scene, Process], None],
) -> None:
    """Nothing is left to call off; a person can still have the node back."""
    scene, cloud = Scene(ends(), shop), Machines()
    cloud.scene = scene
    process = scene.leader(cloud=cloud)
    process.attempt(policy="nodes")
    scene.run(10)
    assert (only(scene).result, len(cloud.ended)) == (Result.KILLED, 1)
    stop(scene, process)
    scene.run(60)
    assert taints(scene) == [only(scene).id]
    person(scene, process)
    scene.run(5)
    assert taints(scene) == []


@pytest.mark.parametrize("stop", [on.halted, on.annotated, paused, gone_policy, turned_dry])
def test_a_drain_under_way_is_called_off_and_put_back(
    stop: Callable[[Scene, Process], None],
) -> None:
    """No further pod is evicted, and the node takes pods again."""
    scene, process = begun()
    process.attempt(policy="nodes")
    stop(scene, process)
    scene.run(10)
    assert (taints(scene), pods_on(scene)) == ([], ["agent", "db", "web", "web"])
    assert only(scene).result is Result.REFUSED
    assert scene.victims() == []
