"""chaosd uses the API server's clock, so the clocks of machines don't matter."""

from datetime import datetime, timedelta
from types import SimpleNamespace

import pytest

from chaosd.config.model import Limits
from chaosd.kill.halt import resume_now
from chaosd.ledger.ledger import CHECKING_BALANCER, Verdict
from chaosd.reasons import Code
from chaosd.schedule.times import Every
from chaosd.schedule.windows import Weekly, Windows
from tests.support.scenes import troubles as on
from tests.support.scenes.drains import HOLD, held, taints
from tests.support.scenes.scene import Scene, codes, configured, only, policy

LIVE = configured(policy(schedule=Every(timedelta(minutes=1))))
HOUR = timedelta(hours=1)


def kills(scene: Scene) -> list[datetime]:
    """When pods were removed, by the cluster's own clock."""
    return [removal.at for removal in scene.sandbox.removals()]


@pytest.mark.slow
def test_two_days_under_three_leaders_with_skewed_clocks() -> None:
    """One machine is 26 hours ahead and one 40 seconds behind; each leads by turns, after an
    orderly end or a crash of the one before. At each attempt the cluster loses a pod if limits
    leave room by its own clock, and none otherwise."""
    limits = Limits(per_hour=2, per_day=30, concurrent=5)
    scene = Scene(configured(limits=limits), on.shop)
    hours = {"a": 26 * HOUR, "b": timedelta(0), "c": timedelta(seconds=-40)}
    replicas = [scene.process(name, off=off).start() for name, off in hours.items()]
    allowed: list[datetime] = []
    for turn in range(2 * 24 * 60 // 17):
        scene.clock.advance(timedelta(minutes=17))
        if turn % 5 == 4:
            leader = next(replica for replica in replicas if replica.context.leader.entry)
            heir = replicas[(replicas.index(leader) + 1) % 3]
            if turn % 2:
                leader.process.lead.release()
            else:
                heir.step("lead")
                scene.clock.advance(16)
            heir.step("lead")
        for replica in replicas:
            replica.step("lead")
            replica.step("observe")
        (leader,) = (replica for replica in replicas if replica.context.leading)
        now = scene.now()
        lately = [sum(at > now - span for at in allowed) for span in (HOUR, 24 * HOUR)]
        if lately[0] < 2 and lately[1] < 30:
            allowed.append(now)
        leader.attempt()
        scene.settle()
        leader.step("observe")
    assert kills(scene) == allowed
    assert len(allowed) == 60


def test_while_the_time_is_in_doubt_nothing_is_begun_or_judged() -> None:
    """Answers disagree by an hour: a kill waits for its verdict until a minute after they agree."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    assert process.attempt().result == "killed"
    scene.settle()
    scene.clock.advance(1)
    scene.clock.jump(HOUR)
    process.step("observe")
    assert only(scene).verdict is None
    assert codes(process.attempt()) == {Code.CLOCK_UNKNOWN}
    scene.clock.jump(-HOUR)
    for _ in range(2):
        scene.clock.advance(31)
        process.step("lead")
    process.step("observe")
    assert only(scene).verdict is Verdict.RECOVERED
    assert process.attempt().result == "killed"


def test_a_held_recovery_asks_the_server_while_the_time_is_in_doubt() -> None:
    """``chaosd try`` has its ledger in memory, so no other request would end the doubt."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    assert process.attempt().result == "killed"
    process.context.instruments.kill_meter = SimpleNamespace(
        is_watching=lambda _: True, is_sampling=lambda _: True
    )
    scene.run(20)
    assert only(scene).seen == CHECKING_BALANCER

    def count_reads_of_pods() -> int:
        scene.clock.advance(1)
        journal = scene.sandbox.journal
        before = len(journal.requests)
        process.step("observe")
        return sum(each.path.endswith("/shop/pods") for each in list(journal.requests)[before:])

    assert not count_reads_of_pods()
    scene.clock.jump(timedelta(seconds=40))
    assert count_reads_of_pods()


def test_while_the_time_is_in_doubt_nothing_is_forgotten() -> None:
    """After an outage the first answer comes from a server that is two days ahead: the ledger keeps
    what limits count."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    assert process.attempt().result == "killed"
    scene.run(20)
    assert only(scene).verdict
    scene.clock.advance(700)
    scene.clock.jump(48 * HOUR)
    process.step("lead")
    process.step("observe")
    assert process.context.clock.doubt()
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_node_is_put_back_while_the_time_is_in_doubt() -> None:
    """What chaosd took is never held longer for want of a clock."""
    scene, process = held()
    scene.clock.jump(HOUR)
    scene.run(HOLD)
    assert process.context.clock.doubt()
    assert taints(scene) == []


def test_after_the_servers_clock_was_set_back_nothing_is_killed_until_it_has_caught_up() -> None:
    """The ledger has entries from a time that has not come: one of the two is wrong."""
    scene = Scene(LIVE, on.shop)
    process = scene.process()
    scene.run(130)
    struck = len(scene.victims())
    scene.clock.jump(-timedelta(minutes=10))
    scene.run(140)
    for _ in range(3):
        scene.run(120)
        assert codes(process.attempt()) == {Code.CLOCK_BACKWARDS}
    assert len(scene.victims()) == struck
    scene.run(300)
    assert len(scene.victims()) > struck


def test_the_schedule_restarts_after_a_server_clock_was_a_day_ahead() -> None:
    """Slots of that time were planned already; the schedule begins again where the time is now."""
    scene = Scene(LIVE, on.shop)
    scene.process()
    for by in (24 * HOUR, -24 * HOUR):
        scene.clock.jump(by)
        scene.run(200)
    scene.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
    scene.run(20)
    resume_now(scene.store())
    struck = len(scene.victims())
    scene.run(130)
    assert len(scene.victims()) > struck


def test_windows_are_checked_at_the_time_of_the_reservation() -> None:
    """It was open when the slot began, and closed when the cluster had been read."""
    until = 10 * 3600 + 62
    windows = Windows("UTC", ((Weekly(frozenset(range(7)), 9 * 3600, until),),))
    scene = Scene(configured(policy(windows=windows)), on.shop)
    process = scene.leader()
    scene.fault(do="delay", seconds=2.5, path="/budgets|/poddisruptionbudgets")
    ended = process.attempt()
    assert codes(ended) == {Code.WINDOW_TOO_SHORT}
    assert scene.victims() == []
