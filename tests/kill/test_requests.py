"""Manual attempts run once, on the leader, with all guards, and get an answer."""

from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.config.model import Action, Limits
from chaosd.kill.attempt import SKIPPED
from chaosd.ledger.rules import REQUEST_LIFETIME
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.daemon import Died
from tests.support.scenes import troubles as on
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.manual_attempts import answer, ask
from tests.support.scenes.process import Hook, Process, die
from tests.support.scenes.scene import LEDGER, Scene, codes, configured, policy


def test_a_request_is_attempted_and_answered_within_seconds() -> None:
    """One kill of any workload, and the person reads what became of it."""
    scene = Scene(fill=on.shop)
    process = scene.process()
    scene.run(10)
    request = ask(scene)
    scene.run(3)
    assert answer(scene).answer == "killed"
    (intent,) = scene.ledger().all_intents()
    assert intent.action_id.endswith(f"#0.{request.id}")
    assert len(process.ended) == len(scene.victims()) == 1


def test_a_named_workload_is_the_one_that_is_killed() -> None:
    """And no other, also where the draw would have it otherwise."""
    scene = Scene(fill=on.shop)
    scene.process()
    scene.run(5)
    for number, workload in enumerate((on.WEB, on.CART)):
        ask(scene, f"ask-{number}", workload)
        scene.run(5)
    assert {intent.workload for intent in scene.ledger().all_intents()} == {on.WEB, on.CART}
    assert [answer(scene, f"ask-{number}").answer for number in (0, 1)] == ["killed"] * 2


def paused(scene: Scene) -> None:
    on.paused(scene, scene.processes[0])


def halted(scene: Scene) -> None:
    on.halted(scene, scene.processes[0])


def spoiled(scene: Scene) -> None:
    scene.file.spoil()


@pytest.mark.parametrize(
    ("trouble", "code"),
    [
        (halted, Code.HALTED),
        (paused, Code.POLICY_PAUSED),
        (spoiled, Code.CONFIGURATION_INVALID),
    ],
)
def test_guards_apply_to_requests_and_give_their_reason(trouble: object, code: Code) -> None:
    """Nobody gets around a halt by asking."""
    assert callable(trouble)
    scene = Scene(fill=on.shop)
    scene.process()
    scene.run(5)
    trouble(scene)
    scene.run(5)
    ask(scene)
    scene.run(3)
    assert answer(scene).answer == SKIPPED
    assert [reason.code for reason in answer(scene).reasons] == [code]
    assert scene.victims() == []


def test_limits_hold_for_requests_too() -> None:
    """Ten people ask, one pod goes; each is told why."""
    scene = Scene(configured(policy(), limits=Limits(per_hour=1)), on.shop)
    scene.process()
    scene.run(5)
    for number in range(10):
        ask(scene, f"ask-{number}")
    scene.run(30)
    answers = [answer(scene, f"ask-{number}").answer for number in range(10)]
    assert sorted(answers) == ["killed", *[SKIPPED] * 9]
    assert len(scene.victims()) == 1


@pytest.mark.parametrize(
    ("to", "workload", "codes"),
    [
        ("unknown", "", [Code.CONFIGURATION_CHANGED]),
        ("web", "shop/Deployment/nobody", [Code.NO_CANDIDATE, Code.GONE]),
    ],
)
def test_a_request_for_something_unknown_is_answered(
    to: str, workload: str, codes: list[Code]
) -> None:
    """A policy or a workload that nobody knows."""
    scene = Scene(fill=on.shop)
    scene.process()
    scene.run(5)
    ask(scene, workload=workload, to=to)
    scene.run(3)
    assert answer(scene).answer == SKIPPED
    assert [reason.code for reason in answer(scene).reasons] == codes


def test_only_the_leader_takes_a_request() -> None:
    """The follower sees it too."""
    scene = Scene(fill=on.shop)
    leader, follower = scene.process("a"), scene.process("b")
    scene.run(10)
    ask(scene)
    scene.run(10)
    assert (len(leader.ended), len(follower.ended)) == (1, 0)


