"""A history that can't be written loses no failure, and in the end stops kills."""

from datetime import timedelta
from hashlib import shake_128

import pytest
from msgspec.structs import replace

from chaosd.ledger.ledger import HistoryFailure, LastKill
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.ledger.store import MAX_BYTES, encode, fit
from chaosd.outputs.status import current_status
from chaosd.reasons import Code
from chaosd.schedule.times import Every
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, codes, configured, only, policy

FAILED = ServiceCheck(Served.NO, "web", Method.CONNECTIONS, 240, 198, 20)
HISTORY = "/configmaps/chaosd-history-"


def killed_once(*, spare_failed: bool) -> tuple[Scene, Process]:
    """web has failed an eviction, which isn't in the history yet."""
    evicts = policy(schedule=Every(timedelta(days=300)), spare_failed=spare_failed)
    scene = Scene(configured(evicts), on.web(3, opt_in=True))
    process = scene.leader()
    assert process.attempt().result == "killed"
    scene.run(10)
    process.context.showed(only(scene).id, Shown(checks={on.WEB: FAILED}))
    return scene, process


def refuse_writes(scene: Scene, status: int = 403) -> None:
    scene.fault(do="status", status=status, verbs=("patch",), path=HISTORY)
    scene.fault(do="status", status=status, verbs=("create",), path="/configmaps")


def wait(scene: Scene, **span: float) -> None:
    """Let time pass, after which the leader tries to write the history once."""
    scene.clock.advance(timedelta(**span))
    scene.run(25)


@pytest.mark.parametrize("status", [403, 422, 500])
def test_kills_stop_after_hours_and_resume_by_themselves(status: int) -> None:
    scene, process = killed_once(spare_failed=False)
    refuse_writes(scene, status)
    wait(scene, minutes=11)
    wait(scene, hours=2)
    assert process.attempt().result == "killed"
    scene.run(10)
    wait(scene, hours=1)
    assert codes(process.attempt()) == {Code.HISTORY_UNWRITABLE}
    assert current_status(process.context).why_not == "historyUnwritable"
    scene.sandbox.api.faults.clear()
    wait(scene, minutes=11)
    assert process.attempt().result == "killed"


def test_the_next_leader_kills_nothing_even_before_it_has_tried_to_write() -> None:
    scene, process = killed_once(spare_failed=False)
    refuse_writes(scene)
    wait(scene, minutes=11)
    process.stop()
    scene.clock.advance(timedelta(hours=4))
    later = scene.process("b")
    later.step("reload", "lead")
    assert codes(later.attempt()) == {Code.HISTORY_UNWRITABLE}


def test_a_failure_stays_in_the_ledger_until_it_is_in_the_history() -> None:
    scene, process = killed_once(spare_failed=True)
    failed = only(scene)
    refuse_writes(scene)
    wait(scene, hours=26)
    assert only(scene) == failed
    assert "notSurvived" in process.attempt().reasons[0].detail
    scene.sandbox.api.faults.clear()
    wait(scene, minutes=11)
    assert failed.id not in scene.ledger().outcomes
    assert "notSurvived" in process.attempt().reasons[0].detail


def test_a_full_ledger_keeps_the_details_that_the_history_lacks() -> None:
    scene, _ = killed_once(spare_failed=True)
    failed = replace(only(scene), detail=shake_128().hexdigest(1000))  # it can't be compressed
    ledger = replace(scene.ledger(), outcomes={failed.id: failed})
    count = (MAX_BYTES + 600 - len(encode(ledger))) // len('"0123456789ab":[1772618400,60],')
    full = replace(ledger, last_kills={f"{n:012x}": LastKill(1772618400, 60) for n in range(count)})
    assert fit(full)[0].outcomes != ledger.outcomes
    unwritten = replace(full, history_failure=HistoryFailure(scene.now(), "exceeded quota"))
    assert fit(unwritten)[0].outcomes == ledger.outcomes


@pytest.mark.parametrize(("status", "result"), [(403, "skipped"), (503, "killed")])
def test_the_last_copy_stands_in_unless_the_history_is_forbidden(status: int, result: str) -> None:
    """The copy is minutes old, and the policy doesn't ask to spare what failed."""
    scene, process = killed_once(spare_failed=False)
    scene.fault(do="status", status=status, path=HISTORY)
    wait(scene, minutes=11)
    assert process.attempt().result == result
