"""A schedule that runs exactly at its limit loses no slot to milliseconds."""

from datetime import timedelta

import pytest

from chaosd.config.model import Limits, Policy, Select
from chaosd.kill.attempt import SKIPPED
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.scene import Scene, codes, configured, policy

LATE = 0.4  # seconds from a slot to its reservation


def shop(cluster: Cluster) -> None:
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)


def two(cluster: Cluster) -> None:
    shop(cluster)
    scenarios.deployment(cluster, "shop", "api", 3, opt_in=True)


def struck_once() -> Scene:
    """One kill an hour is allowed, and one was made a little after its scheduled time."""
    scene = Scene(configured(limits=Limits(per_hour=1)), shop)
    leader = scene.leader(without=("plan",), dozes=True)
    slot = scene.now()
    scene.run(LATE)
    assert leader.attempt(slot).result == "killed"
    return scene


def test_a_limit_that_frees_within_the_slot_is_waited_for() -> None:
    """The attempt says when the limit frees; at that instant it kills, and not before."""
    scene = struck_once()
    scene.run(3600 - LATE)
    slot = scene.now()
    ended = scene.processes[0].attempt(slot)
    assert ended.again_at == slot + timedelta(seconds=LATE)
    scene.run(LATE - 0.001)
    assert scene.processes[0].attempt(slot).result == SKIPPED
    scene.run(0.001)
    assert scene.processes[0].attempt(slot).result == "killed"


def test_a_limit_that_frees_later_is_not_waited_for() -> None:
    """A slot that would be over 30 s late by then is lost."""
    scene = struck_once()
    scene.run(3600 - LATE - 31)
    ended = scene.processes[0].attempt()
    assert (ended.result, ended.again_at) == (SKIPPED, None)


def test_nothing_else_is_waited_for() -> None:
    """With any other reason beside the limit, the slot is over."""
    scene = struck_once()
    scene.run(3600 - LATE)
    scene.file.spoil()
    scene.processes[0].step("reload")
    ended = scene.processes[0].attempt()
    assert codes(ended) >= {Code.LIMIT_PER_HOUR, Code.CONFIGURATION_INVALID}
    assert ended.again_at is None


def test_a_slot_that_is_tried_again_is_reported_once() -> None:
    """Of two victims one fits under the hour's limit; the other is tried when that frees, the first
    is not, and each is told once."""
    limits = Limits(per_hour=2, concurrent=10)
    scene = Scene(configured(policy(count=2), limits=limits), two)
    leader = scene.leader(without=("plan",), dozes=True)
    before = scene.now()
    scene.run(LATE)
    leader.attempt(before, workload="shop/Deployment/web")
    scene.run(3600 - LATE)
    slot = scene.now()
    reported = len(leader.tape.attempts)
    leader.attempt(slot)
    assert [attempt[1] for attempt in leader.tape.attempts[reported:]] == ["killed"]
    scene.run(LATE)
    leader.attempt(slot)
    assert [attempt[1] for attempt in leader.tape.attempts[reported:]] == ["killed", "killed"]
    assert (
        len({intent.workload for intent in leader.context.store.read().ledger.all_intents()}) == 2
    )


@pytest.mark.slow
def test_slots_that_wait_at_the_same_time_each_resume_correctly() -> None:
    """Each has killed one of its two victims. Neither tries its first one again."""
    own = Limits(per_hour=2)
    names = ("web", "cart")

    def fill(cluster: Cluster) -> None:
        for name in names:
            for number in range(3):
                scenarios.deployment(cluster, "shop", f"{name}-{number}", 2, opt_in=True)

    def twice(name: str) -> Policy:
        return policy(name, count=2, limits=own, select=Select(names=name, min_age=timedelta(0)))

    scene = Scene(configured(*map(twice, names)), fill)
    leader = scene.leader(without=("plan",), dozes=True)
    before = scene.now()
    scene.run(LATE)
    for name in names:
        leader.attempt(before, policy=name, workload=f"shop/Deployment/{name}-0")
    scene.run(3600 - LATE)
    slot = scene.now()
    reported = len(leader.tape.attempts)
    for name in names:
        assert leader.attempt(slot, policy=name).again_at
    scene.run(LATE)
    for name in names:
        leader.attempt(slot, policy=name)
    assert [attempt[1] for attempt in leader.tape.attempts[reported:]] == ["killed"] * 4
