"""Nothing is killed while a probe fails, and a failure after a kill is recorded."""

from collections.abc import Callable

import pytest

from chaosd.config.model import ALERTS, Configuration, OnFailure, Probe, ProbeTime, Prometheus
from chaosd.history.records import Kill
from chaosd.kill.lead import ACTIVITY, Activity
from chaosd.ledger.rules import resume
from chaosd.outputs.status import KillView
from chaosd.probes.ask import EVERY, ProbeWatch
from chaosd.probes.judge import State, against_kill, next_answer
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from tests.support import scenarios
from tests.support.scenes import troubles as on
from tests.support.scenes.drains import drains, shop, taints
from tests.support.scenes.probe_scene import Monitoring, Watched, probed
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, codes, configured, only, policy

SLOW = Timings(schedule=(0, 0), start=(45, 45), stop=(0, 0))
PROMETHEUS = Prometheus(url="http://prometheus:9090")


@pytest.mark.parametrize(
    ("configuration", "state", "code"),
    [
        (configured(prometheus=PROMETHEUS), State.FAILS, Code.ALERT_FIRING),
        (configured(prometheus=PROMETHEUS), State.UNKNOWN, Code.PROBE_NO_DATA),
        (probed(), State.FAILS, Code.PROBE_FAILING),
    ],
)
def test_nothing_is_killed_until_all_probes_pass(
    configuration: Configuration, state: State, code: Code
) -> None:
    """Then it is."""
    watched = Watched(Scene(configuration, on.web(3, opt_in=True)))
    watched.says(state)
    assert codes(watched.process.attempt()) == {code}
    # Commands have it from the leader.
    watched.process.step("lead")
    lease = watched.process.context.lease.read()
    probes = Activity.read(lease.annotations[ACTIVITY] if lease else None).probes
    [reason] = against_kill(configuration, "web", probes, watched.scene.now())
    assert reason.code == code
    watched.says(State.HOLDS)
    assert watched.process.attempt().result == "killed"


def test_a_monitoring_that_hangs_stops_kills() -> None:
    """Its last answer was good, and is too old."""
    watched = Watched(Scene(probed(), on.web(3, opt_in=True)))
    watched.scene.run(40)
    assert codes(watched.process.attempt()) == {Code.PROBE_NO_DATA}


def test_a_probe_that_hangs_keeps_no_other_from_being_asked() -> None:
    """A policy to which it doesn't apply goes on."""
    first, other = (Probe(name=name, url="http://x") for name in ("one", "other"))
    policies = policy(probes=("one",)), policy("free", probes=("other",))
    scene = Scene(configured(*policies, probes=(first, other)), on.web(3, opt_in=True))
    scene.settle()
    process = scene.leader()
    asked: list[Callable[[], None]] = []
    watch = ProbeWatch(process.context, Monitoring(), asked.append)
    for _ in range(10):
        watch.step()
        for ask in asked[1:]:  # the first one hangs
            ask()
        del asked[1:]
        scene.run(EVERY)
        if scene.seconds() == 5 * EVERY:
            assert codes(process.attempt()) == {Code.PROBE_NO_DATA}
            assert process.attempt(policy="free").result == "killed"


def test_an_alert_between_reservation_and_kill_still_counts() -> None:
    """It is checked once more, right before the kill."""
    scene = Scene(configured(prometheus=PROMETHEUS), on.web(3, opt_in=True))

    def burns() -> None:
        firing = next_answer(None, State.FAILS, "KubeAPIDown", scene.now())
        watched.process.context.probes.answers = {ALERTS: firing}

    hook = Hook(f"PATCH {LEDGER}", burns, on_request=None)
    watched = Watched(scene, through=hook)
    hook.arm(on_request=1)
    watched.process.attempt()
    assert only(scene).detail == "not sent: an alert is firing (KubeAPIDown) [alertFiring]"
    assert scene.victims() == []