@pytest.mark.parametrize(("waits", "answered"), [(50, "killed"), (61, "")])
def test_a_request_expires_after_exactly_one_minute(waits: int, answered: str) -> None:
    """Nobody led when it was asked: within its minute it is still attempted."""
    scene = Scene(fill=on.shop)
    first = scene.leader()
    first.stop()
    ask(scene)
    scene.clock.advance(waits)
    scene.process("b")
    scene.run(8)
    assert answer(scene).answer == answered
    assert len(scene.victims()) == bool(answered)


def test_an_expired_request_is_answered_as_late() -> None:
    """It was taken in time, and another attempt was in the way."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    request = ask(scene)
    process.step("observe")
    scene.clock.advance(REQUEST_LIFETIME + timedelta(seconds=1))
    process.step("lead")
    process.step("attempts")
    ended = process.ended[-1]
    assert (ended.result, codes(ended)) == (SKIPPED, {Code.TOO_LATE})
    assert answer(scene, request.id).answer == SKIPPED
    assert scene.victims() == []


# ------------------------------------------------------------------ once


def dies(scene: Scene, where: str, nth: int) -> Process:
    """A leader that is gone right before a request of its own."""
    process = scene.process(through=Hook(where, die, on_request=nth))
    with pytest.raises(Died):
        scene.run(30)
    process.die()
    return process


@pytest.mark.parametrize(
    ("where", "nth", "answered"),
    [
        (f"PATCH {LEDGER}", 2, "killed"),  # to reserve
        ("/eviction", 1, "failed"),
        (f"PATCH {LEDGER}", 4, "killed"),  # to answer
    ],
    ids=["before the reservation", "before the strike", "before the answer"],
)
def test_a_crash_never_runs_a_request_twice(where: str, nth: int, answered: str) -> None:
    """What was begun is not begun again by the next leader, whatever became of it; but the person
    is told."""
    scene = Scene(fill=on.shop)
    scene.at(5, lambda: ask(scene))
    dies(scene, where, nth)
    scene.process("b")
    scene.run(50)
    assert answer(scene).answer == answered
    assert len(scene.victims()) == (answered == "killed")


def test_an_answer_that_could_not_be_written_is_written_later() -> None:
    """The leader lives on: it does not leave the person without."""
    scene = Scene(fill=on.shop)
    process = scene.process()
    scene.run(10)
    request = ask(scene)
    process.step("observe")
    scene.fault(do="status", status=500, verbs=("patch",), path="/configmaps/", skip=2, count=3)
    process.step("attempts")
    assert process.ended[-1].result == "killed"
    assert answer(scene, request.id).answer == ""
    scene.run(10)
    assert answer(scene, request.id).answer == "killed"
    assert len(scene.victims()) == 1


@pytest.mark.parametrize("when", ["before", "after"])
@pytest.mark.parametrize("skip", [0, 1, 2])
def test_a_lost_response_never_runs_a_request_twice(skip: int, when: str) -> None:
    """Reserving, settling, answering: at most one kill, and the person gets an answer."""
    scene = Scene(fill=on.shop)
    scene.process()
    scene.run(10)
    ask(scene)
    scene.fault(do="lost", when=when, verbs=("patch",), path="/configmaps/", skip=skip, count=1)
    scene.run(40)
    assert answer(scene).answer in ("killed", SKIPPED)
    assert len(scene.victims()) == (answer(scene).answer == "killed")


def test_a_crash_is_answered_once_its_helper_pod_has_done_it() -> None:
    """Its outcome is never known at once, and `chaosd attempt` exits by the answer."""

    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, annotations=TO_LOST_JOBS)

    scene = Scene(configured(policy(action=Action.CRASH), helper=HELPER), fill)
    scene.process()
    scene.run(10)
    ask(scene)
    scene.run(20)
    assert answer(scene).answer == "killed"
    assert len(list(scene.ledger().all_intents())) == 1


@pytest.mark.parametrize(("when", "answered"), [("before", "failed"), ("after", "killed")])
def test_a_kill_that_cannot_be_fenced_at_once_is_answered_later(when: str, answered: str) -> None:
    scene = Scene(fill=on.shop, timings=replace(Timings.instant(), stop=(60, 60)))
    scene.process()
    scene.run(10)
    ask(scene)
    scene.fault(do="lost", when=when, path="/eviction$", count=1)
    scene.fault(do="status", status=500, verbs=("patch",), path="/pods/.*/status$", count=2)
    scene.run(20)
    assert answer(scene).answer == answered
