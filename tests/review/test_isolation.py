"""An error or a hang in judging or wording delays no thaw, undo or sweep, and allows no kill."""

from contextlib import suppress
from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.daemon.process import Process as Daemon
from chaosd.kill.log_events import IntentEvent
from chaosd.ledger.ledger import Result, Verdict
from chaosd.reasons import Code
from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from tests.daemon.site import only_web
from tests.support.scenes import drains, freezes, troubles
from tests.support.scenes.scene import Scene, codes, only
from tests.support.tape import Tape


class Bug(Exception):
    pass


class BrokenReviewer:
    """Fails at one of its two jobs, until it is fixed."""

    def __init__(self, real, job):
        self._real, self.job = real, job

    def begin(self, *arguments):
        if self.job == "begin":
            raise Bug
        return self._real.begin(*arguments)

    def note_broken_pods(self, ledger):
        if self.job == "note_broken_pods":
            raise Bug
        return self._real.note_broken_pods(ledger)


class BrokenReport(Tape):
    """Fails where a real one judges results."""

    def stepped(self, intent, what, **fields):
        if what is IntentEvent.CONCLUDED:
            raise Bug

    def observed(self, context):
        raise Bug


def rewire(process, **parts):
    process.context = replace(process.context, **parts)
    process.process = Daemon(process.context, process.connection)


def break_reviewer(process, job):
    reviewer = BrokenReviewer(process.context.reviewer, job)
    rewire(process, reviewer=reviewer)
    return reviewer


def break_judging(process, how):
    if how == "hangs":
        process.busy.add("review")
    elif how == "broken pods":
        break_reviewer(process, "note_broken_pods")
    else:
        rewire(process, report=BrokenReport())


def run_second(scene):
    """Like the real loops, the threads go on after an error."""
    end = scene.now() + timedelta(seconds=1)
    for _ in range(10):
        with suppress(Bug):
            return scene.run((end - scene.now()).total_seconds())
    raise AssertionError("a thread that the scene waits for keeps failing")


def seconds_until(scene, is_done):
    began = scene.seconds()
    while not is_done():
        assert scene.seconds() < began + 300
        run_second(scene)
    return scene.seconds() - began


def return_node(how):
    scene, process = drains.held()
    if how:
        break_judging(process, how)
    return seconds_until(scene, lambda: only(scene).verdict and not drains.taints(scene))


def thaw(how):
    scene, process = freezes.frozen_scene()
    if how:
        break_judging(process, how)
    return seconds_until(scene, lambda: not (freezes.is_frozen(scene) or only(scene).owes_thaw))


def sweep(how):
    scene, process = freezes.frozen_scene()
    if how:
        break_judging(process, how)
    troubles.ledger_deleted(scene, process)
    return seconds_until(scene, lambda: not freezes.is_frozen(scene))


def rescue(how):
    scene, process = drains.held()
    if how:
        break_judging(process, how)
    scene.fault(do="status", status=422, verbs=("get", "patch"), path="-ledger", count=10**6)
    return seconds_until(scene, lambda: not drains.taints(scene))


@pytest.mark.parametrize("how", ["hangs", "broken pods", "wording"])
@pytest.mark.parametrize("undo", [return_node, thaw, sweep, rescue])
def test_an_undo_comes_as_soon_as_ever(undo, how):
    # A new observer begins its count of seconds again.
    assert undo(how) <= undo(None) + 1


def web_scene():
    scene = Scene(fill=only_web)
    return scene, scene.leader(without=("plan",))


def test_nothing_is_killed_if_nobody_can_say_whom_to_spare():
    scene, process = web_scene()
    reviewer = break_reviewer(process, "begin")
    with pytest.raises(Bug):
        process.attempt()
    assert (scene.victims(), [*scene.ledger().all_intents()]) == ([], [])
    reviewer.job = None
    assert process.attempt().result == "killed"


def test_nothing_is_killed_while_broken_pods_may_be_missing_from_the_ledger():
    scene, process = web_scene()
    reviewer = break_reviewer(process, "note_broken_pods")
    assert process.attempt().result == "killed"
    scene.run(30)
    assert only(scene).verdict is Verdict.RECOVERED
    assert codes(process.attempt()) == {Code.UNREADABLE}
    assert "judge earlier kills: Bug " in process.tape.failures
    reviewer.job = None
    scene.run(610)  # the next pruning changes the ledger
    assert process.attempt().result == "killed"


def test_a_drain_evicts_no_further_pod_while_broken_pods_may_be_missing():
    scene, process = drains.begun()
    break_reviewer(process, "note_broken_pods")
    process.attempt(policy="nodes")
    scene.run(300)
    assert (scene.victims(), drains.taints(scene)) == ([], [])


def test_an_error_in_wording_loses_no_other_event_count_or_record():
    scene, process = web_scene()
    report = BrokenReport()
    make_event = process.context.make_event

    def fail_for_the_first_kill(event):
        if report.results[0][0] in event.name:
            raise Bug
        make_event(event)

    rewire(process, report=report, make_event=fail_for_the_first_kill)
    for _ in range(2):
        process.process.timetable.attempts.run_slot(Slot("web", EVERY_WORKLOAD, scene.now()))
        for _ in range(120):
            run_second(scene)
    assert [result for _, result in report.results] == [str(Result.KILLED)] * 2
    assert len(scene.events("ChaosRecovered")) == 1
    scene.clock.advance(timedelta(minutes=10))
    seconds_until(scene, lambda: len([*process.context.history.kills(pytest.fail)]) == 2)
