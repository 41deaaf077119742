"""Kills pause after an outage, and none is forgotten after etcd is restored."""

from datetime import timedelta

import pytest

from chaosd.config.model import Limits
from chaosd.kill.halt import resume_now
from chaosd.reasons import Code
from chaosd.schedule.times import Every
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Process
from tests.support.scenes.scene import LEASE, LEDGER, Scene, changed, codes, configured, policy

PAUSED = configured(
    policy(schedule=Every(timedelta(minutes=1))), pause_after_outage=timedelta(minutes=5)
)


def struck_after(scene: Scene, process: Process) -> float:
    """Run until something more is killed; how many seconds that took."""
    struck, began = len(scene.victims()), scene.seconds()
    while len(scene.victims()) == struck:
        scene.run(10)
        assert scene.seconds() < began + 900, codes(process.ended[-1])
    return scene.seconds() - began


@pytest.mark.parametrize(("seconds", "pause"), [(10, False), (60, True)])
def test_kills_pause_after_an_outage_longer_than_the_lease(seconds: int, pause: bool) -> None:
    """Five minutes pass before the next kill, and the reason says until when."""
    scene = Scene(PAUSED, on.shop)
    process = scene.process()
    scene.run(130)
    scene.fault(do="status", status=503)
    scene.run(seconds)
    scene.sandbox.api.faults.clear()
    waited = struck_after(scene, process)
    assert (300 <= waited < 400) if pause else waited < 100
    why = [str(reason) for ended in process.ended for reason in ended.reasons]
    assert (
        any(
            "was unavailable for" in text and "kills resume at Wed 2026-03-04 10:0" in text
            for text in why
        )
        is pause
    )


@pytest.mark.parametrize("crash", [False, True])
def test_a_takeover_pauses_after_a_crash_and_not_after_an_orderly_end(crash: bool) -> None:
    """A lease that was given back had no gap. The pause outlasts the process that began it."""
    scene = Scene(PAUSED, on.shop)
    first, second = scene.process("a"), scene.process("b")
    scene.run(70)
    first.die() if crash else first.stop()
    scene.run(60)
    assert second.context.leading
    third = scene.process("c")
    scene.run(5)
    second.stop()
    waited = struck_after(scene, third)
    assert (200 < waited < 350) if crash else waited < 100


def test_a_rolled_back_ledger_halts_until_resumed() -> None:
    """etcd was restored: the kills since then are missing in the ledger. Every replica stops, also
    one that starts later, until a person resumes; the ledger is trusted from then on."""
    scene = Scene(configured(policy(schedule=Every(timedelta(minutes=1)))), on.shop)
    scene.process("a"), scene.process("b")
    scene.run(70)
    old = scene.ledger()
    scene.run(180)
    struck, known = len(scene.victims()), scene.ledger().revision
    scene.rewrite(lambda _: old)
    scene.run(60)
    for process in scene.processes:
        process.die()
    late = scene.process("c")
    scene.run(120)
    assert len(scene.victims()) == struck
    halt = scene.ledger().halt
    assert halt is not None
    assert f"went back from revision {known} to {old.revision}" in halt.why
    assert codes(late.attempt()) == {Code.HALTED}
    resume_now(scene.store())
    struck_after(scene, late)
    assert scene.ledger().halt is None


def test_a_start_after_a_long_absence_treats_limits_as_used_up() -> None:
    """The lease was not renewed for hours: perhaps it is old, and the ledger too. After a day the
    daily limit is free again; a person may say that all is well."""
    limits = Limits(per_hour=9, per_day=99, concurrent=5)
    scene = Scene(changed(configured(), limits=limits), on.shop)
    scene.leader().die()
    scene.clock.advance(timedelta(hours=2))
    process = scene.process("b")
    scene.run(30)
    ended = process.attempt()
    assert codes(ended) == {Code.AFTER_OUTAGE}
    assert "kills resume at Thu 2026-03-05 12:00:1" in str(ended.reasons[0])
    scene.clock.advance(timedelta(hours=23))
    process.step("lead")
    assert codes(process.attempt()) == {Code.AFTER_OUTAGE}
    resume_now(scene.store())
    scene.clock.advance(1)
    assert process.attempt().result == "killed"


def test_a_running_process_knows_its_limits_after_a_long_outage() -> None:
    """It remembers the ledger's revision, so that an older one would not escape it."""
    scene = Scene(configured(), on.shop)
    process = scene.leader()
    for path in (LEASE, LEDGER):
        scene.fault(do="status", status=503, path=path)
    scene.clock.advance(timedelta(hours=2))
    process.step("lead")
    scene.sandbox.api.faults.clear()
    process.step("lead")
    assert process.attempt().result == "killed"


def test_a_daemon_that_was_off_for_the_night_knows_its_limits() -> None:
    """It gave its lease back: no snapshot of etcd has brought back one that was in use."""
    scene = Scene(configured(), on.shop)
    scene.leader().stop()
    scene.clock.advance(timedelta(hours=12))
    process = scene.process("b")
    scene.run(30)
    assert process.attempt().result == "killed"