@pytest.mark.parametrize("on_failure", ["record", "pause", "halt"])
def test_a_probe_failure_after_a_kill_triggers_its_action_once(on_failure: OnFailure) -> None:
    """It outlives the process, and who resumes isn't stopped again by the same kill."""
    watched = Watched(Scene(probed(on_failure), on.web(3, opt_in=True), SLOW))
    assert watched.process.attempt().result == "killed"
    watched.says(State.FAILS, 3 * EVERY)
    watched.process.stop()
    ledger = watched.scene.ledger()
    assert only(watched.scene).probes == {"errors": "0.2, expected < 0.01"}
    shown = KillView.of(only(watched.scene)).detail
    assert shown == "probe errors failed: 0.2, expected < 0.01"
    kill = Kill.of(only(watched.scene))
    assert kill is not None
    assert shown in kill.why
    assert bool(ledger.halt) is (on_failure == "halt")
    assert list(ledger.paused) == (["web"] if on_failure == "pause" else [])
    watched.scene.rewrite(lambda ledger: resume(resume(ledger), "web"))
    watched.starts("b")
    watched.says(State.FAILS)
    ledger = watched.scene.ledger()
    assert (ledger.halt, ledger.paused) == (None, {})


@pytest.mark.parametrize(("when", "seconds"), [("during", 20), ("after", 60)])
def test_a_probe_runs_when_it_is_due(when: ProbeTime, seconds: float) -> None:
    """During: until the deadline, although the workload has recovered at once. After: from then
    on."""
    probe = Probe(name="errors", url="http://shop", when=("before", when))
    watched = Watched(Scene(configured(probes=(probe,)), on.web(3, opt_in=True)))
    assert watched.process.attempt().result == "killed"
    failed = []
    for _ in range(20):
        watched.says(State.FAILS, EVERY)
        failed += [watched.scene.seconds()] if only(watched.scene).probes else []
    assert seconds <= failed[0] <= seconds + EVERY


def test_a_failure_during_the_next_kill_is_not_put_on_one_whose_deadline_has_passed() -> None:
    def shop_of_two(cluster: Cluster) -> None:
        for name in ("web", "api"):
            scenarios.deployment(cluster, "shop", name, 3, opt_in=True)

    watched = Watched(Scene(probed(), shop_of_two))
    assert watched.process.attempt().result == "killed"
    watched.says(State.HOLDS, 7 * EVERY)
    assert only(watched.scene).recover_by < watched.scene.now()
    assert watched.process.attempt().result == "killed"
    watched.says(State.FAILS, 3 * EVERY)
    kills = sorted(watched.scene.ledger().all_intents(), key=lambda intent: intent.reserved_at)
    assert [list(intent.probes) for intent in kills] == [[], ["errors"]]


def test_a_silent_probe_after_a_kill_is_not_blamed_on_the_kill() -> None:
    """Before the deadline or after it: Prometheus may have been on the node."""
    watched = Watched(Scene(probed("halt"), on.web(3, opt_in=True), SLOW))
    assert watched.process.attempt().result == "killed"
    watched.says(State.UNKNOWN, 9 * EVERY)
    assert only(watched.scene).probes == {}
    assert watched.scene.ledger().halt is None


@pytest.mark.parametrize("state", [State.FAILS, State.UNRATED])
def test_an_alert_ends_a_drain(state: State) -> None:
    """Its node returns to service before its time."""
    watched = Watched(Scene(configured(drains(), prometheus=PROMETHEUS), shop))
    watched.process.attempt(policy="nodes")
    watched.says(State.HOLDS, EVERY)
    assert taints(watched.scene) != []
    watched.says(state)
    assert taints(watched.scene) == []


@pytest.mark.parametrize(("state", "failed"), [(State.FAILS, {ALERTS}), (State.UNRATED, set())])
def test_an_alert_without_a_severity_counts_against_no_kill(state: State, failed: set[str]) -> None:
    watched = Watched(Scene(configured(prometheus=PROMETHEUS), on.web(3, opt_in=True)))
    assert watched.process.attempt().result == "killed"
    watched.says(state, 3 * EVERY)
    assert only(watched.scene).probes.keys() == failed
    assert codes(watched.process.attempt()) == {Code.ALERT_FIRING}
