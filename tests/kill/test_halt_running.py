"""Halting a running chaosd: acknowledged once nothing can start any more, visible, and lasting."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import TargetKind
from chaosd.kill.halt import Halting, resume_now
from chaosd.ledger.ledger import Halt
from chaosd.reasons import Code
from chaosd.schedule.times import Every
from chaosd.victims.pod.target import PodTarget
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import Scene, codes, configured, policy

LIVE = configured(policy(schedule=Every(timedelta(minutes=1))))
TWO = configured(
    policy(schedule=Every(timedelta(minutes=1))),
    policy("other", schedule=Every(timedelta(minutes=1))),
)


def halting(
    scene: Scene, why: str = "release", policy: str = "", lasts: timedelta | None = None
) -> Halting:
    """Somebody's ``chaosd halt``."""
    ports = connection(scene.sandbox, scene.clock)
    targets = {TargetKind.POD: PodTarget(ClusterClient(ports.api))}
    stop = Halt("ann", why, scene.now(), scene.now() + lasts if lasts else None)
    return Halting(scene.store(), scene.clock, targets, stop, policy)


def annotate(scene: Scene, text: str | None) -> None:
    """Somebody's ``kubectl annotate``."""
    with scene.cluster.edit("configmaps", NAMESPACE, "chaosd-ledger") as item:
        annotations = dict(item["metadata"].get("annotations") or {})
        annotations.pop("chaosd.io/halt", None)
        item["metadata"]["annotations"] = annotations | ({"chaosd.io/halt": text} if text else {})


# ------------------------------------------------------------------ acknowledged


def test_a_timed_halt_ends_by_itself() -> None:
    """Also for a process that starts meanwhile; nothing is caught up."""
    scene = Scene(LIVE, on.shop)
    scene.process("a")
    scene.run(130)
    struck = len(scene.victims())
    assert not halting(scene, lasts=timedelta(minutes=5)).step()
    scene.run(100)
    scene.processes[0].stop()
    scene.process("b")
    scene.run(190)
    assert len(scene.victims()) == struck
    scene.run(130)
    assert struck < len(scene.victims()) <= struck + 3


def test_a_halt_waits_for_a_running_kill() -> None:
    """Reserved and not yet sent: the halt is written, and acknowledged when it is settled."""
    scene = Scene(fill=on.shop)
    progress: list[Any] = []
    own: list[Halting] = []

    def meanwhile() -> None:
        own.append(halting(scene))
        progress.append(own[0].step())

    process = scene.leader(through=Hook("/eviction", meanwhile))
    ended = process.attempt()
    assert ended.intent
    assert ended.intent.id in progress[0][0]
    assert ended.result == "killed"
    assert not own[0].step()


# ------------------------------------------------------------------ what goes on


def test_a_paused_policy_stops_and_the_others_continue() -> None:
    """Until it alone is resumed."""
    scene = Scene(TWO, on.shop)
    process = scene.process()
    scene.run(10)
    assert not halting(scene, policy="web").step()
    scene.run(130)
    results = {(a.partition("/")[0], result) for a, result, _ in process.tape.attempts}
    assert results == {("web", "skipped"), ("other", "killed")}
    assert [policy.paused for policy in process.tape.last_status.policies] == [True, False]
    resume_now(scene.store(), "web")
    scene.run(70)
    assert [policy.paused for policy in process.tape.last_status.policies] == [False, False]
    assert ("web", "killed") in {(a.partition("/")[0], r) for a, r, _ in process.tape.attempts}


def test_the_first_halt_stays_and_resume_ends_all_but_the_one_in_the_file() -> None:
    """Two people halt, one annotates, and the file says so too: only the file is left over."""
    scene = Scene(configured(policy(), halted=True), on.shop)
    process = scene.leader()
    halting(scene, "the first").step()
    halting(scene, "the second").step()
    annotate(scene, "by kubectl")
    process.step("observe")
    command, annotation, configuration = process.tape.last_status.halts
    assert (command.who, command.why) == ("ann", "the first")
    assert (annotation.why, configuration.source) == ("by kubectl", "configuration")
    resume_now(scene.store())
    process.step("observe")
    assert [halt.source for halt in process.tape.last_status.halts] == ["configuration"]
    assert codes(process.attempt()) == {Code.HALTED}


# ------------------------------------------------------------------ seen


@pytest.mark.parametrize("source", ["command", "annotation", "configuration"])
def test_a_halt_is_seen_within_seconds_and_so_is_its_end(source: str) -> None:
    """By the leader and by whoever follows, with who, why and when."""
    scene = Scene(LIVE, on.shop)
    processes = [scene.process("a"), scene.process("b")]
    scene.run(20)
    begin: dict[str, Callable[[], object]] = {
        "command": lambda: halting(scene).step(),
        "annotation": lambda: annotate(scene, "release"),
        "configuration": lambda: scene.file.write(configured(halted=True), "second"),
    }
    begin[source]()
    began = scene.now()
    scene.run(8)
    for process in processes:
        (halt,) = process.tape.last_status.halts
        assert halt.source == source
        assert halt.who
        assert "release" in halt.why or source == "configuration"
        assert (halt.since or halt.seen_since) - began <= timedelta(seconds=8)
    scene.file.write(LIVE, "third")
    resume_now(scene.store())
    scene.run(8)
    assert [process.tape.last_status.halts for process in processes] == [(), ()]
