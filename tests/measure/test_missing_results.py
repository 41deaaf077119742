"""No kill begins without its check, and a missing result has its true reason."""

from __future__ import annotations

from chaosd.cli.verdict import judge_answer
from chaosd.daemon.wiring import run_in_background
from chaosd.evidence.assessment import assess_intent
from chaosd.ledger.shown import Served, ServiceCheck, Shown
from chaosd.measure.sampler import KillMeter
from chaosd.reasons import Code
from tests.cases.serving import install
from tests.evidence.outputs import answer_of
from tests.measure.kills import PROBED, WEB, web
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
    process.context.instruments.kill_meter = SilentMeter()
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


def test_a_pipeline_waits_for_a_pod_that_is_slow_to_stop():
    scene, process = leading(install("long-shutdown"))
    process.context.instruments.kill_meter = SilentMeter()
    process.attempt()
    scene.run(99)
    intent = only(scene)
    assert scene.cluster.get("pods", "shop", intent.victim.name)
    assert (scene.now() - intent.verdict_at).total_seconds() > 90
    assert state_of(scene).waiting
    assert state_of(scene).account.word == "pending"
    assert "hasn't finished measuring" in assess_intent(intent).deciding.result
    check = ServiceCheck(Served.NO_SERVICE)
    process.context.showed(intent.id, Shown(checks={intent.workload: check}))
    assert (state_of(scene).waiting, state_of(scene).account.word) == (None, "recovered")
