"""A change during an attempt stops it, right up to the reservation."""

from collections.abc import Callable
from datetime import datetime
from typing import Any

import pytest

from chaosd.calls import Unanswered
from chaosd.config.model import Configuration
from chaosd.kill.attempt import SKIPPED
from chaosd.ledger.ledger import StepState
from chaosd.ledger.rules import halt
from chaosd.reasons import Code, Reason
from chaosd.victims.etcd.guard import Guarded
from chaosd.victims.target import Impact
from tests.support.guard import Silent
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE
from tests.support.scenes.process import Hook, Process
from tests.support.scenes.scene import LEDGER, Scene, changed, codes

type Trouble = Callable[[Scene, Process], object]


def reloaded(scene: Scene, process: Process) -> None:
    scene.file.write(changed(scene.configuration, cluster="renamed"), "second")
    process.step("reload")


def overtaken(scene: Scene, _process: Process) -> None:
    """It stood still until another process led."""
    other = scene.process("b")
    other.start()
    scene.clock.advance(16)
    other.start()
    assert other.context.leading


WORST_MOMENTS = [
    (on.halted, {Code.HALTED}),
    (on.annotated, {Code.HALTED}),
    (on.paused, {Code.POLICY_PAUSED}),
    (on.spoiled, {Code.CONFIGURATION_INVALID}),
    (reloaded, {Code.CONFIGURATION_CHANGED}),
    (on.stopping, {Code.STOPPING}),
    (on.lease_ran_out, {Code.NOT_LEADING}),
    (overtaken, {Code.NOT_LEADING}),
    (on.ledger_deleted, {Code.LEDGER_UNREADABLE}),
]


@pytest.mark.parametrize(
    ("trouble", "expected"), WORST_MOMENTS, ids=[do.__name__ for do, _ in WORST_MOMENTS]
)
def test_admission_is_checked_again_after_the_victim_was_read(
    trouble: Trouble, expected: set[Code]
) -> None:
    """What changes while the cluster is being read stops it too."""
    scene = Scene(fill=on.shop)
    process = scene.leader(through=Hook("/nodes/", lambda: trouble(scene, scene.processes[0])))
    ended = process.attempt()
    assert ended.result == SKIPPED
    assert codes(ended) == expected
    assert scene.victims() == []
    configmaps = scene.cluster.get("configmaps", NAMESPACE, "chaosd-ledger")
    assert configmaps is None or scene.ledger().intents == {}


@pytest.mark.parametrize("stop", [on.halted, on.annotated])
def test_a_halt_makes_a_concurrent_reservation_fail(stop: Trouble) -> None:
    """It came between the recheck at the ledger and the reservation: nothing is reserved."""
    scene = Scene(fill=on.shop)
    hook = Hook(f"PATCH {LEDGER}", lambda: stop(scene, scene.processes[0]), on_request=2)
    ended = scene.leader(through=hook).attempt()
    assert hook.left == 0
    assert codes(ended) == {Code.HALTED}
    assert scene.ledger().intents == {}
    assert scene.victims() == []


def test_an_attempt_gives_up_on_a_ledger_that_keeps_changing() -> None:
    """Three conflicts in a row end the attempt, and nothing is killed."""
    scene = Scene(fill=on.shop)
    names = iter("abcdefgh")

    class Busy(Hook):
        def send(self, method: str, path: str, *args: Any) -> Any:
            if method == "PATCH" and path == LEDGER and process.context.leading:
                scene.rewrite(lambda ledger: halt(ledger, on.STOP, next(names)))
            return super().send(method, path, *args)

    process = scene.process(through=Busy("never", lambda: None))
    process.start()
    ended = process.attempt()
    assert codes(ended) == {Code.LEDGER_CONTENDED}
    assert len(scene.ledger().paused) == 3
    assert scene.victims() == []


def test_a_conflict_does_not_extend_the_time_to_kill() -> None:
    """It was set before the first swap: conflicts that take longer end the attempt."""
    scene = Scene(fill=on.shop)
    stops = iter("abcdefgh")

    class Slow(Hook):
        def send(self, method: str, path: str, *args: Any) -> Any:
            if method == "PATCH" and path == LEDGER and process.context.leading:
                scene.rewrite(lambda ledger: halt(ledger, on.STOP, next(stops)))
                scene.clock.advance(5.5)
            return super().send(method, path, *args)

    process = scene.process(through=Slow("never", lambda: None))
    process.start()
    ended = process.attempt()
    assert codes(ended) == {Code.TOO_LATE}
    assert "no time left to kill" in ended.reasons[0].detail
    assert len(scene.ledger().paused) == 2
    assert scene.victims() == []


def test_open_steps_of_another_process_are_settled_before_reserving() -> None:
    """Its holder is gone: the attempt itself fences it, and then goes on."""
    scene = Scene(fill=on.shop)
    with pytest.raises(ZeroDivisionError):
        scene.leader(through=Hook("/eviction", lambda: 1 / 0)).attempt()
    scene.processes[0].stop()
    process = scene.process("b")
    process.step("reload")
    process.step("lead")
    scene.clock.advance(1)
    ended = process.attempt()
    assert ended.result == "killed"
    states = [intent.steps[0].state for intent in scene.ledger().all_intents()]
    assert sorted(states) == [StepState.FAILED, StepState.KILLED]


class Spares(Silent):
    """A guard that lets nothing take down the workloads named here."""

    def __init__(self, *names: str) -> None:
        self.names = names
        self.asked: list[Impact] = []

    def object_to(self, configuration: Configuration, impact: Impact, now: datetime) -> Guarded:
        self.asked.append(impact)
        spared = [name for name in impact.workloads if name in self.names]
        return Guarded(tuple(Reason(Code.LOOKS_LIKE_ETCD, f"{name} is spared") for name in spared))


@pytest.mark.parametrize("spared", [(on.WEB,), (on.CART,), (on.WEB, on.CART)])
def test_every_guard_is_asked_about_the_whole_impact(spared: tuple[str, ...]) -> None:
    """What one objects to is not killed; another workload is, if there is one."""
    guard = Spares(*spared)
    scene = Scene(fill=on.shop)
    ended = scene.leader(guard=guard).attempt()
    struck = {removal.owner.partition("/")[0] for removal in scene.sandbox.removals()}
    left = {on.WEB: "ReplicaSet", on.CART: "StatefulSet"}
    assert struck <= {kind for name, kind in left.items() if name not in spared}
    assert len(struck) == (len(spared) < 2)
    assert (codes(ended) == {Code.NO_CANDIDATE, Code.LOOKS_LIKE_ETCD}) is (len(spared) == 2)
    asked = [impact for impact in guard.asked if impact.workloads]  # not those before a strike
    assert asked
    assert all(impact.pods and impact.locks == impact.workloads for impact in asked)


def test_an_undecided_guard_stops_the_attempt() -> None:
    """Doubt is a no."""

    class Unsure(Spares):
        def object_to(self, configuration: Configuration, impact: Impact, now: datetime) -> Guarded:
            raise Unanswered("no member answers")

    scene = Scene(fill=on.shop)
    ended = scene.leader(guard=Unsure()).attempt()
    assert (ended.result, codes(ended)) == (SKIPPED, {Code.UNREADABLE})
    assert "no member answers" in ended.reasons[0].detail
    assert scene.victims() == []
