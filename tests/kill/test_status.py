"""The observer publishes the status and prunes the ledger."""

from datetime import timedelta

from chaosd.config.model import Limits
from chaosd.ledger.ledger import Ledger, Request
from chaosd.ledger.rules import REQUEST_LIFETIME, post_request
from chaosd.outputs.pages.page import status_text
from chaosd.schedule.times import Every, MeanTime
from chaosd.schedule.windows import Weekly, Windows
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, policy

NIGHT = Windows("UTC", ((Weekly(frozenset(range(7)), 0, 6 * 3600),),))
MEAN = MeanTime(timedelta(days=5), timedelta(hours=12))


def aged(scene: Scene, process: Process, **by: float) -> Ledger:
    """The ledger some time later, observed once more."""
    scene.clock.advance(timedelta(**by))
    process.step("lead")
    process.step("observe")
    return scene.ledger()


# ------------------------------------------------------------------ how things stand


def left(process: Process) -> dict[tuple[str, str], int]:
    """How much of each limit is left, by policy ("" for all together)."""
    return {(limit.policy, limit.limit): limit.left for limit in process.tape.last_status.limits}


def test_limits_left_go_down_with_kills_and_up_with_time() -> None:
    """Global ones and a policy's own; what has no limit is not shown."""
    limits = Limits(per_hour=2, concurrent=1)
    scene = Scene(configured(policy(limits=Limits(per_day=3)), limits=limits), on.shop)
    process = scene.leader()
    assert left(process) == {("", "perHour"): 2, ("", "concurrent"): 1, ("web", "perDay"): 3}
    process.attempt()
    process.step("observe")
    during = process.tape.last_status
    assert left(process) == {("", "perHour"): 1, ("", "concurrent"): 0, ("web", "perDay"): 2}
    assert (len(during.open_intents), during.policies[0].last_kill) == (1, scene.now())
    scene.run(10)
    aged(scene, process, hours=1)
    assert left(process) == {("", "perHour"): 2, ("", "concurrent"): 1, ("web", "perDay"): 2}
    assert process.tape.last_status.ledger_bytes > 500


def test_a_halt_is_dated_from_when_it_was_first_seen() -> None:
    """Neither an annotation nor the configuration says when it began; another text is another."""
    scene = Scene(configured(halted=True), on.shop)
    process = scene.leader()
    on.annotated(scene, process)
    aged(scene, process, seconds=1)
    first = scene.now()
    for _ in range(3):
        aged(scene, process, seconds=2)
        seen = process.tape.last_status.halts
        assert [(item.source, item.seen_since) for item in seen] == [
            ("annotation", first),
            ("configuration", scene.start),
        ]
    with scene.cluster.edit("configmaps", NAMESPACE, "chaosd-ledger") as item:
        item["metadata"]["annotations"] = {"chaosd.io/halt": "release"}
    aged(scene, process, seconds=2)
    again = process.tape.last_status.halts[0]
    assert (again.seen_since, again.why) == (scene.now(), "release")


def test_without_a_ledger_it_says_why() -> None:
    """Gone, damaged, or not to be read at the moment."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    assert process.tape.last_status.ledger_problem == ""
    scene.fault(do="status", status=503, path="/configmaps/", count=1)
    process.step("observe")
    assert "could not be read" in process.tape.last_status.ledger_problem
    scene.write("{")
    process.step("observe")
    assert "the ledger was damaged" in process.tape.last_status.ledger_problem
    scene.cluster.remove("configmaps", NAMESPACE, "chaosd-ledger")
    process.step("observe")
    assert "the ledger is gone" in process.tape.last_status.ledger_problem


def test_standbys_know_what_the_leader_does() -> None:
    """A follower, a process that was started again, and whoever reads the Lease: what the last
    attempt said, also of one that was skipped, and when the next one is."""
    night = policy("night", schedule=Every(timedelta(minutes=1)), windows=NIGHT)
    scene = Scene(configured(policy(schedule=Every(timedelta(minutes=1))), night), on.shop)
    leader, follower = scene.process("a"), scene.process("b")
    scene.run(130)
    leader.attempt(policy="night")
    scene.run(10)
    ours, theirs = leader.tape.last_status, follower.tape.last_status
    assert (ours.leading, theirs.leading) == (True, False)
    assert ours.policies[0].last_kill
    assert ours.policies[0].next_slot
    assert [policy.last_attempt.result for policy in ours.policies] == ["killed", "skipped"]
    for first, other in zip(ours.policies, theirs.policies, strict=True):
        assert (first.last_attempt, first.last_kill) == (other.last_attempt, other.last_kill)
        assert first.next_slot == other.next_slot
    leader.die()
    follower.die()
    again = scene.process("c")
    scene.run(60)
    assert again.tape.last_status.leading
    assert again.tape.last_status.policies[1].last_attempt == ours.policies[1].last_attempt


# ------------------------------------------------------------------ what is forgotten


def test_outcomes_are_forgotten_after_a_day_and_an_hour() -> None:
    """No limit looks back further; a policy's cooldown may."""
    scene = Scene(configured(policy(cooldown=timedelta(days=3))), on.shop)
    process = scene.leader()
    process.attempt()
    scene.run(10)
    assert len(aged(scene, process, hours=24.9).outcomes) == 1
    after = aged(scene, process, hours=0.5)
    assert (after.outcomes, len(after.last_kills)) == ({}, 1)
    assert aged(scene, process, days=2.1).last_kills == {}


def test_last_kills_are_kept_for_a_year_where_annotations_may_lengthen_gaps() -> None:
    """A workload may ask for any gap above the policy's."""
    scene = Scene(configured(policy(schedule=MEAN)), on.shop)
    process = scene.leader()
    process.attempt(workload=on.WEB)
    scene.run(10)
    assert len(aged(scene, process, days=365).last_kills) == 1
    assert aged(scene, process, days=2).last_kills == {}


def test_requests_are_forgotten_an_hour_after_they_expired() -> None:
    """Until then whoever asked can read the answer."""
    scene = Scene(fill=on.shop)
    process = scene.process()
    scene.run(5)
    now = scene.now()
    wish = Request("abcdefgh", "web", "ann", now, now + REQUEST_LIFETIME)
    scene.store().change(lambda ledger: post_request(ledger, wish))
    scene.run(20)
    assert aged(scene, process, minutes=50).requests["abcdefgh"].answer == "killed"
    assert aged(scene, process, minutes=15).requests == {}


def test_a_full_ledger_is_the_headline() -> None:
    scene = Scene(fill=on.shop)
    process = scene.leader()
    on.ledger_full(scene, process)
    process.step("observe")
    status = process.tape.last_status
    assert (status.can_kill, status.why_not) == (False, "ledgerFull")
    assert "the ledger is full" in status_text(status, NAMESPACE).splitlines()[0]
