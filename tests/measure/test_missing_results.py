"""No kill begins without its check, and a missing result has its true reason."""

from contextlib import suppress
from datetime import timedelta
from threading import Event

import pytest

from chaosd.actions import CheckName
from chaosd.cli.verdict import judge_answer
from chaosd.daemon.wiring import run_in_background
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.wording.long_form import describe_measurement
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.shown import Shown
from chaosd.measure.sampler import KillMeter
from chaosd.measure.service.service_sampler import ServiceSampler
from chaosd.reasons import Code
from tests.cases.serving import install
from tests.evidence.outputs import answer_of
from tests.measure.kills import PROBED, WEB, Kills, web
from tests.support.marks import linux_only
from tests.support.scenes.neighbors import BOOKS, runs
from tests.support.scenes.scene import Scene, configured, only, policy
from tests.support.scenes.silent_meter import SilentMeter
from tests.support.tables import named_rows


def leading(fill=None, **keys):
    scene = Scene(configured(policy(**keys)), fill or web(2, PROBED))
    return scene, scene.leader(without=("plan",))


def measure(process, start, **options):
    meter = KillMeter(process.context, process.connection.api, start, **options)
    process.context.instruments.kill_meter = meter


def state_of(scene):
    return judge_answer(answer_of(only(scene)), scene.now(), has_service_check=True)


def test_no_kill_begins_before_its_sampler():
    scene, process = leading()
    stalled = []
    measure(process, stalled.append, start_timeout=0)
    for _ in range(21):
        scene.run(1)
        (reason,) = process.attempt().reasons
        assert reason.code is Code.TOO_SLOW
    assert "measuring 20 other kills" in reason.detail
    stalled[0]()  # it ends without waiting for a kill, and frees its place
    scene.run(1)
    assert "didn't start in time" in process.attempt().reasons[0].detail
    assert (scene.victims(), scene.ledger().failing_checks) == ([], {})


def test_slow_pods_of_one_namespace_leave_places_for_the_others():
    """Each sampler here goes on after its kill, as one does for a pod that is slow to stop."""

    def fill(cluster):
        runs(WEB)(cluster)
        runs(BOOKS)(cluster)

    scene, process = leading(fill)
    over = Event()

    class Lingering:
        is_ready, needs_baseline, pause, baseline_error = True, False, 0, None

        def __init__(self, api, plan): ...
        def begin(self, start, due): ...
        def take_samples(self, *, baseline): ...
        def close(self): ...

        def follow(self, intent):
            return over.wait()

        def evaluate(self, intent):
            return Shown()

    measure(process, run_in_background, samplers={CheckName.SERVICE: Lingering})
    try:
        for _ in range(5):
            assert process.attempt(workload=WEB).result == "killed"
            scene.run(5)
        reason = process.attempt(workload=WEB).reasons[-1]
        assert "still measuring 5 earlier kills in namespace shop" in reason.detail
        assert process.attempt().intent.workload == BOOKS
    finally:
        over.set()


def test_a_lack_of_threads_uses_up_no_place():
    def refuse(_):
        raise RuntimeError("can't start new thread")

    scene, process = leading()
    measure(process, refuse)
    for _ in range(21):
        scene.run(1)
        assert "no thread" in process.attempt().reasons[0].detail


def test_a_read_without_an_answer_skips_the_kill():
    scene, process = leading()
    measure(process, run_in_background)
    scene.fault(do="lost", path="/endpointslices$")
    assert [reason.code for reason in process.attempt().reasons] == [Code.TOO_SLOW]
    assert scene.victims() == []


def test_a_sampler_that_dies_during_the_baseline_skips_the_kill():
    class Dying(ServiceSampler):
        @property
        def is_ready(self):
            raise MemoryError

    def run(work):
        with suppress(MemoryError):
            work()

    scene, process = leading(install("long-shutdown"))
    measure(process, run, samplers={CheckName.SERVICE: Dying})
    ended = process.attempt()
    assert scene.victims() == []
    assert "ended with an error" in ended.reasons[0].detail


def test_a_workload_that_is_slow_to_read_does_not_hold_up_the_queue():
    scene, process = leading(draw="evidence")
    measure(process, lambda _: None, start_timeout=0)
    process.attempt()
    assert scene.ledger().failing_checks[WEB].holds_back("web", scene.now())


@named_rows(
    ("keys", "notes", "why"),
    {
        "by the policy": ({"shutdown_probe": False}, {}, "shutdownProbe: false"),
        "by the owner": ({}, {"chaosd.io/shutdown-probe": "false"}, "chaosd.io/shutdown-probe"),
    },
)
def test_a_check_that_is_off_names_its_switch(keys, notes, why):
    scene, process = leading(web(2, PROBED, notes=notes), **keys)
    measure(process, run_in_background)
    process.attempt()
    scene.run(70)
    assert state_of(scene).waiting is None
    assert why in state_of(scene).account.cost


def test_a_new_leader_says_that_the_measurements_are_lost():
    scene, process = leading()
    process.context.instruments.kill_meter = SilentMeter()
    process.attempt()
    process.die()
    measure(scene.process("b", without=("plan",)).start(), run_in_background)
    scene.run(120)
    state = state_of(scene)
    assert state.waiting is None
    assert "change of leader" in state.account.cost
    assert "shutdownProbe" not in state.account.next_step


@linux_only
@pytest.mark.realtime
def test_a_pipeline_waits_for_a_pod_that_is_slow_to_stop(tmp_path):
    kills = Kills(tmp_path, install("long-shutdown"))
    site = kills.site
    with site, kills.daemon:
        kills.attempt()
        (stopping,) = site.until(lambda: [each for each in site.intents() if each.verdict])
        for seconds in (30, 60, 90):
            later = stopping.verdict_at + timedelta(seconds=seconds)
            site.until(lambda later=later: kills.context.clock.now() > later)
        (stopped,) = site.until(lambda: [each for each in site.intents() if each.shown.checks])
    before, after = (
        judge_answer(answer_of(intent), later, has_service_check=True)
        for intent in (stopping, stopped)
    )
    assert (bool(before.waiting), before.account.word) == (True, "pending")
    measurement = assess_intent(stopping).deciding.measurement
    assert "hasn't finished measuring" in describe_measurement(measurement)
    assert (after.waiting, after.account.word) == (None, "recovered")
    assert stopped.shown.sampling is Sampling.STARTED
