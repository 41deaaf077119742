"""An error or a hang in judging or wording delays no thaw, undo or sweep, and allows no kill."""

from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from threading import Event

import pytest

from chaosd.daemon.process import Process as Daemon
from chaosd.kill.log_events import IntentEvent
from chaosd.ledger.ledger import Result
from chaosd.reasons import Code
from chaosd.sandbox.server import AcceleratedClock
from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from tests.daemon.inside import Inside
from tests.daemon.site import Site, only_web
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.failing import stayed_broken
from tests.support.scenes import drains, freezes, troubles
from tests.support.scenes.cuts import CUT, allow_cuts
from tests.support.scenes.helper_side import HELPER, HELPERS, lost
from tests.support.scenes.scene import Scene, codes, configured, only, policy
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


def unjudged_cut():
    """A cut has left one of two pods broken, while the reviewer couldn't say so."""
    scene = Scene(configured(CUT, policy("evict"), helper=HELPER), two_pods)
    process = scene.leader(without=("plan",))
    process.attempt()
    scene.run(120)
    reviewer = break_reviewer(process, "note_broken_pods")
    process.context.showed(only(scene).id, stayed_broken("shop/Deployment/web"))
    assert not scene.ledger().broken
    return scene, process, reviewer


def two_pods(cluster):
    scenarios.namespace(cluster, HELPERS)
    scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, annotations=TO_LOST_JOBS)
    allow_cuts(cluster, "dns")


def test_nothing_is_killed_while_broken_pods_may_be_missing_from_the_ledger():
    scene, process, reviewer = unjudged_cut()
    broken = only(scene).victim
    assert codes(process.attempt(policy="evict")) == {Code.UNREADABLE}
    assert "judge earlier kills: Bug " in process.tape.failures
    reviewer.job = None
    scene.fault(do="status", status=422, verbs=("patch",), path="-ledger", count=1)
    assert process.attempt(policy="evict").result == "skipped"
    assert process.attempt(policy="evict").result == "killed"
    assert lost(scene) == [broken.path]


def test_a_cut_is_kept_until_it_could_be_judged():
    scene, process, reviewer = unjudged_cut()
    broken = only(scene).victim
    scene.clock.advance(timedelta(days=2))
    for _ in range(60):
        run_second(scene)
    assert process.context.leading
    reviewer.job = None
    scene.run(10)
    assert [pod.uid for pod in scene.ledger().broken.values()] == [broken.uid]
    assert not scene.ledger().outcomes


def test_a_drain_is_called_off_once_broken_pods_may_be_missing():
    scene, process = drains.begun()
    process.attempt(policy="nodes")
    break_reviewer(process, "note_broken_pods")
    assert seconds_until(scene, lambda: not drains.taints(scene)) < drains.HOLD
    assert scene.victims() == []


@pytest.mark.realtime
def test_a_hanging_review_does_not_keep_the_lease(tmp_path):
    hangs, ends = Event(), Event()

    def hang(_):
        hangs.set()
        site.bell.ring()
        ends.wait()

    clock = AcceleratedClock()
    with Site(tmp_path, fill=only_web, now=clock.now) as site:
        daemon = Inside(site, clock, "a")
        daemon.context = replace(daemon.context, make_event=hang)
        daemon.process = Daemon(daemon.context, daemon.connection)
        with daemon:
            site.until(hangs.is_set)
            assert daemon.stop()
        ends.set()
        assert not site.lease().holder_identity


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
